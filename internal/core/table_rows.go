package core

import (
	"fmt"
	"time"
)

// This file has the reads and writes of a table's rows, to which the typed methods of quorate.Table forward. Each exported
// method takes the same steps:
//
//  1. It locks the handle, and has no effect if the call has ended: see Handle.
//  2. It checks that the service may use the table (open).
//  3. It encodes the key, and checks the caller's rights for the row (stateKey). A scan instead leaves out the rows that the
//     caller may not read.
//  4. It reads or writes the state. Each row that the call's code gets to see is passed to noteInput: see inputs.go. Each write
//     lies between beforeWrite and afterWrite, which move the row if a migration needs that, and update the indexes.
//     beforeStore and beforeDelete end the row's attachment to a session: see attachments.go. The checks of the table
//     see each row that is stored: see check.go.
//
// No method returns an error. A failure panics, and so ends the transaction or query: see failure.go.

// open returns the table, and fails unless the view's service may use it. The table is nil for the zero quorate.Table.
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
		// During a Move or Rename, the row may still be in the old table.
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
	Put           WriteMode = iota // is PutWithExpiry without an expiry, but refuses a row that has one
	PutWithExpiry                  // keeps the attachment, and the fields that only a newer release knows
	Overwrite                      // keeps nothing
	Replace                        // keeps the attachment, those fields and the expiry
	Insert                         // is Put, but refuses any row
)

// Write stores the row in a slot under the key in that slot. A zero expiry means never. Put and Replace ignore the expiry.
func (t *Table) Write(tx *Handle, s *Slot, mode WriteMode, expiry time.Time) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := t.open(tx).stateKey(tx, s, toWrite)
	expiry = tx.toWall(expiry)
	if mode == Insert {
		t.checkAbsent(tx, rowKey)
		mode = Put
	}
	old := tx.beforeWrite(t, rowKey)
	tx.beforeStore(t, rowKey, mode)
	switch mode {
	case Put:
		tx.put(t, rowKey, t.takeChecked(tx, rowKey, rowKey, s))
	case PutWithExpiry:
		tx.setWithExpiry(rowKey, t.takeChecked(tx, rowKey, rowKey, s), expiry)
	case Overwrite:
		// The new row is unrelated to the stored rows, so it must be logged whole, and not as a patch of a row that the
		// command has read. Hiding the large inputs during this write ensures that: see noteOutput.
		stored, inputs := t.takeChecked(tx, rowKey, nil, s), tx.large
		tx.large = nil
		tx.setWithExpiry(rowKey, stored, expiry)
		tx.large = inputs
	case Replace:
		tx.replace(rowKey, t.takeChecked(tx, rowKey, rowKey, s))
	}
	tx.afterWrite(old)
}

// checkAbsent ends the transaction if a row exists, even in the old table of a Move or Rename.
func (t *Table) checkAbsent(tx *Handle, rowKey []byte) {
	_, found := tx.get(rowKey)
	if !found && tx.migrates {
		oldKey, _ := tx.unmoved(t, rowKey)
		found = oldKey != nil
	}
	if found { // the message omits the key, which may be a secret such as a token
		tx.fail(Errorf(CodeConflict, "table %q has a row with this key already", t.name))
	}
	tx.noteInput(rowKey, nil)
}

// put stores a row without an expiry, and fails if that would remove the expiry of the existing row.
func (h *Handle) put(t *Table, rowKey, stored []byte) {
	// Stored(v0.1.0): Put has removed the expiry in that release, and so must the replay of its log.
	if h.at.NextExpiry == 0 || h.at.Replay {
		h.set(rowKey, stored)
		return
	}
	switch end := h.checkedState().Expiry(rowKey); {
	case end == 0:
		h.checkWrite(rowKey, stored)
		h.writable.Replace(rowKey, stored) // Set would look up the expiry again
		h.noteOutput(rowKey, stored)
	case end <= h.at.Time: // the row has expired, and only waits for its deletion
		h.set(rowKey, stored)
	default:
		// The message omits the key, which may be a secret such as a token.
		h.fail(Errorf(CodeInvalid, "Put would remove the expiry of a row of table %q: use Replace to keep the expiry, "+
			"or PutWithExpiry to change it, with the zero time for a permanent row", t.name))
	}
}

