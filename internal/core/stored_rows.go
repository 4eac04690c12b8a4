package core

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// The tools of operators read and write single rows with these functions, as stored bytes. They fail as the methods of a Table do,
// but also work on rows that cannot be decoded, converted or indexed.

// Row is a row of any table, as the state has it.
type Row struct {
	Table string
	// Key begins with the table, and Stored with the version. Stored is nil for no row.
	Key, Stored []byte
	Expiry      time.Time
	// Indirect is true in a table of Table.SetIndirect, and Record for a key of package kv.
	Indirect, Record bool
}

// repairedTable returns the table of a row, and checks the rights. A retired table has the rights of its successor.
func (h *Handle) repairedTable(row Row, to access) (*Table, *route) {
	h.ignoresInputs, h.large = true, nil
	t, retired := h.service.storedTable(row.Table)
	switch {
	case t == rawTable:
		h.rawKey(row.Key[len(t.prefix):], to)
	case t.indirect != nil: // the row may be a part of any key
		h.rawKey([]byte(t.name), to)
	case retired != nil:
		h.checkRow(retired.chain.table, []byte(retired.chain.table.prefix), to)
	default:
		h.checkRow(t, row.Key, to)
	}
	return t, retired
}

// FindRow returns the existing row with the key of another. It is converted only if its migration has begun and succeeds.
func FindRow(view *Handle, at Row) Row {
	t, retired := view.repairedTable(at, toRead)
	c, found := view.chainOf(t), at
	var via *route
	if c != nil && retired == nil {
		if r, oldKey := c.locate(view, at.Key, view.failedRehearsal()); r != nil {
			via, found.Table, found.Key = r, r.from.name, oldKey
		}
	}
	stored, exists := view.state.Get(found.Key)
	if !exists || view.expired(found.Key) {
		return Row{}
	}
	found.Stored, found.Expiry = append([]byte{}, stored...), view.expiry(found.Key)
	if c != nil && retired == nil && !c.waits(view) {
		_ = view.attempt(func() { // a row that cannot be converted stays as it is stored
			if via == nil {
				found.Stored = t.current(view, at.Key, stored)
			} else {
				_, found.Stored = via.forward(view, found.Key, stored)
			}
			found.Table, found.Key = at.Table, at.Key
		})
	}
	return found
}

// ConvertRow returns where and how a decoded row must be stored now. Stored is nil if a migration drops it.
func ConvertRow(view *Handle, row Row) Row {
	view.ignoresInputs = true
	t, retired := view.service.storedTable(row.Table)
	switch c := view.chainOf(t); {
	case c == nil, c.waits(view) && c.isOldForm(view, t, row.Stored):
	case retired == nil:
		row.Stored = t.current(view, row.Key, row.Stored)
	default:
		newKey, converted := retired.verified(view, row.Key, row.Stored)
		if _, unmoved := view.get(row.Key); !unmoved { // otherwise the leader moves it, with its references
			row.Table, row.Key, row.Stored = c.table.name, newKey, converted
		}
	}
	return row
}

// StoreRow stores a result of ConvertRow, or deletes the row if Stored is nil. shared has UniqueKeys that the row may take from
// other rows, which the transaction must then change too.
func StoreRow(tx *Handle, row Row, shared ...string) error {
	if err := CheckRow(tx, row); err != nil {
		return err
	}
	storeRow(tx, row, false, shared)
	return nil
}

// CheckRow returns why the operations of a built-in table would not write a row, or nil.
func CheckRow(view *Handle, row Row) error {
	if !row.Record || row.Stored == nil {
		return nil
	}
	t, _ := view.service.storedTable(row.Table)
	return t.checkWritable(view, row.Key, row.Stored)
}

// RestoreRow is StoreRow for a row that a release has stored. It does not apply CheckRow, allows other rows to have
// some of its UniqueKeys, and accepts a row that keeps an index from being ready.
func RestoreRow(tx *Handle, row Row, shared []string) error {
	storeRow(tx, row, true, shared)
	return nil
}

