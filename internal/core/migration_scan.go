package core

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// While an old table of a chain has rows, neither the order of the new table nor its indexes exist. A read then converts all
// rows and sorts those that it wants, as a lookup does for an index that is not ready, and within the same limits.

// unfinishedChain returns the chain of a table if rows may still be in an old table, and otherwise nil.
func (h *Handle) unfinishedChain(t *Table) *chain {
	c := h.chainOf(t)
	if c == nil || !slices.ContainsFunc(c.routes, func(r *route) bool { return r.stage(h) != schema.Gone }) {
		return nil
	}
	return c
}

// chainRow is a row that a scan of a chain has found.
type chainRow struct {
	// position orders the rows: it is rowKey, or an entry in an index. rowKey is in the table of the chain.
	position, rowKey []byte
	// via is nil if the row has arrived. Otherwise the row is stored under oldKey.
	via    *route
	oldKey []byte
}

// compareChainRows orders rows by position. Only totals give different rows the same position.
func compareChainRows(a, b chainRow) int {
	if order := bytes.Compare(a.position, b.position); order != 0 {
		return order
	}
	return bytes.Compare(a.rowKey, b.rowKey)
}

// read returns what the row stores now, or nil. The loop of a command may have moved, changed or deleted it since the scan.
func (row chainRow) read(view *Handle) []byte {
	if stored, found := view.get(row.rowKey); found || row.via == nil {
		return stored
	}
	old, _ := view.get(row.oldKey)
	view.noteInput(row.oldKey, old)
	return row.via.arriving(view, row.oldKey, row.rowKey)
}

// scan yields the keys and rows within a range of the chain's table.
func (c *chain) scan(view *Handle, within keyRange, backward bool) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		if r := c.waitingRename(view); r != nil {
			r.scanRenamed(view, within, backward)(yield)
			return
		}
		for _, row := range c.sortedRows(view, nil, within, backward) {
			if stored := row.read(view); stored != nil && !yield(row.rowKey, stored) {
				return
			}
		}
	}
}

// scanIndex yields the rows whose entries would be within a range of an index, as far as the user may read them.
func (c *chain) scanIndex(view *Handle, x *Index, within keyRange, backward bool, r *repeats) iter.Seq[*Slot] {
	return func(yield func(*Slot) bool) {
		for _, found := range c.sortedRows(view, x, within, backward) {
			if !x.mayRead(view, found.rowKey) || r.hasMet(found.rowKey) {
				continue
			}
			if row := x.withEntry(view, found.position, found.rowKey, found.read(view), r); row != nil && !yield(row) {
				return
			}
		}
	}
}

// waitingRename returns the route of the only table with rows, if that has the order of the chain's table and no call can
// write to it. Otherwise it returns nil.
func (c *chain) waitingRename(view *Handle) (only *route) {
	// After a failed rehearsal, a repair in the loop could begin the migration, and move a row that the scan has not reached.
	if !c.waits(view) || view.failedRehearsal() != nil || schema.HasRows(view.state, c.table.name) {
		return nil
	}
	for _, r := range c.routes {
		if !schema.HasRows(view.state, r.from.name) {
			continue
		}
		if only != nil || !r.keepsKeys() {
			return nil
		}
		only = r
	}
	return only
}

// scanRenamed is chain.scan for the result of waitingRename. It reads only the rows that it yields, so it needs no limit.
func (r *route) scanRenamed(view *Handle, within keyRange, backward bool) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		scan, old := view.state.Scan, r.sourceRange(within)
		if backward {
			scan = view.state.ScanBackward
		}
		for oldKey, stored := range view.unexpired(scan(old.start, old.end)) {
			view.noteInput(oldKey, stored)
			var newKey []byte
			if view.attempt(func() { newKey, stored = r.forward(view, oldKey, stored) }) != nil {
				r.chain.await(view, r.chain.unconvertible())
			}
			if stored != nil && !yield(newKey, stored) {
				return
			}
		}
	}
}

