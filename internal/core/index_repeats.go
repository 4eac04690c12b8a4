package core

import (
	"bytes"
	"slices"
)

// A scan of an index with several keys yields a row only at the first of its entries that the bounds select. The row itself shows
// whether it has an earlier one, so that holds across pages. But to decode a row at each of its entries would take a time that grows with
// the square of their number. So a scan remembers the rows that it is going to meet again, and passes their entries unread.

const (
	// metBytesMax bounds that memory: some 400,000 rows with short keys, of which each takes metRowBytes besides its key. A further
	// row is decoded at each of its entries.
	metBytesMax = 32 << 20
	metRowBytes = 64
	// fewKeysMax is the number of keys up to which a query decodes a row at each entry instead. That is still linear, and a long
	// list of such rows holds no memory.
	fewKeysMax = 3
)

// repeats finds the entries of one run of a scan whose rows it must not yield again. A nil pointer finds none.
type repeats struct {
	// selected is the range of the bounds. remaining is the part of it that follows a cursor, and that the scan reads.
	selected, remaining keyRange
	backward            bool
	// mayChange is set in a transaction, whose loop can give a row further entries.
	mayChange bool
	// met has the keys of rows with further entries in remaining, and metBytes is its size. isFull is true once one did not fit.
	met      map[string]struct{}
	metBytes int
	isFull   bool
}

// newRepeats returns nil if a scan can meet no row twice.
func (x *Index) newRepeats(view *Handle, selected, remaining keyRange, backward bool) *repeats {
	if x.kind != severalKeys || selected.start == nil {
		return nil
	}
	return &repeats{selected: selected, remaining: remaining, backward: backward, mayChange: view.writable != nil, met: make(map[string]struct{})}
}

// selectedRange returns the entries that the bounds select, wherever the scan resumes. It returns the zero range if no row can have two.
func (x *Index) selectedRange(view *Handle, bounds []Bound, backward bool) keyRange {
	if x.kind != severalKeys || slices.ContainsFunc(bounds, func(b Bound) bool { return b.Kind == BoundEqual }) {
		return keyRange{}
	}
	return x.entryRange(view, slices.DeleteFunc(slices.Clone(bounds), func(b Bound) bool { return b.Kind == BoundResume }), backward)
}

// hasMet reports whether the scan has met a row before, as far as it remembers.
func (r *repeats) hasMet(rowKey []byte) bool {
	if r == nil {
		return false
	}
	_, met := r.met[string(rowKey)]
	return met
}

// remember notes a row, unless the memory is full.
func (r *repeats) remember(rowKey []byte) {
	r.metBytes += len(rowKey) + metRowBytes
	if r.isFull = r.metBytes > metBytesMax; !r.isFull {
		r.met[string(rowKey)] = struct{}{}
	}
}

// match reports whether the function gives a row an entry, and whether the scan must yield the row there. Unlike entries, it
// neither copies nor sorts.
func (x *Index) match(rowKey []byte, row *Slot, entry []byte, r *repeats) (found, isFirst bool) {
	defer func() { _ = recover() }() // a row for which the function panics has no entry
	result := x.results.Get().(*Slot)
	isFirst, comesAgain, remembers := true, false, false
	if x.keyOf(row, result) {
		remembers = r != nil && (r.mayChange || x.keyCount(result) > fewKeysMax)
		for i := 0; i < x.keyCount(result) && (r != nil || !found); i++ {
			other := x.encodeEntry(result, i, rowKey)
			switch order := bytes.Compare(other, entry); {
			case order == 0:
				found = true
			case r == nil || !r.selected.contains(other):
			case order > 0 != r.backward:
				comesAgain = true
			case !remembers || r.isFull || !r.remaining.contains(other):
				// An earlier entry within remaining would have been remembered, unless the loop has only now added it.
				isFirst = false
			}
		}
	}
	result.Release()
	if found && comesAgain && remembers {
		r.remember(rowKey)
	}
	return found, isFirst
}

// countRows returns the number of rows that an ascending scan yields.
func (x *Index) countRows(view *Handle, r *repeats) (count int) {
	// The entries alone tell the number if the scan does not resume, and if all their rows can be remembered.
	if bytes.Equal(r.selected.start, r.remaining.start) && !x.needsRows(view) {
		x.visibleEntries(view, r.remaining, nil, func(entries []KeyValue) bool {
			for _, entry := range entries {
				keys, tableKey := x.decodeEntry(view, entry.Key)
				if keys.Release(); !r.hasMet(tableKey) {
					r.remember(tableKey)
				}
			}
			return !r.isFull
		})
		if !r.isFull {
			return len(r.met)
		}
		r = x.newRepeats(view, r.selected, r.remaining, false)
	}
	l := view.internalLoop(func(*Slot) bool {
		count++
		return true
	})
	x.visitRows(l, r.remaining, false, r)
	return count
}
