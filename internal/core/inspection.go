package core

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/types/schema"
)

const (
	// inspectionKeysMax is how many keys one step of an inspection reads: about a millisecond.
	inspectionKeysMax = 1000
	// A finding names at most examplesMax rows or pairs, and no further one after examplesBytesMax.
	examplesMax, examplesBytesMax = 10, 1000
)

// Inspection searches a unique index for duplicates, or a table for rows that its operations would not write. It only reads, and its
// steps may see different states. A copy continues independently.
type Inspection struct {
	// Finding is complete after the last step. Its Count is 0 if nothing was found.
	schema.Finding
	table *Table
	index *Index // nil for the inspection of a table
	rest  keyRange
}

// Inspections returns the inspections of a service, which may be nil. Without allRows, a table is checked only for the
// empty key.
func Inspections(s *Service, allRows bool) (all []Inspection) {
	if s == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.indexes)) {
		if x := s.indexes[name]; x.unique {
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
		} else if t.checks != nil && allRows {
			all = append(all, Inspection{Finding: schema.Finding{Kind: schema.RefusedRows, Table: name}, table: t, rest: prefixRange(t.prefix)})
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
	}
	return true, n.compareEntries(view)
}

func (n *Inspection) checkRows(view *Handle) (more bool) {
	read := 0
	for rowKey, stored := range view.unexpired(view.state.Scan(n.rest.start, n.rest.end)) {
		if err := n.table.checkWritable(view, rowKey, stored); err != nil {
			addExample(&n.Finding, func() string { return fmt.Sprintf("%s: %v", n.table.keyText(rowKey), err) })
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
			addExample(&n.Finding, func() string { return n.table.keyText(lastRow) + " and " + n.table.keyText(rowKey) })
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

// addExample counts a row or a pair, and names it if it is among the first.
func addExample(f *schema.Finding, name func() string) {
	f.Count++
	switch {
	case f.Count == 1:
		f.Rows = name()
	case f.Count <= examplesMax && len(f.Rows) < examplesBytesMax:
		f.Rows += "; " + name()
	}
}

// restrictedRow is a TextRow of which a release may have stored more than the operations of its table accept.
type restrictedRow interface {
	// CheckWrite returns why those operations would not write the row under a stored key, or nil.
	CheckWrite(key []byte) error
}

// checkWritable returns why the operations of a built-in table would not write a row, or why a check refuses it, or nil.
func (t *Table) checkWritable(view *Handle, rowKey, stored []byte) (refusal error) {
	if t.checks != nil {
		return t.refusal(view, rowKey, stored)
	}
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
