package core

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// Writes update an index whether or not it is ready, so a fill visits each row once and stores only its position. An entry
// expires with its row, so expiry runs no service code. For a follower's transaction, the leader computes the entries itself.
//
// A unique index has ordinary entries, so old duplicates do not stop its fill. The state does not record that an index is unique.
// Each leader reads its unique indexes once instead, which also finds the duplicates from releases that would not maintain such a
// flag.
//
// A table knows its indexes, and Define or the first write fails if the service does not list one of them. Otherwise a unique
// index that no code reads could be left out unnoticed. A read checks that each row still has the key under which it was found.

// indexedRow is what the indexes of a table have of one row. Each write to a row is between beforeWrite and
// afterWrite, which compare it. It is made from the stored bytes, so an index function sees the same row each time.
type indexedRow struct {
	table  *Table
	rowKey []byte
	// entries has a list for each index of the table. failures is nil, or has why the row cannot be in each index.
	entries  []entryList
	failures []error
	expiry   logtime.Time
	// mayShare, if not nil, reports whether the row may have a keyInEntry in a unique index that other rows have too.
	mayShare func(key []byte) bool
	// restored means that the write does not make the row, but brings back or repeats what was accepted elsewhere.
	restored bool
	// lists and room are the memory of entries for most tables.
	lists [2]entryList
	room  [2][1][]byte
	// nextSpare links the rows of memory.spareRow.
	nextSpare *indexedRow
}

// failure returns why the row cannot be in an index, or nil.
func (r *indexedRow) failure(i int) error {
	if r.failures == nil {
		return nil
	}
	return r.failures[i]
}

// anyKey is the mayShare of a row that is not checked.
func anyKey([]byte) bool { return true }

// unindexedRow returns a row that has no entries.
func (h *Handle) unindexedRow(t *Table, rowKey []byte) *indexedRow {
	m := h.ownMemory()
	r := m.spareRow
	if r == nil {
		r = new(indexedRow)
	}
	m.spareRow, r.nextSpare = r.nextSpare, nil
	r.table, r.rowKey = t, rowKey
	r.entries = append(r.lists[:0], make([]entryList, len(t.indexes))...)
	return r
}

// recycle lets the next write use a row. Its entries stay valid, but its lists of them do not.
func (h *Handle) recycle(r *indexedRow) {
	*r = indexedRow{nextSpare: h.memory.spareRow}
	h.memory.spareRow = r
}

// beforeWrite returns a row that is about to be written, nil if its table has no index.
func (h *Handle) beforeWrite(table *Table, rowKey []byte) *indexedRow {
	if table.indexes == nil && !h.migrates {
		return nil
	}
	return h.prepareWrite(table, rowKey)
}

func (h *Handle) prepareWrite(table *Table, rowKey []byte) *indexedRow {
	l := h.chainOf(table)
	unindexed := l != nil && l.admitWrite(h, rowKey)
	switch {
	case table.indexes == nil:
		return nil
	case unindexed:
		row := h.unindexedRow(table, rowKey)
		row.restored = h.state.Expiry(rowKey) != 0 // a row that a migration has failed to convert keeps its expiry
		return row
	}
	return h.oldRow(table, rowKey)
}

// afterWrite updates the indexes of a row that was written. old must not be used afterwards.
func (h *Handle) afterWrite(old *indexedRow) {
	if old != nil {
		h.reindex(old)
		h.recycle(old)
	}
}

func (h *Handle) oldRow(table *Table, rowKey []byte) *indexedRow {
	if err := table.checkIndexesListed(h.service); err != nil {
		h.fail(err)
	}
	if table.previous != nil {
		if stored, found := h.get(rowKey); found && table.isOlder(stored) {
			return h.olderRow(table, rowKey, stored)
		}
	}
	if h.repairs {
		return h.repairedRow(table, rowKey)
	}
	// A row that is older than an index may be one that cannot have an entry. It must be possible to replace it.
	return h.indexedRow(table, rowKey)
}

// repairedRow is oldRow for a row that may be undecodable, or may block the fill of an index. The check of a unique key must
// then not wait for that fill, which other such rows may block too.
func (h *Handle) repairedRow(table *Table, rowKey []byte) (row *indexedRow) {
	err := h.attempt(func() { row = h.indexedRow(table, rowKey) })
	if err != nil {
		row = h.unreadableRow(table, rowKey)
	}
	if err == nil && row.failures == nil {
		return row
	}
	schema.Touch(h.writable, table.name) // ends the backoff of a failing fill
	h.skipsFailedRows = true
	if h.at.Scans != nil {
		h.at.Scans = &index.ScanBudget{TimeMax: h.at.Scans.TimeMax, Trust: h.at.Scans.Trust} // the shared budget has given up on this table
	}
	return row
}