// Add adds n to the counter under the key in a slot, and returns the sum. The rows of the table are of type int64.
func (t *Table) Add(tx *Handle, s *Slot, n int64) int64 {
	defer tx.leave()
	if !tx.enter() {
		return 0
	}
	rowKey := t.open(tx).stateKey(tx, s, toRead|toWrite)
	// If the row is still in an old table and cannot be converted, beforeWrite would replace it with a zero row, and the
	// counter would start again at 0. Reading the old row first fails the transaction instead.
	tx.unmoved(t, rowKey)
	old := tx.beforeWrite(t, rowKey)
	tx.beforeStore(t, rowKey, Replace)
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
	tx.replace(rowKey, t.takeChecked(tx, rowKey, rowKey, s))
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
	// The service does not list the old table of a Move or Rename, so open refuses that table. Delete still accepts it, so
	// that a row on which the migration fails can be deleted. But if the row may have moved already, deleting it from the old
	// table would silently have no effect, so open gets to refuse that too.
	if !tx.isRetired(t) || tx.mayHaveMoved(t, t.stateKey(tx, s, toWrite)) {
		t.open(tx)
	}
	tx.deleteRow(t, t.takeKey(tx, s, toWrite))
}

// ScanRows returns the keys and rows within all bounds.
func (t *Table) ScanRows(view *Handle, bounds []Bound, backward bool) Scan {
	return t.scan(view, bounds, backward, false)
}

// ScanKeys returns the keys within all bounds, in ascending order. It reads no row.
func (t *Table) ScanKeys(view *Handle, bounds []Bound) Scan { return t.scan(view, bounds, false, true) }

// scan returns the rows within all bounds, except for those that are hidden.
func (t *Table) scan(view *Handle, bounds []Bound, backward, keysOnly bool) Scan {
	defer view.leave()
	if !view.enter() {
		return Scan{}
	}
	within := t.open(view).keyRange(view, bounds, backward)
	if c := view.chainOf(t); c != nil {
		c.shareCursors(view, bounds, func(table string) string { return table + "\x00" })
	}
	pager := beginPage(bounds, t.prefix, &within, backward)
	pager.checkFilter(bounds, func(filter []Bound) keyRange { return t.keyRange(view, filter, backward) })
	if within.empty() {
		return Scan{view: view}
	}
	scan := batchScanOf(within, backward, pager)
	scan.KeysOnly = keysOnly && !t.dropsRows // otherwise the row decides whether its key is hidden
	if pager != nil {
		scan.Borrowed = false // the strings of a page point into its rows: see visitBatch
	}
	batches := view.scan(t, scan)
	return Scan{view, pager, func(l *loop) {
		batches(func(rows []KeyValue) bool {
			rows = view.withoutHidden(rows)
			return l.visitBatch(len(rows), t.slots, func(i int, into *Slot) bool {
				if keysOnly {
					return l.readKey(t, rows[i].Key, into)
				}
				return l.readRow(t, rows[i], into)
			})
		})
	}}
}

// keyRange returns the keys of the state that are within all bounds.
func (t *Table) keyRange(view *Handle, bounds []Bound, backward bool) keyRange {
	within := prefixRange(t.prefix)
	for _, b := range bounds {
		within.intersect(b.Kind.toward(backward), b.encode(view, t.name, t.prefix, t.key))
	}
	checkOrder(view, t.name, t.prefix, t.key, bounds, within)
	checkPageable(view, bounds, t.name, t.keyType)
	return within
}

// checkListed fails if the service lists tables, but not this one. A service that lists no tables may use any table that has
// no earlier version. The handle remembers the last table that has passed, so consecutive uses of one table are checked once.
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
	// Stored(v0.1.0): the replay of a log of that release notes the tables that it uses.
	if h.replay != nil {
		h.noteReplayed(t)
	}
	h.lastTable = t
}

// GetEncoded is like Get, but takes the key and returns the row as package codec encodes them. It converts no row, so the table
// must have no earlier version or name. The caller must not modify the row.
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

// ReplaceEncoded stores an encoded row under an encoded key, and keeps the expiry of the existing row. As for GetEncoded, the
// table must have no earlier version or name.
func (t *Table) ReplaceEncoded(tx *Handle, key, row []byte) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := append(append(tx.alloc(len(t.prefix)+len(key)), t.prefix...), key...)
	tx.checkEncoded(t, rowKey, toWrite)
	old := tx.beforeWrite(t, rowKey)
	tx.beforeStore(t, rowKey, Replace)
	t.enforceChecks(tx, rowKey, row)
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
