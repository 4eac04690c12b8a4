package extension

import (
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// ErrNoParts is wrapped by the error of RecordRestorer.Open if parts of the record are missing.
var ErrNoParts = errors.New("the elements of this large collection are missing")

// RecordRestorer is an extension that prepares exported records of package kv for a live cluster. A record holds a
// revision, and may own parts: rows of an indirect table.
type RecordRestorer interface {
	// PartOf returns a number that the parts of one record share, or 0 if the row is no part. For the first part, it also
	// returns the key of that record in the state.
	PartOf(row core.Row) (group uint64, owner []byte)
	// GroupOf returns the number that the parts of a record share, or 0 if it has none.
	GroupOf(row core.Row) uint64
	// Open checks a record against the exported parts, which are given by their keys in the state.
	Open(row core.Row, parts map[string][]byte) (Record, error)
}

// Record is an exported record with all its parts.
type Record interface {
	// Equals reports whether a stored record has the same value.
	Equals(view *quorate.View, stored []byte) bool
	// Steps returns the transactions that store the parts, in order. No reader sees them before Commit.
	Steps() []func(*quorate.Tx) error
	// Commit returns the row to store in the same transaction.
	Commit(tx *quorate.Tx) (stored []byte, err error)
	// Release frees the stored parts, unless the record was committed.
	Release(tx *quorate.Tx) error
}