// unreadableRow is oldRow for a row whose entries cannot be computed. It removes them from the indexes.
func (h *Handle) unreadableRow(table *Table, rowKey []byte) *indexedRow {
	for _, x := range table.indexes {
		h.removeEntries(x.ID, rowKey)
	}
	row := h.unindexedRow(table, rowKey)
	row.restored = h.state.Expiry(rowKey) != 0 // its replacement may keep the expiry
	return row
}

// checkIndexesListed returns an error if a service lacks an index of the table.
func (t *Table) checkIndexesListed(s *Service) error {
	for _, x := range t.indexes {
		if err := x.checkListed(s); err != nil {
			return err
		}
	}
	return nil
}

// indexedRow returns the entries that a row should have.
func (h *Handle) indexedRow(table *Table, rowKey []byte) *indexedRow {
	r := h.unindexedRow(table, rowKey)
	stored, found := h.get(rowKey)
	if !found {
		return r // if it has expired, so have its entries
	}
	r.expiry = h.state.Expiry(rowKey)
	row := table.decodeInPlace(h, rowKey, stored)
	defer row.Release()
	for i, x := range table.indexes {
		var room entryList
		if i < len(r.room) {
			room = r.room[i][:0]
		}
		var err error
		if r.entries[i], err = x.entries(h, rowKey, row, room); err == nil {
			continue
		}
		if r.failures == nil {
			r.failures = make([]error, len(table.indexes))
		}
		r.failures[i] = err
	}
	return r
}

// reindex updates the entries of rows that were written. It checks unique indexes last, so rows can swap their keys.
func (h *Handle) reindex(rows ...*indexedRow) {
	type added struct {
		index         *Index
		entry, rowKey []byte
	}
	var unchecked []added
	for _, old := range rows {
		now := h.indexedRow(old.table, old.rowKey)
		for i, x := range old.table.indexes {
			before, after := old.entries[i], x.admit(h, i, old, now)
			if x.kind == totals {
				x.regroup(h, now.rowKey, before, after)
				continue
			}
			for _, entry := range before {
				if !after.has(entry) {
					h.delete(entry)
				}
			}
			for _, entry := range after {
				isNew := !before.has(entry)
				if isNew || now.expiry != old.expiry {
					x.put(h, entry, now.rowKey, now.expiry)
				}
				if isNew && x.unique && (old.mayShare == nil || !old.mayShare(x.keyInEntry(entry, now.rowKey))) {
					unchecked = append(unchecked, added{x, entry, now.rowKey})
				}
			}
		}
		h.recycle(now)
	}
	for _, a := range unchecked {
		a.index.checkUnique(h, a.entry, a.rowKey)
	}
}

// admit returns the entries that a written row gets in the index with number i. It ends the transaction if the index cannot hold
// the row, unless the row may be kept as it is. The index then is not ready, and its fill stops at the row and names it.
func (x *Index) admit(tx *Handle, i int, old, now *indexedRow) entryList {
	if x.kind == totals && old.failure(i) != nil {
		x.uncover(tx, old.rowKey) // another function has counted the row, in an unknown group
	}
	refusal := now.failure(i)
	if x.countsExpiring(now.entries[i], now.expiry != 0) {
		refusal = x.newExpiryError()
	}
	if refusal == nil {
		return now.entries[i]
	}
	if !old.mayKeep(tx, i, now) {
		tx.fail(refusal)
	}
	x.uncover(tx, old.rowKey)
	return nil
}

// mayKeep reports whether a write may store a row that the index with number i cannot hold. A limit on keys or on expiry refuses
// only new rows of that sort: it must not lock out a row that was stored before the index existed, or is in a backup.
func (old *indexedRow) mayKeep(tx *Handle, i int, now *indexedRow) bool {
	// Stored(v0.1.0): that release has accepted each write in its log.
	restored := old.restored || tx.at.Replay
	if err := now.failure(i); err != nil {
		return errors.Is(err, errTooManyKeys) && (restored || errors.Is(old.failure(i), errTooManyKeys))
	}
	// An operator's repair passes the expiry through its text, which may round it up.
	hadExpiry := old.expiry != 0 && (len(old.entries[i]) > 0 || old.failure(i) != nil)
	return restored || hadExpiry && (now.expiry <= old.expiry || tx.repairs)
}

