package collection

import "github.com/quorate/quorate"

// KeyValues reads and writes the values of keys in the current database. The service of package kv has it as an extension,
// because the type of its rows is not exported.
type KeyValues struct {
	// Load returns the value under a key, of kind None if the key does not exist. A large collection has a form that only this
	// package can read.
	Load func(from quorate.Reader, key string) quorate.Value
	// Store stores a collection, and keeps the expiry of the key.
	Store func(tx *quorate.Tx, key string, value quorate.Value)
}
