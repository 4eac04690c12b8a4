package kv

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/collection"
)

// Rename moves the value and the expiry of a key to another key, whose value it replaces, and
// returns whether it did. If the key does not exist, the error is of code quorate.CodeNotFound.
// Renaming a key to itself changes nothing.
type Rename struct {
	Key Key
	To  Key   `doc:"new key"`
	NX  *bool `json:"nx" doc:"only if the new key does not exist"`
}

// Validate returns an error if a key is invalid.
func (r Rename) Validate() error {
	if err := checkRecord(r.Key); err != nil {
		return err
	}
	return checkRecord(r.To)
}

// Apply implements quorate.Command.
func (r Rename) Apply(tx *quorate.Tx) (bool, error) {
	value, found := read(tx, r.Key)
	if !found {
		return false, notFound(r.Key)
	}
	if r.Key == r.To {
		return !isSet(r.NX), nil
	}
	replaced, taken := read(tx, r.To)
	if taken && isSet(r.NX) {
		return false, nil
	}
	storeWith(tx, r.To, value, records.Expiry(tx, r.Key))
	records.Delete(tx, r.Key)
	collection.Move(tx, value, string(r.To))
	collection.Clean(tx, replaced)
	return true, nil
}

// Copy copies the value and the expiry of a key to another key, and returns whether it did: false
// if the key does not exist, or if the other one does. A collection that has more than
// quorate.TxBytesMax cannot be copied.
type Copy struct {
	Key     Key
	To      Key   `doc:"other key"`
	Replace *bool `doc:"overwrite the destination key if it exists"`
}

// Validate returns an error if a key is invalid or both are the same.
func (c Copy) Validate() error {
	if c.Key == c.To {
		return quorate.Errorf(quorate.CodeInvalid, "cannot copy a key to itself")
	}
	if err := checkRecord(c.Key); err != nil {
		return err
	}
	return checkRecord(c.To)
}

// Apply implements quorate.Command.
func (c Copy) Apply(tx *quorate.Tx) (bool, error) {
	value, found := read(tx, c.Key)
	if !found {
		return false, nil
	}
	replaced, taken := read(tx, c.To)
	if taken && !isSet(c.Replace) {
		return false, nil
	}
	storeWith(tx, c.To, collection.Copy(tx, value, string(c.To)), records.Expiry(tx, c.Key))
	collection.Clean(tx, replaced)
	return true, nil
}