// covers reports whether the index has what belongs to a row, so that its fill will not visit the row. The leader decides that
// again for the transaction of a follower, which must not conflict with each step of the fill.
func (x *Index) covers(view *Handle, rowKey []byte) bool {
	m := view.ownMemory()
	if slices.Contains(m.foundReady, x) {
		return true
	}
	state := view.unrecordedState()
	_, ready := state.Get(x.readyKey)
	if ready {
		m.foundReady = append(m.foundReady, x)
	}
	return ready || x.HasFilled(state, rowKey)
}

// uncover makes sure that the fill of the index is going to visit a row.
func (x *Index) uncover(tx *Handle, rowKey []byte) {
	if x.covers(tx, rowKey) {
		tx.invalidate(x.ID)
	}
}

// invalidate makes the leader fill an index again. A transaction that writes rows takes a ready mark in no other way.
func (h *Handle) invalidate(id index.ID) {
	h.ownMemory().foundReady = nil
	id.Invalidate(h.derivedState())
	if !h.at.Optimistic {
		schema.Touch(h.writable, id.Table)
	}
}

// put stores the entry of a row.
func (x *Index) put(tx *Handle, entry, rowKey []byte, expiry logtime.Time) {
	tx.set(entry, binary.AppendUvarint(tx.alloc(binary.MaxVarintLen16), uint64(len(rowKey)-len(x.table.prefix))))
	if expiry != 0 {
		tx.writable.SetExpiry(entry, expiry)
	}
}

// checkUnique ends the transaction unless a row is the only one with its key.
func (x *Index) checkUnique(tx *Handle, entry, rowKey []byte) {
	if l := tx.chainOf(x.table); l != nil && !x.ready(tx) && l.waits(tx) {
		return // a failed row was replaced, so another rehearsal will compare all keys
	}
	if c := tx.unfinishedChain(x.table); c != nil {
		c.awaitWrite(tx)
	}
	if x.isTaken(tx, entry, rowKey) {
		tx.fail(x.Conflict())
	}
}

// hasDuplicate reports whether the index has another row with the key of an entry.
func (x *Index) hasDuplicate(view *Handle, entry, rowKey []byte) bool {
	key := x.keyInEntry(entry, rowKey)
	for other := range view.unexpired(view.state.Scan(key, prefixEnd(key))) {
		if !bytes.Equal(other, entry) {
			return true
		}
	}
	return false
}

// indexMoved adds a row that a migration has moved to its table to the indexes. It checks no unique keys: the rehearsal has.
func (h *Handle) indexMoved(table *Table, rowKey []byte) {
	if table.indexes != nil {
		row := h.unindexedRow(table, rowKey)
		row.mayShare, row.restored = anyKey, true
		h.afterWrite(row)
	}
}

// ReplayIndexed runs replay, which repeats the writes of another node on the state below a transaction, and then updates
// the indexes. replay calls admit before each write, and skips that if it returns false: the other node may have other indexes.
// It also restarts the backfills that the other node lacks.
func ReplayIndexed(tx *Handle, replay func(admit func(key []byte) bool) error) error {
	var rows []*indexedRow
	seen := make(map[string]bool)
	tx.repairs = true // the other node has decided whether it may write the rows
	gate := newReplayGate(tx)
	restores, wroteRows := false, false
	declared := make(map[string]bool)
	var checked []writtenRow
	err := replay(func(key []byte) bool {
		name, _, _ := bytes.Cut(key, []byte{0})
		table := tx.service.tables[string(name)]
		wroteRows = wroteRows || len(name) > 0
		tx.noteReplayedOwner(key)
		if table != nil && table.checks != nil {
			checked = append(checked, writtenRow{table, bytes.Clone(key)})
		}
		switch indexed := table != nil && table.indexes != nil; {
		case seen[string(key)]:
		case string(key) == index.RestoresDuplicatesKey:
			restores = true
		case isDeclaration(key):
			declared[string(key)] = true
		case gate.waiting[string(name)] != nil:
			seen[string(key)] = true
			gate.admit(string(name), bytes.Clone(key))
			if indexed {
				rows = append(rows, tx.unindexedRow(table, bytes.Clone(key)))
			}
		case indexed:
			seen[string(key)] = true
			rows = append(rows, tx.oldRow(table, bytes.Clone(key)))
		}
		return !bytes.HasPrefix(key, []byte(index.Prefix))
	})
	if err != nil {
		return err
	}
	tx.checkReplayed(checked)
	if restores { // the other node has checked which keys its rows may share
		for _, row := range rows {
			row.mayShare = anyKey
		}
	}
	for _, row := range rows { // the other node may restore them, or lack an index that would have refused them
		row.restored = true
	}
	gate.finish()
	tx.reindex(rows...)
	if wroteRows {
		tx.restartBackfills(declared)
	}
	return nil
}
