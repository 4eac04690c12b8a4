package core

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/core/rowjson"
	"github.com/quorate/quorate/internal/types/schema"
)

// linksTable is the table under which exported rows have the links of package schema, with the old end as stored_key and
// the new end as stored_row. Older releases keep such lines as the rows of an unknown table.
const linksTable = "quorate.links"

func appendLink(dst, from, to []byte) []byte {
	dst = fmt.Appendf(dst, `{"table":%q`, linksTable)
	return append(rowjson.Untyped{}.AppendLine(dst, from, to, rowjson.ForExport), '}')
}

// exportLinks writes the stored links, and those of the renames that the export has applied. A state without references
// needs none.
func exportLinks(view *Handle, write func(line []byte) error) error {
	s := view.service
	if !slices.ContainsFunc(s.referrers, func(t *Table) bool { return schema.HasRows(view.state, t.name) }) {
		return nil
	}
	for from, to := range schema.Links(view.state) {
		if err := write(append(appendLink(nil, from, to), '\n')); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.retired)) {
		if r := s.retired[name]; r.renames && schema.Successor(view.state, []byte(name)) == nil {
			if err := write(append(appendLink(nil, []byte(name), []byte(r.to.name)), '\n')); err != nil {
				return err
			}
		}
	}
	return nil
}

func importLink(tx *Handle, from, to []byte) error {
	if len(from) == 0 || len(to) == 0 {
		return errors.New("a link needs stored_key and stored_row")
	}
	schema.Link(tx.writable, from, to)
	return ErrNoRow
}

// appendMoved appends a row of a retired table as it will be in the new table, after a line with its link if it needs one.
// It appends nothing if the row is dropped.
func (r *route) appendMoved(dst []byte, view *Handle, oldKey, stored []byte, p rowjson.Purpose) ([]byte, error) {
	newKey, stored := r.forward(view, oldKey, stored)
	if stored == nil {
		return dst, nil
	}
	if r.needsLink(view, oldKey) {
		dst = append(appendLink(dst, oldKey, newKey), '\n')
	}
	return r.chain.table.appendRow(dst, view, newKey, stored, view.expiry(oldKey), p)
}

// imported returns where and how to store an imported row of a retired table. A row that may need a link stays in its
// table for the cluster to move, because its references may come later in the file.
func (r *route) imported(view *Handle, oldKey, stored []byte) (table *Table, rowKey, row []byte) {
	if r.chain.table == nil {
		return r.from, oldKey, stored
	}
	rowKey, row = r.forward(view, oldKey, stored)
	if row != nil && !r.keepsKeys() && len(view.service.referrers) > 0 {
		return r.from, oldKey, stored
	}
	return r.chain.table, rowKey, row
}
