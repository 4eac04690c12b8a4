package core

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/quorate/quorate/internal/types/schema"
)

const (
	// inspectionKeysMax is how many keys one step of an inspection reads: about a millisecond.
	inspectionKeysMax = 1000
	// A finding names at most examplesMax rows or pairs, and no further one after examplesBytesMax.
	examplesMax, examplesBytesMax = 10, 1000
)

// Inspection compares an index with its rows, searches a unique index for duplicates, or searches a table for rows that its
// operations would not write. It only reads. Its steps may see different states, unless it NeedsOneState. A copy continues independently.
type Inspection struct {
	// Finding is complete after the last step. Its Count is 0 if nothing was found.
	schema.Finding
	table *Table
	index *Index // nil for the inspection of a table
	rest  keyRange
	tally tally
	// running is true during the query of a step. Copies share it. It is nil unless the inspection compares rows.
	running *atomic.Bool
	// Guard is for the next step of an inspection that compares rows. It may be nil.
	Guard RowGuard
}

// Inspections returns the inspections of a service, which may be nil. Without allRows, a table is checked only for the
// empty key.
func Inspections(s *Service, allRows bool) (all []Inspection) {
	if s == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.indexes)) {
		x := s.indexes[name]
		all = append(all, Inspection{
			Finding: schema.Finding{Kind: schema.IndexDiffers, Table: x.Table, Index: name},
			table:   x.table, index: x, rest: prefixRange(x.table.prefix), running: new(atomic.Bool),
		})
		if x.unique {
			all = append(all, Inspection{Finding: schema.Finding{Kind: schema.DuplicateKeys, Table: x.Table, Index: name}, table: x.table, index: x, rest: prefixRange(x.prefix)})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.tables)) {
		if t := s.tables[name]; t.hasTextRows() {
			within := prefixRange(t.prefix)
			if !allRows {
				within.end = successor(within.start)
			}
			all = append(all, Inspection{Finding: schema.Finding{Kind: schema.InvalidRows, Table: name}, table: t, rest: within})
		}
	}
	return all
}

// Step reads the next keys, and reports whether more remain. While the index is being filled, ready is false and Step reads nothing.
func (n *Inspection) Step(view *Handle) (ready, more bool) {
	switch {
	case n.index == nil:
		return true, n.checkRows(view)
	case !n.index.ready(view):
		return false, true
	case n.comparesRows():
		defer orUnguarded(n.Guard).End()
		return true, n.compareRows(view)
	}
	return true, n.compareEntries(view)
}

// guarded calls compare, which gives a row to the function of the index. A row for which that function ends the process differs:
// the release that has stored the row had another function.
func (n *Inspection) guarded(rowKey, stored []byte, compare func()) {
	if refusal := orUnguarded(n.Guard).Visit(rowKey, stored, compare); refusal != nil {
		n.add(func() string { return fmt.Sprintf("%s: %v", n.table.keyText(rowKey), refusal) })
	}
}

func (n *Inspection) comparesRows() bool { return n.Kind == schema.IndexDiffers }

func (n *Inspection) checkRows(view *Handle) (more bool) {
	read := 0
	for rowKey, stored := range view.unexpired(view.state.Scan(n.rest.start, n.rest.end)) {
		if err := n.table.checkWritable(view, rowKey, stored); err != nil {
			n.add(func() string { return fmt.Sprintf("%s: %v", n.table.keyText(rowKey), err) })
		}
		read++
		if read == inspectionKeysMax {
			n.rest.start = successor(rowKey)
			return true
		}
	}
	return false
}

func (n *Inspection) compareEntries(view *Handle) (more bool) {
	read := 0
	var lastKey, lastRow []byte
	for entry, value := range view.unexpired(view.state.Scan(n.rest.start, n.rest.end)) {
		rowKey := n.index.rowKey(view, entry, value)
		key := n.index.keyInEntry(entry, rowKey)
		if bytes.Equal(key, lastKey) {
			n.add(func() string { return n.table.keyText(lastRow) + " and " + n.table.keyText(rowKey) })
		}
		lastKey, lastRow = append(lastKey[:0], key...), rowKey
		read++
		if read == inspectionKeysMax {
			n.rest.start = bytes.Clone(entry) // the next step reads it again, and so compares only entries of one state
			return true
		}
	}
	return false
}

// add counts a row or a pair, and names it if it is among the first.
func (n *Inspection) add(name func() string) {
	n.Count++
	switch {
	case n.Count == 1:
		n.Rows = name()
	case n.Count <= examplesMax && len(n.Rows) < examplesBytesMax:
		n.Rows += "; " + name()
	}
}

// restrictedRow is a TextRow of which a release may have stored more than the operations of its table accept.
type restrictedRow interface {
	// CheckWrite returns why those operations would not write the row under a stored key, or nil.
	CheckWrite(key []byte) error
}

// checkWritable returns why the operations of a built-in table would not write a row, or nil.
func (t *Table) checkWritable(view *Handle, rowKey, stored []byte) (refusal error) {
	err := view.attempt(func() {
		row := t.decode(view, rowKey, stored)
		defer row.Release()
		if restricted, ok := row.Row.(restrictedRow); ok {
			refusal = restricted.CheckWrite(rowKey[len(t.prefix):])
		}
	})
	if err != nil {
		return err
	}
	return refusal
}
