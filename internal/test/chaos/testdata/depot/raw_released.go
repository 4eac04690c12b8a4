//go:build ignore

package main

import "github.com/quorate/quorate"

// setRawKey replaces the function in raw.go for the releases that lack package v010.
func setRawKey(tx *quorate.Tx, key string) { tx.SetUntil([]byte(key), []byte("raw"), distant) }
