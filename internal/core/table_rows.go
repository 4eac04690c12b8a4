package core

import (
	"fmt"
	"slices"
	"time"
)

// open fails unless the service of a view may use the table, which may be nil. A service that lists any table must list it.
func (t *Table) open(view *Handle) *Table {
	if t == nil {
		view.fault(zeroTable)
	}
	if view.lastTable != t {
		view.checkListed(t)
	}
	return t
}

// Get reads the row under the key in a slot. It returns that slot, or nil if there is no row.
func (t *Table) Get(view *Handle, s *Slot) *Slot {
	defer view.leave()
	if !view.enter() {
		return nil
	}
	rowKey := t.open(view).stateKey(view, s, toRead)
	stored, found := view.get(rowKey)
	if !found && view.migrates {
		_, stored = view.unmoved(t, rowKey)
		found = stored != nil
	}
	if !found {
		view.noteInput(rowKey, nil)
		s.Release()
		return nil
	}
	view.noteInput(rowKey, stored)
	t.readRow(view, rowKey, stored, s)
	return s
}

// WriteMode says what a write keeps of the existing row.
type WriteMode uint8

// The modes of the methods of quorate.Table with the same names.
const (
	Put       WriteMode = iota // keeps the fields that only a newer release knows
	Overwrite                  // keeps nothing
	Replace                    // keeps those fields and the expiry
)

// Write stores the row in a slot, with an expiry unless that is zero or the mode keeps it.
func (t *Table) Write(tx *Handle, s *Slot, mode WriteMode, expiry time.Time) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := t.open(tx).stateKey(tx, s, toWrite)
	expiry = tx.toWall(expiry)
	old := tx.beforeWrite(t, rowKey)
	switch mode {
	case Put:
		tx.setWithExpiry(rowKey, t.takeRow(tx, rowKey, s), expiry)
	case Overwrite:
		inputs := tx.large
		tx.large = nil // for this write only
		tx.setWithExpiry(rowKey, t.takeRow(tx, nil, s), expiry)
		tx.large = inputs
	case Replace:
		tx.replace(rowKey, t.takeRow(tx, rowKey, s))
	}
	tx.afterWrite(old)
}

// Add adds n to the counter under the key in a slot, and returns the sum. The rows of the table are of type int64.
func (t *Table) Add(tx *Handle, s *Slot, n int64) int64 {
	defer tx.leave()
	if !tx.enter() {
		return 0
	}
	rowKey := t.open(tx).stateKey(tx, s, toRead|toWrite)
	tx.unmoved(t, rowKey) // fails for a row that cannot be converted, which beforeWrite would discard
	old := tx.beforeWrite(t, rowKey)
	if stored, found := tx.get(rowKey); found {
		tx.noteInput(rowKey, stored)
		t.readRow(tx, rowKey, stored, s)
	}
	counter := s.Row.(*int64)
	sum := *counter + n
	if (sum > *counter) != (n > 0) {
		tx.fail(Errorf(CodeOverflow, "counter %.64s of %s is %d: adding %d does not fit 64 bits", fmt.Sprint(s.key.Interface()), t.name, *counter, n))
	}
	*counter = sum
	tx.replace(rowKey, t.takeRow(tx, rowKey, s))
	tx.afterWrite(old)
	return sum
}

// Expiry returns when the row under the key in a slot expires; zero if it never does, or does not exist.
func (t *Table) Expiry(view *Handle, s *Slot) time.Time {
	defer view.leave()
	if !view.enter() {
		return time.Time{}
	}
	return view.fromWall(view.rowExpiry(t, t.open(view).takeKey(view, s, toRead)))
}

// Delete deletes the row under the key in a slot, if it exists.
func (t *Table) Delete(tx *Handle, s *Slot) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	if !tx.isRetired(t) || tx.mayHaveMoved(t, t.stateKey(tx, s, toWrite)) {
		t.open(tx)
	}
	tx.deleteRow(t, t.takeKey(tx, s, toWrite))
}

// scanKind is the order of a scan of a table, and whether it needs the rows.
type scanKind uint8

const (
	rowsForward scanKind = iota
	rowsBackward
	keysOnly // in ascending order
)

