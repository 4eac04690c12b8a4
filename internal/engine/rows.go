package engine

import (
	"errors"
	"time"
)

// Row is a row of any table, as the state has it.
type Row struct {
	Table string
	// Key begins with the table, and Stored with the version. Stored is nil for no row.
	Key, Stored []byte
	Expiry      time.Time
	// Indirect is true in a table of core.Table.SetIndirect, and Record for a key of package kv.
	Indirect, Record bool
}

// ErrExpired is the result of core.ImportRow for a valid row whose expiry has passed. The row is not stored.
var ErrExpired = errors.New("the row has expired")

// ErrNoRow is the result of core.ImportRow for a valid line that adds no row: a link, or a row that the service drops.
var ErrNoRow = errors.New("the line adds no row")

// Rehearsal collects what core.Rehearse finds. It must not keep the slices.
type Rehearsal interface {
	// Enter is called with the key of a row before any function gets that row.
	Enter(rowKey []byte)
	// Claim is called with each key in a table or unique index that no other row may get. enforced means that
	// no write can give the key to a second row of the same table.
	Claim(key []byte, enforced bool)
	// Include asks for the keys with a prefix to be rehearsed too.
	Include(prefix string)
}

// RowText is a JSON object.
type RowText []byte

// TextRow is a pointer to a row of a built-in table whose plain JSON loses something, such as the kind of a Value. It
// has a form of its own in exported rows. Other packages cannot name RowText, so their rows are never one by accident.
type TextRow interface {
	// FormatRow returns the form, or nil if the row has none.
	FormatRow() RowText
	// ParseRow sets the row from its form.
	ParseRow(RowText) error
	// CheckRow returns an error if the operations of the table cannot use the row under a stored key.
	CheckRow(key []byte, sizeLimit int) error
}
