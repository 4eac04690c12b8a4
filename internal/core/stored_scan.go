package core

import (
	"bytes"
	"iter"
	"time"
)

// This file scans stored rows for the tools of operators. A StoredScan reads what an operation would read, with the same rights, and
// with the same waits for indexes and migrations.

// KeyPrefix is the stored bytes of some leading fields of a key. The zero KeyPrefix matches every key.
type KeyPrefix struct {
	Bytes []byte
	// Whole means that no bytes follow: a longer key that begins with these bytes is another key.
	Whole bool
}

// StoredScan is a scan of a table, of an index or of totals. It runs inside RunView.
type StoredScan struct {
	view  *Handle
	table *Table
	index *Index // nil for the order of the table
	// prefix begins the keys of the state that the scan reads. A position is such a key without the prefix.
	prefix string
	// remaining is the part of selected that the scan has yet to read.
	selected, remaining keyRange
	backward            bool
	// converts is false if the table has no older version, or if its migration would hang as its rehearsal has.
	converts bool
}

// MayList reports whether the user of a view may read any row of a table.
func MayList(view *Handle, table *Layout) bool {
	return view.attempt(func() { view.checkTable(table.table) }) == nil
}

// NewStoredScan returns a scan of all that the user may read of a table, by an index or totals unless x is nil.
func NewStoredScan(view *Handle, table *Layout, x *IndexLayout, backward bool) (*StoredScan, error) {
	t := table.table
	if t.indirect != nil {
		view.repairedTable(Row{Table: t.name}, toRead) // it checks the rights
	}
	view.checkTable(t)
	r := &StoredScan{view: view, table: t, prefix: t.prefix, backward: backward}
	if x != nil {
		r.index, r.prefix = x.index, x.index.prefix
	}
	r.selected, r.remaining = prefixRange(r.prefix), prefixRange(r.prefix)
	if t.version > 1 {
		failure, c := view.failedRehearsal(), view.chainOf(t)
		mayHang := failure != nil && failure.Hung && c != nil && c.waits(view)
		r.converts = !mayHang
		if mayHang && x != nil { // the keys of an index are computed from converted rows
			return nil, Errorf(CodeUnavailable, "%s cannot be listed, because a migration hangs: list the table without it, and see status", x.Name)
		}
	}
	return r, nil
}

// CheckVisible returns an error if the scan could reveal hidden fields. The function of an index or of totals may read them, and
// then even the absence of a row tells.
func (r *StoredScan) CheckVisible() error {
	if r.index != nil && r.table.hasHiddenRows() {
		return Errorf(CodeForbidden, "the indexes and totals of table %q may be computed from its hidden fields, so they need +@admin: use rows sql", r.table.name)
	}
	return nil
}

// Select limits the scan to the keys that match equal, between two inclusive bounds. It begins at a cursor, unless that is empty:
// a position, or its successor for a backward scan. Select reports whether the bounds are in order.
func (r *StoredScan) Select(equal, from, to KeyPrefix, cursor []byte) (ordered bool) {
	matching := func(leading KeyPrefix) keyRange {
		key := append([]byte(r.prefix), leading.Bytes...)
		if leading.Whole {
			return keyRange{key, successor(key)}
		}
		return keyRange{key, prefixEnd(key)}
	}
	start, end := matching(from).start, matching(to).end
	r.selected = matching(equal)
	r.selected.raiseStart(start)
	r.selected.lowerEnd(end)
	r.remaining = r.selected
	if at := append([]byte(r.prefix), cursor...); len(cursor) > 0 && r.backward {
		r.remaining.lowerEnd(at)
	} else {
		r.remaining.raiseStart(at)
	}
	return bytes.Compare(start, end) < 0
}

// Rows yields the position of each row, and the row. Both are valid until yield returns. A row that cannot be converted keeps its version.
func (r *StoredScan) Rows(yield func(position []byte, row Row) bool) {
	t, view := r.table, r.view
	row := Row{Table: t.name, Indirect: t.indirect != nil, Record: t.hasTextRows()}
	visit := func(position, rowKey, stored []byte) bool {
		row.Key, row.Stored = rowKey, stored
		if view.at.NextExpiry != 0 {
			row.Expiry = view.rowExpiry(t, rowKey)
		}
		if r.converts {
			_ = view.attempt(func() { row.Stored = t.current(view, rowKey, stored) })
		}
		return yield(position[len(r.prefix):], row)
	}
	if r.index != nil {
		r.indexedRows(visit)
		return
	}
	if r.remaining.empty() {
		return
	}
	for batch := range view.scan(t, batchScanOf(r.remaining, r.backward, nil)) {
		for _, found := range view.withoutHidden(batch) {
			if !visit(found.Key, found.Key, found.Value) {
				return
			}
		}
	}
}

func (r *StoredScan) indexedRows(visit func(entry, rowKey, stored []byte) bool) {
	x := r.index
	l := r.view.internalLoop(func(row *Slot) bool {
		entry := row.position
		keys, tableKey := x.decodeEntry(r.view, entry)
		keys.Release()
		rowKey := append([]byte(r.table.prefix), tableKey...)
		// The stored bytes may hold more than the decoded row.
		stored, found := r.view.get(rowKey)
		if !found {
			_, stored = r.view.unmoved(r.table, rowKey)
		}
		return visit(entry, rowKey, stored)
	})
	x.visitRows(l, r.remaining, r.backward, x.newRepeats(r.view, r.selected, r.remaining, r.backward))
}

// Groups is Rows for totals. The position of a group is its key.
func (r *StoredScan) Groups(yield func(position []byte, count, sum int64) bool) {
	x := r.index
	x.checkAllReadable(r.view)
	if r.remaining.empty() {
		return
	}
	groups := x.storedGroups
	if r.view.unfinishedChain(x.table) != nil || !x.usable(r.view) {
		groups = x.scannedGroups
	}
	for groupKey, group := range groups(r.view, r.remaining, r.backward) {
		if !yield(groupKey[len(r.prefix):], int64(group.Count), x.sumOf(r.view, groupKey, group)) {
			return
		}
	}
}

// ScanState yields the unexpired keys of the state that begin with a prefix, or those of all tables if it is empty, with their
// values. It checks no rights, and converts nothing.
func ScanState(view *Handle, prefix string) iter.Seq2[[]byte, []byte] {
	within := allTables()
	if prefix != "" {
		within = prefixRange(prefix)
	}
	return view.unexpired(view.state.Scan(within.start, within.end))
}

// StoredTableNames returns the names of the tables of which the state has rows.
func StoredTableNames(view *Handle) (names []string) {
	for rest := allTables(); ; {
		var name []byte
		for key := range view.state.Scan(rest.start, rest.end) {
			name, _, _ = bytes.Cut(key, []byte{0})
			names = append(names, string(name))
			break
		}
		if name == nil {
			return names
		}
		rest.start = prefixRange(names[len(names)-1] + "\x00").end
	}
}

// allTables returns the keys of the state that belong to tables.
func allTables() keyRange { return keyRange{[]byte{1}, bytes.Repeat([]byte{0xff}, tableNameMax+1)} }

// ExpiryOf returns when a key of the state expires, or the zero time. It saves the lookup in a state in which nothing expires.
func ExpiryOf(view *Handle, stateKey []byte) time.Time {
	if view.at.NextExpiry == 0 {
		return time.Time{}
	}
	return view.expiry(stateKey)
}
