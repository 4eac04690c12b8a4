package core

import (
	"bytes"
	"context"
	"iter"
	"reflect"

	"github.com/quorate/quorate/internal/core/watchstep"
)

// This file has the reads with which package outbox uses ranges of a table as queues. One row that cannot be decoded fails none of them.
// The table has no migrations.

// LastKey returns a slot with the last key within some bounds, or nil. It is for choosing the next key, which the call has not asked
// to see: it needs no right, and does not make a trigger run again.
func (t *Table) LastKey(tx *Handle, bounds []Bound) (last *Slot) {
	tx.use(func() {
		within := t.open(tx).keyRange(tx, bounds, true)
		for rowKey := range tx.checkedState().ScanBackward(within.start, within.end) {
			last = t.decodeKey(tx, rowKey)
			return
		}
	})
	return last
}

// FirstKeys returns up to limit keys of the state within some bounds, and whether another one follows.
func (t *Table) FirstKeys(view *Handle, bounds []Bound, limit int) (rowKeys []string, more bool) {
	view.use(func() {
		within := t.open(view).keyRange(view, bounds, false)
		view.checkTable(t)
		for rowKey := range ScanKeys(view.state, within.start, within.end) {
			if more = len(rowKeys) == limit; more {
				return
			}
			rowKeys = append(rowKeys, string(rowKey))
		}
	})
	return rowKeys, more
}

// QueuedRow is the result of ReadQueued.
type QueuedRow struct {
	// Row is nil if there is none. If Err is not nil, the row could not be decoded, and the slot has only its key.
	Row *Slot
	Err error
	// Bytes is the size of the row.
	Bytes int
}

// ReadQueued returns the row under a key of the state.
func (t *Table) ReadQueued(view *Handle, key string) (row QueuedRow) {
	view.use(func() {
		view.checkTable(t.open(view))
		rowKey := []byte(key)
		if stored, found := view.get(rowKey); found {
			row.Row, row.Bytes = t.decodeKey(view, rowKey), len(rowKey)+len(stored)
			row.Err = view.attempt(func() { t.readRow(view, rowKey, stored, row.Row) })
		}
	})
	return row
}

// KeyText returns the key in a slot as JSON, as package rows takes it, and releases the slot.
func (t *Table) KeyText(s *Slot) string {
	defer s.Release()
	return t.keyText(t.key.Append([]byte(t.prefix), s.key))
}

// ChangedKey is a key that was written. Key points to it, and RowKey is its key of the state.
type ChangedKey struct {
	Key     any
	RowKey  string
	Deleted bool
}

// WatchKeys is Watch from revision 0 for the keys alone.
func (t *Table) WatchKeys(ctx context.Context, on Executor) iter.Seq2[[]ChangedKey, error] {
	return func(yield func([]ChangedKey, error) bool) {
		for page, err := range t.WatchEncoded(ctx, on, 0, prefixEnd([]byte(t.prefix))) {
			var keys []ChangedKey
			for c, rest, ok := watchstep.ReadChange(page.Changes); ok; c, rest, ok = watchstep.ReadChange(rest) {
				key := reflect.New(t.keyType)
				if _, valid := t.key.Read(key.Elem(), bytes.TrimPrefix(c.Key, []byte(t.prefix))); valid {
					keys = append(keys, ChangedKey{key.Interface(), string(c.Key), c.Deleted})
				}
			}
			if !yield(keys, err) {
				return
			}
		}
	}
}
