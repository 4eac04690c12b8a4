package core

import (
	"iter"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/types/schema"
)

// Migrated returns a stored row as it will be after all migrations, whether or not they have begun. Stored is nil if they drop the
// row. linked means that references to its old key need a link. If the migrations fail for the row, Migrated returns why.
func Migrated(view *Handle, row Row) (_ Row, linked bool, err error) {
	t, retired := view.service.storedTable(row.Table)
	err = view.attempt(func() {
		switch oldKey := row.Key; {
		case retired != nil:
			row.Table = retired.chain.table.name
			row.Key, row.Stored = retired.forward(view, oldKey, row.Stored)
			linked = row.Stored != nil && retired.needsLink(view, oldKey)
		case t.version > 1:
			row.Stored = t.current(view, row.Key, row.Stored)
		}
	})
	return row, linked, err
}

// Links yields the stored links of package schema, and those of the renames that Migrated applies. A state without references
// needs none.
func Links(view *Handle) iter.Seq2[[]byte, []byte] {
	return func(yield func(from, to []byte) bool) {
		s := view.service
		if !slices.ContainsFunc(s.referrers, func(t *Table) bool { return schema.HasRows(view.state, t.name) }) {
			return
		}
		for from, to := range schema.Links(view.state) {
			if !yield(from, to) {
				return
			}
		}
		for _, name := range slices.Sorted(maps.Keys(s.retired)) {
			r := s.retired[name]
			if r.renames && schema.Successor(view.state, []byte(name)) == nil && !yield([]byte(name), []byte(r.to.name)) {
				return
			}
		}
	}
}

// ImportLink stores a link of Links.
func ImportLink(tx *Handle, from, to []byte) { schema.Link(tx.writable, from, to) }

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