// sourceRange returns the keys of the old table whose rows may get a key within a range of the new table.
func (r *route) sourceRange(within keyRange) keyRange {
	old := prefixRange(r.from.prefix)
	if !r.keepsKeys() {
		return old
	}
	if key, ok := bytes.CutPrefix(within.start, []byte(r.chain.table.prefix)); ok {
		old.start = append([]byte(r.from.prefix), key...)
	}
	if key, ok := bytes.CutPrefix(within.end, []byte(r.chain.table.prefix)); ok {
		old.end = append([]byte(r.from.prefix), key...)
	}
	return old
}

// sortedRows returns the rows within a range of an index, or of the table if x is nil. If that is over a limit, or a row
// cannot be converted, the call has to wait for the migration.
func (c *chain) sortedRows(view *Handle, x *Index, within keyRange, backward bool) (found []chainRow) {
	read := fmt.Sprintf("a read of table %s", c.table.name)
	if view.at.Optimistic && !c.waits(view) { // each step of the move would make the transaction run again
		c.await(view, read+" in an Update on a follower waits")
	}
	if failure := view.failedRehearsal(); failure != nil && failure.Hung { // the scan would hang as well
		c.await(view, c.unconvertible())
	}
	id := index.ID{Table: c.table.name}
	if x != nil {
		id = x.ID
	}
	var failed error
	inLimits := view.at.Scans.Scan(id, &view.at.Scanned, func(deadline time.Time) (completed bool) {
		failed = view.attempt(func() { found, completed = c.collect(view, x, within, deadline) })
		return completed || failed != nil // a failed row does not show that the table is too large
	})
	if !inLimits {
		c.await(view, read+" waits, because a scan of all its rows is over the limit")
	}
	slices.SortFunc(found, compareChainRows)
	distinct := slices.CompactFunc(found, func(a, b chainRow) bool { return compareChainRows(a, b) == 0 })
	if failed != nil || len(distinct) < len(found) { // two rows get the same key
		c.await(view, c.unconvertible())
	}
	if backward {
		slices.Reverse(found)
	}
	return found
}

// unconvertible says what waits if a scan meets a row for which the rehearsal fails.
func (c *chain) unconvertible() string {
	return fmt.Sprintf("a read of table %s waits, because a row cannot be converted", c.table.name)
}

// collect is sortedRows without the order. It gives up at a deadline, or if the rows take too much memory.
func (c *chain) collect(view *Handle, x *Index, within keyRange, deadline time.Time) (found []chainRow, completed bool) {
	keys, size := within, 0
	if x != nil {
		keys = prefixRange(c.table.prefix)
	}
	for row, stored := range c.rows(view, keys) {
		if size > computedBytesMax || time.Until(deadline) < 0 {
			return nil, false
		}
		if stored == nil {
			continue
		}
		positions := entryList{row.rowKey}
		if x != nil {
			var err error
			if positions, err = x.storedEntries(view, row.rowKey, stored); err != nil {
				view.fail(err)
			}
		}
		for _, position := range positions {
			if within.contains(position) {
				// The keys share their blocks of memory with the converted rows.
				found = append(found, chainRow{bytes.Clone(position), bytes.Clone(row.rowKey), row.via, bytes.Clone(row.oldKey)})
				size += len(position) + len(row.rowKey) + len(row.oldKey) + 2*computedEntryBytes
			}
		}
	}
	return found, true
}

// rows yields at least the rows whose keys are within a range, in no order and without a position. It yields nil for a row
// that is dropped.
func (c *chain) rows(view *Handle, within keyRange) iter.Seq2[chainRow, []byte] {
	return func(yield func(chainRow, []byte) bool) {
		for rowKey, stored := range view.unexpired(view.state.Scan(within.start, within.end)) {
			if !yield(chainRow{rowKey: rowKey}, stored) {
				return
			}
		}
		for _, r := range c.routes {
			old := r.sourceRange(within)
			for oldKey, stored := range view.unexpired(view.state.Scan(old.start, old.end)) {
				newKey, converted := r.verified(view, oldKey, stored)
				if !yield(chainRow{rowKey: newKey, via: r, oldKey: oldKey}, converted) {
					return
				}
			}
		}
	}
}
