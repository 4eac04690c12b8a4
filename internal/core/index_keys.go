package core

// This file has the reads of an index that need no rows, because an entry holds both the index key and the table key.

// ScanKeys returns the entries within all bounds in ascending order, in slots from keyPairs.
func (x *Index) ScanKeys(view *Handle, bounds []Bound) Scan {
	defer view.leave()
	if !view.enter() {
		return Scan{}
	}
	within, pager := x.open(view).beginScan(view, bounds, false)
	return x.guardCursor(Scan{view, pager, func(l *loop) {
		x.visibleEntries(view, within, pager, func(entries []KeyValue) bool {
			return l.visitBatch(len(entries), x.keyPairs, func(i int, into *Slot) bool {
				_, valid := x.readEntry(entries[i].Key, into)
				if !valid && l.lock() {
					x.failEntry(view, entries[i].Key)
				}
				into.position = entries[i].Key
				return valid
			})
		})
	}}, bounds)
}

// Count returns the number of rows that ScanRows yields.
func (x *Index) Count(view *Handle, bounds []Bound) (count int) {
	view.use(func() {
		within := x.open(view).entryRange(view, bounds, false)
		if r := x.newRepeats(view, x.selectedRange(view, bounds, false), within, false); r != nil {
			count = x.countRows(view, r)
			return
		}
		x.visibleEntries(view, within, nil, func(entries []KeyValue) bool {
			count += len(entries)
			return true
		})
	})
	return count
}

// visibleEntries yields batches with all entries of the rows that visitRows visits. Their values mean nothing. pager may be nil.
func (x *Index) visibleEntries(view *Handle, within keyRange, pager *Pager, yield func([]KeyValue) bool) {
	view.checkTable(x.table)
	switch {
	case within.empty():
	case x.needsRows(view):
		visit := func(row *Slot) bool { return yield([]KeyValue{{Key: row.position}}) }
		x.visitRows(view.internalLoop(visit), within, false, nil)
	default:
		scan := batchScanOf(within, false, pager)
		scan.KeysOnly = !view.restricts(x.table) // the rights are those for the row, which the value locates
		view.scanBatches(scan)(func(entries []KeyValue) bool { return yield(x.readableEntries(view, entries)) })
	}
}

// needsRows reports whether the stored entries alone cannot tell which rows a range has.
func (x *Index) needsRows(view *Handle) bool {
	// Until its rehearsal has passed, a Migrate may drop a row or change its keys. Only the row shows that.
	c := view.chainOf(x.table)
	unproven := c != nil && c.waits(view)
	return unproven || view.unfinishedChain(x.table) != nil || !x.usable(view)
}

// decodeEntry returns a slot from keyPairs with the keys of an entry, and the encoded table key with which the entry ends.
func (x *Index) decodeEntry(view *Handle, entry []byte) (keys *Slot, tableKey []byte) {
	keys = x.keyPairs.Get().(*Slot)
	tableKey, valid := x.readEntry(entry, keys)
	if !valid {
		x.failEntry(view, entry)
	}
	return keys, tableKey
}

// readEntry is decodeEntry into a given slot. It reports whether the entry is valid.
func (x *Index) readEntry(entry []byte, into *Slot) (tableKey []byte, valid bool) {
	tableKey, hasIndexKey := x.key.Read(into.row, entry[len(x.prefix):])
	rest, hasTableKey := x.table.key.Read(into.key, tableKey)
	return tableKey, hasIndexKey && hasTableKey && len(rest) == 0
}

func (x *Index) failEntry(view *Handle, entry []byte) {
	view.fault("entry %.64q of index %s does not have its type of key: give the index a new name", entry[len(x.prefix):], x.Name)
}
