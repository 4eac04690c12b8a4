package kv

import (
	"cmp"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/redis/multidb"
)

// Rename moves the value and the expiry of a key to another key, whose value it replaces, and
// returns whether it did. If the key does not exist, the error has code quorate.CodeNotFound.
// Renaming a key to itself changes nothing.
type Rename struct {
	Key  Key
	To   Key    `doc:"new key"`
	NX   *bool  `json:"nx" doc:"only if the new key does not exist"`
	ToDB *int64 `json:"to_db" doc:"database of the new key, if not the current database"`
}

// Validate returns an error if a key is invalid.
func (r Rename) Validate() error {
	return cmp.Or(checkRecord(r.Key), checkRecord(r.To), checkDatabase(r.ToDB))
}

// Apply implements quorate.Command.
func (r Rename) Apply(tx *quorate.Tx) (renamed bool, err error) {
	if err := bridge.Refusal(tx, r.Validate()); err != nil {
		return false, err
	}
	bridge.Handle(&tx.View).BeginSpan()
	defer bridge.Handle(&tx.View).EndSpan()
	target, err := targetOf(tx, r.ToDB)
	if err != nil {
		return false, err
	}
	value, found := read(tx, r.Key)
	if !found {
		return false, notFound(r.Key)
	}
	if r.Key == r.To && target == multidb.DatabaseOf(tx) {
		return !isSet(r.NX), nil
	}
	expiry := records(tx).Expiry(tx, r.Key)
	multidb.InDatabase(&tx.View, target, func() {
		replaced, taken := read(tx, r.To)
		if taken && isSet(r.NX) {
			return
		}
		storeWith(tx, r.To, value, expiry)
		collection.Move(tx, value, string(r.To))
		collection.Clean(tx, replaced)
		renamed = true
	})
	if renamed {
		records(tx).Delete(tx, r.Key)
	}
	return renamed, nil
}

// Copy copies the value and the expiry of a key to another key, and returns whether it did: false
// if the key does not exist, or if the destination exists. A collection larger than
// quorate.TxBytesMax cannot be copied.
type Copy struct {
	Key     Key
	To      Key    `doc:"other key"`
	Replace *bool  `doc:"overwrite the destination key if it exists"`
	ToDB    *int64 `json:"to_db" doc:"database of the destination, if not the current database"`
}

// Validate returns an error if a key is invalid or both are the same.
func (c Copy) Validate() error {
	if c.Key == c.To && c.ToDB == nil {
		return errCopyToItself
	}
	return cmp.Or(checkRecord(c.Key), checkRecord(c.To), checkDatabase(c.ToDB))
}

var errCopyToItself = quorate.Errorf(quorate.CodeInvalid, "cannot copy a key to itself")

// Apply implements quorate.Command.
func (c Copy) Apply(tx *quorate.Tx) (copied bool, err error) {
	if err := bridge.Refusal(tx, c.Validate()); err != nil {
		return false, err
	}
	bridge.Handle(&tx.View).BeginSpan()
	defer bridge.Handle(&tx.View).EndSpan()
	target, err := targetOf(tx, c.ToDB)
	if err != nil {
		return false, err
	}
	if c.ToDB != nil && c.Key == c.To && target == multidb.DatabaseOf(tx) {
		return false, errCopyToItself
	}
	value, found := read(tx, c.Key)
	if !found {
		return false, nil
	}
	expiry := records(tx).Expiry(tx, c.Key)
	multidb.InDatabase(&tx.View, target, func() {
		replaced, taken := read(tx, c.To)
		if taken && !isSet(c.Replace) {
			return
		}
		storeWith(tx, c.To, collection.Copy(tx, value, string(c.To)), expiry)
		collection.Clean(tx, replaced)
		copied = true
	})
	return copied, nil
}