func storeRow(tx *Handle, row Row, restored bool, shared []string) {
	t, retired := tx.repairedTable(row, toWrite)
	tx.repairs = true
	tx.repairTable(t)
	if row.Stored != nil {
		t.enforceChecks(tx, row.Key, row.Stored)
	}
	switch c := tx.chainOf(t); {
	case row.Stored == nil:
		tx.deleteRow(t, row.Key)
	case c != nil && c.waits(tx) && (retired != nil || t.isOlder(row.Stored)):
		c.replaceFailed(tx, t, row)
	case retired != nil:
		tx.setWithExpiry(row.Key, row.Stored, row.Expiry)
	default:
		old := tx.beforeWrite(t, row.Key)
		if old != nil && restored {
			old.restored = true
		}
		if old != nil && len(shared) > 0 {
			old.mayShare = func(key []byte) bool { return slices.Contains(shared, string(key)) }
			if tx.at.Optimistic {
				tx.writable.Delete([]byte(index.RestoresDuplicatesKey))
			}
		}
		tx.beforeStore(t, row.Key, PutWithExpiry)
		tx.setWithExpiry(row.Key, row.Stored, row.Expiry)
		tx.afterWrite(old)
		if len(shared) > 0 || row.Record && len(row.Key) == len(t.prefix) {
			schema.Touch(tx.writable, t.name) // the leader repeats its inspections
		}
	}
}

// HasUniqueIndex reports whether the table to which a row belongs, or to which it is moved, has a unique index.
func HasUniqueIndex(s *Service, row Row) bool {
	t, retired := s.storedTable(row.Table)
	if retired != nil {
		t = retired.chain.table
	}
	return slices.ContainsFunc(t.indexes, func(x *Index) bool { return x.unique })
}

// IsTaken reports whether an error of storing a row is the conflict of a unique index.
func IsTaken(s *Service, row Row, err error) bool {
	t, _ := s.storedTable(row.Table)
	return slices.ContainsFunc(t.indexes, func(x *Index) bool { return x.unique && errors.Is(err, x.Conflict()) })
}

// UniqueKeys returns the keys of a decoded row in unique indexes. A row that cannot be converted or indexed has none.
func UniqueKeys(view *Handle, row Row) (keys []string) {
	_ = view.attempt(func() { // storing the row reports the error
		row = ConvertRow(view, row)
		t, _ := view.service.storedTable(row.Table)
		for i, own := range t.entriesOf(view, row.Key, row.Stored) {
			for _, entry := range own {
				if x := t.indexes[i]; x.unique {
					keys = append(keys, string(x.keyInEntry(entry, row.Key)))
				}
			}
		}
	})
	return keys
}

// ImportRow adds a row of an export to a new state, or returns ErrExpired or ErrNoRow. The row may have an older version, or
// be in a retired table. It runs inside RunView.
func ImportRow(tx *Handle, row Row) error {
	t, retired := tx.service.storedTable(row.Table)
	stateKey, stored := row.Key, row.Stored
	if t.version > 1 {
		stored = t.current(tx, stateKey, stored)
		t.checkConverted(tx, stateKey, stateKey, stored)
	}
	if retired != nil && stored != nil {
		t, stateKey, stored = retired.imported(tx, stateKey, stored)
	}
	if stored == nil && tx.chainOf(t) != nil {
		return ErrNoRow
	}
	if _, found := tx.get(stateKey); found {
		return fmt.Errorf("table %s has a row with this key already", t.name)
	}
	if !row.Expiry.IsZero() && !row.Expiry.After(tx.wallNow()) {
		return ErrExpired
	}
	tx.repairTable(t)
	var old *indexedRow
	if retired == nil || t != retired.from {
		old = tx.beforeWrite(t, stateKey)
	}
	if old != nil {
		old.mayShare = anyKey // an Inspection reports duplicates
		old.restored = true
	}
	tx.setWithExpiry(stateKey, stored, row.Expiry)
	tx.afterWrite(old)
	return nil
}

// ErrExpired is the result of ImportRow for a valid row whose expiry has passed. The row is not stored.
var ErrExpired = errors.New("the row has expired")

// ErrNoRow is the result of an import of a valid line that adds no row: a link, or a row that the service drops.
var ErrNoRow = errors.New("the line adds no row")

// RunStep is RunView for one of many steps in a handle. The handle forgets the failure, which the caller reports.
func RunStep(view *Handle, fn func() error) error {
	defer func() { view.err = nil }()
	return RunView(view, fn)
}
