package core

import (
	"bytes"
	"fmt"
	"iter"
	"time"

	"github.com/quorate/quorate/internal/types/schema"
)

// chainOf returns the chain to which a table belongs, or nil if the table has no declarations.
func (h *Handle) chainOf(t *Table) *chain {
	if !h.migrates {
		return nil
	}
	return h.service.chains[t.name]
}

// origins yields the keys in the old tables under which a row may still be stored, with their routes.
func (c *chain) origins(view *Handle, newKey []byte) iter.Seq2[*route, []byte] {
	return func(yield func(*route, []byte) bool) {
		for _, r := range c.routes {
			if r.stage(view) == schema.Gone {
				continue
			}
			if !r.reversible() {
				c.await(view, fmt.Sprintf("the use of a single row of table %s waits, because its quorate.Move has no oldKey", c.table.name))
			}
			if oldKey := r.back(view, newKey); oldKey != nil && !yield(r, oldKey) {
				return
			}
		}
	}
}

// arriving returns what the row under oldKey will store under newKey. It returns nil if there is no such row, or if the
// row gets another key: several new keys may lead back to it.
func (r *route) arriving(view *Handle, oldKey, newKey []byte) []byte {
	stored, found := view.get(oldKey)
	if !found {
		return nil
	}
	key, stored := r.forward(view, oldKey, stored)
	if !bytes.Equal(key, newKey) {
		return nil
	}
	return stored
}

// unmoved returns a row that has not arrived in its new table yet: its old key in the state, nil if there is no such row,
// and what the new table will store.
func (h *Handle) unmoved(t *Table, newKey []byte) (oldKey, stored []byte) {
	c := h.chainOf(t)
	if c == nil {
		return nil, nil
	}
	for r, oldKey := range c.origins(h, newKey) {
		if stored := r.arriving(h, oldKey, newKey); stored != nil {
			return oldKey, stored
		}
	}
	return nil, nil
}

// rowExpiry returns when a row of a table expires, even if the row has yet to be moved there.
func (h *Handle) rowExpiry(t *Table, rowKey []byte) time.Time {
	if h.chainOf(t) == nil {
		return h.expiry(rowKey)
	}
	if oldKey, _ := h.unmoved(t, rowKey); oldKey != nil {
		return h.expiry(oldKey)
	}
	if _, found := h.get(rowKey); !found {
		return time.Time{}
	}
	return h.expiry(rowKey)
}

// dropped reports whether a key of the state is a row that the function of a TryMigrate drops. Like an expired row, it is
// invisible until the leader deletes it.
func (h *Handle) dropped(key, stored []byte) (dropped bool) {
	if !h.service.dropsRows {
		return false
	}
	name, _, _ := bytes.Cut(key, []byte{0})
	if t := h.service.tables[string(name)]; t != nil && t.dropsRows {
		_ = h.attempt(func() { dropped = t.current(h, key, stored) == nil }) // decoding the row reports the error
	}
	return dropped
}