// ScanRows returns the keys and rows within all bounds.
func (t *Table) ScanRows(view *Handle, bounds []Bound, backward bool) Scan {
	kind := rowsForward
	if backward {
		kind = rowsBackward
	}
	if slices.ContainsFunc(bounds, isPager) {
		return t.scan(view, bounds, kind, (*Table).decodeForPage)
	}
	return t.scan(view, bounds, kind, (*Table).decodeInput)
}

// ScanKeys returns the keys within all bounds, in ascending order. It reads no row.
func (t *Table) ScanKeys(view *Handle, bounds []Bound) Scan {
	return t.scan(view, bounds, keysOnly, func(t *Table, view *Handle, rowKey, _ []byte) *Slot { return t.decodeKey(view, rowKey) })
}

func (t *Table) scan(view *Handle, bounds []Bound, kind scanKind, decode func(t *Table, view *Handle, rowKey, stored []byte) *Slot) Scan {
	defer view.leave()
	if !view.enter() {
		return Scan{}
	}
	within := t.open(view).keyRange(view, bounds)
	if c := view.chainOf(t); c != nil {
		c.shareCursors(view, bounds, func(table string) string { return table + "\x00" })
	}
	pager := beginPage(bounds, t.prefix, &within, kind == rowsBackward)
	if within.empty() {
		return Scan{view: view}
	}
	stored := view.scan(t, within, kind)
	return Scan{view, pager.limit(func(yield func(*Slot) bool) {
		stored(func(rowKey, row []byte) bool { return view.hidden(rowKey, row) || yield(decode(t, view, rowKey, row)) })
	})}
}

// keyRange returns the keys of the state that are within all bounds.
func (t *Table) keyRange(view *Handle, bounds []Bound) keyRange {
	within := prefixRange(t.prefix)
	for _, b := range bounds {
		within.intersect(b.Kind, b.encode(view, t.name, t.prefix, t.key))
	}
	return within
}

// checkListed fails if the service lists tables, but not this one.
func (h *Handle) checkListed(t *Table) {
	if h.service != nil && h.service.listsTables() {
		switch listed := h.service.tables[t.name]; listed {
		case t:
		case nil:
			h.fail(Errorf(CodeInternal, "table %q is not part of service %q: list it in quorate.Define(%[2]q, …)", t.name, h.service.name))
		default:
			h.fail(Errorf(CodeInternal, "table %q was made twice with quorate.NewTable, and service %q lists the other one: use one variable", t.name, h.service.name))
		}
	}
	if t.version > 1 && h.service != nil && !h.service.listsTables() {
		h.fail(Errorf(CodeInternal, "table %q has a version, so service %q must list its tables in quorate.Define", t.name, h.service.name))
	}
	if h.legacyReplay != nil {
		h.noteReplayed(t)
	}
	h.lastTable = t
}

// GetEncoded is Get with the key and the row as package codec encodes them. The table must have no earlier version or
// name, and the row must not be modified.
func (t *Table) GetEncoded(view *Handle, key []byte) (row []byte, found bool) {
	defer view.leave()
	if !view.enter() {
		return nil, false
	}
	m := view.ownMemory()
	m.readKey = append(append(m.readKey[:0], t.prefix...), key...)
	view.checkEncoded(t, m.readKey, toRead)
	row, found = view.get(m.readKey)
	view.noteInput(m.readKey, row)
	return row, found
}

// ReplaceEncoded is Replace, as GetEncoded is Get.
func (t *Table) ReplaceEncoded(tx *Handle, key, row []byte) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := append(append(tx.alloc(len(t.prefix)+len(key)), t.prefix...), key...)
	tx.checkEncoded(t, rowKey, toWrite)
	old := tx.beforeWrite(t, rowKey)
	tx.replace(rowKey, row)
	tx.afterWrite(old)
}

// checkEncoded checks that a table is listed, and the rights for a row.
func (h *Handle) checkEncoded(table *Table, rowKey []byte, to access) {
	if h.lastTable != table {
		h.checkListed(table)
	}
	h.checkRow(table, rowKey, to)
}
