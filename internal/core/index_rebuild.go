package core

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/types/index"
)

// A lookup in an index that is not ready computes the entries from the rows. That is right under a leader of any release, and
// needs no stored format. A budget keeps such scans from starving other writes and the fill.
//
// While a unique index is being filled, a write with a new key scans the table or waits. If it were acknowledged unchecked, it
// could no longer be refused when the fill found a duplicate. ReplaceIndex accepts that, because the old index still checks the
// write.

// IsFilled reports whether a lookup neither scans the table nor waits.
func (x *Index) IsFilled(view *Handle) bool {
	defer view.leave()
	if !view.enter() {
		return false
	}
	view.checkTable(x.open(view).table)
	return view.unfinishedChain(x.table) == nil && (x.usable(view) || x.TableIsEmpty(view.state))
}

// ReplaceIndex returns the part that keeps an index beside its successor. It panics if they cannot be paired.
func ReplaceIndex(old, successor *Index) Part {
	switch {
	case old == nil || successor == nil:
		panic("quorate: ReplaceIndex: " + zeroIndex)
	case old.table != successor.table || old.Name == successor.Name:
		panic(fmt.Sprintf("quorate: ReplaceIndex: indexes %q and %q must have the same table and different names", old.Name, successor.Name))
	}
	successor.predecessor = old
	return indexReplacement{old, successor}
}

type indexReplacement struct{ old, successor *Index }

func (r indexReplacement) addTo(s *Service) error {
	return cmp.Or(r.old.addTo(s), r.successor.addTo(s))
}

// computedEntry is an entry that was computed from its row, instead of being read from the index.
type computedEntry struct{ entry, rowKey []byte }

const (
	// computedBytesMax bounds the memory for the computed entries of one lookup: some 200,000 with short keys. Each
	// takes computedEntryBytes besides its keys.
	computedBytesMax   = 32 << 20
	computedEntryBytes = 64
)

// computeEntries scans the table for the entries that the index would have in a range. If that is over a limit, or a
// row cannot have an entry, the call has to wait for the index.
func (x *Index) computeEntries(view *Handle, within keyRange) (found []computedEntry) {
	scan := func(deadline time.Time) bool {
		rows, size := prefixRange(x.table.prefix), 0
		for rowKey, stored := range view.unexpired(view.state.Scan(rows.start, rows.end)) {
			own, err := x.scannedEntries(view, rowKey, stored)
			if err != nil || size > computedBytesMax || time.Until(deadline) < 0 {
				return false
			}
			for _, entry := range own {
				if within.contains(entry) {
					found = append(found, computedEntry{entry, bytes.Clone(rowKey)})
					size += cap(entry) + len(rowKey) + computedEntryBytes
				}
			}
		}
		slices.SortFunc(found, func(a, b computedEntry) int { return bytes.Compare(a.entry, b.entry) })
		return true
	}
	if !view.at.Scans.Scan(x.ID, &view.at.Scanned, scan) {
		x.failNotReady(view)
	}
	return found
}

// scannedEntries returns the entries of a row for computeEntries.
func (x *Index) scannedEntries(view *Handle, rowKey, stored []byte) (own entryList, err error) {
	if !view.skipsFailedRows {
		return x.storedEntries(view, rowKey, stored)
	}
	_ = view.attempt(func() { own, _ = x.storedEntries(view, rowKey, stored) }) // a failed row has no key
	return own, nil
}

// scanTable yields the rows of an index that is not ready.
func (x *Index) scanTable(view *Handle, within keyRange, backward bool, r *repeats) iter.Seq[*Slot] {
	return func(yield func(*Slot) bool) {
		found := x.computeEntries(view, within)
		if backward {
			slices.Reverse(found)
		}
		for _, one := range found {
			if !x.mayRead(view, one.rowKey) || r.hasMet(one.rowKey) {
				continue
			}
			stored, _ := view.get(one.rowKey) // the loop may have deleted or moved the row
			if row := x.withEntry(view, one.entry, one.rowKey, stored, r); row != nil && !yield(row) {
				return
			}
		}
	}
}

// isTaken reports whether another row has the key of an entry in a unique index, which need not be ready.
func (x *Index) isTaken(view *Handle, entry, rowKey []byte) bool {
	switch old := x.predecessor; {
	case x.usable(view):
		return x.hasDuplicate(view, entry, rowKey)
	case view.at.Optimistic && !x.checksOnFollower(view): // the leader checks, if its release has the index
		return false
	case old != nil && old.unique && old.usable(view):
		task, _ := x.Task(view.state)
		isFresh := task.Phase == index.Filling || x.ready(view) // before that, entries may be stale
		return isFresh && x.hasDuplicate(view, entry, rowKey)
	}
	key := x.keyInEntry(entry, rowKey)
	return slices.ContainsFunc(x.computeEntries(view, prefixRange(string(key))), func(other computedEntry) bool {
		return !bytes.Equal(other.entry, entry)
	})
}

// checksOnFollower reports whether a follower checks a unique key itself while the index is not ready. It does so in a savepoint or
// a nested call, since a conflict on the leader would end the whole transaction. It does not if the leader lacks the index,
// or need not scan the table: each step of the fill would make the transaction run again.
func (x *Index) checksOnFollower(view *Handle) bool {
	if view.savepoints == 0 && view.depth == 0 || view.repairs || x.predecessor != nil && x.predecessor.unique {
		return false
	}
	task, begun := x.Task(view.state)
	return begun && task.Phase != index.Dropping || x.ready(view) // the leader has a ready index, which only this node does not trust
}
