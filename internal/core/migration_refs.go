package core

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/schema"
)

// Ref returns the reference to the row under the key in a slot.
func (t *Table) Ref(tx *Handle, s *Slot) []byte {
	defer tx.leave()
	if !tx.enter() {
		return nil
	}
	rowKey := t.open(tx).takeKey(tx, s, toWrite)
	if c := tx.chainOf(t); c != nil {
		rowKey = c.reference(tx, rowKey)
	}
	return bytes.Clone(rowKey)
}

// reference returns the key by which to refer to a row. While the older release can return, that is the key which it knows.
func (c *chain) reference(tx *Handle, rowKey []byte) []byte {
	var oldKey []byte
	if c.waits(tx) {
		_, oldKey = c.locate(tx, rowKey, tx.failedRehearsal())
	} else {
		_, oldKey, _ = c.fetch(tx, rowKey)
	}
	if oldKey == nil {
		return rowKey
	}
	return oldKey
}

// DeleteRef deletes the row to which a reference leads, if it exists.
func (h *Handle) DeleteRef(ref []byte) {
	defer h.leave()
	if !h.enter() {
		return
	}
	name, key, _ := bytes.Cut(resolve(h, ref), []byte{0})
	table := h.service.table(string(name))
	listed := table // whose rights apply
	if retired := h.service.retired[string(name)]; retired != nil {
		table, listed = retired.from, retired.chain.table
	}
	if listed != nil {
		h.checkRow(listed, append([]byte(listed.prefix), key...), toWrite)
	}
	if table != nil {
		h.deleteRow(table, append([]byte(table.prefix), key...))
	}
}

// aliasesMax bounds the names that a reference follows. Only edited exports can have links that form a cycle.
const aliasesMax = 256

// Aliases is quorate.RowRef.Aliases.
func (h *Handle) Aliases(ref []byte) [][]byte {
	defer h.leave()
	if !h.enter() {
		return nil
	}
	return aliasesOf(h, ref)
}

func aliasesOf(view *Handle, ref []byte) [][]byte {
	aliases := [][]byte{resolve(view, ref)}
	for i := 0; i < len(aliases) && len(aliases) < aliasesMax; i++ {
		name, key, _ := bytes.Cut(aliases[i], []byte{0})
		if former := view.formerName(name); former != nil {
			aliases = append(aliases, slices.Concat(former, []byte{0}, key))
		}
		if former := schema.Predecessor(view.state, aliases[i]); former != nil {
			aliases = append(aliases, bytes.Clone(former))
		}
	}
	return aliases
}

// resolve returns the reference to where the row is now.
func resolve(view *Handle, r []byte) []byte {
	for range aliasesMax {
		name, key, _ := bytes.Cut(r, []byte{0})
		if view.service.tables[string(name)] != nil {
			break
		}
		if _, unmoved := view.state.Get(r); unmoved {
			break
		}
		if moved := schema.Successor(view.state, r); moved != nil {
			r = bytes.Clone(moved)
		} else if renamed := view.nextName(name); renamed != nil {
			r = slices.Concat(renamed, []byte{0}, key)
		} else {
			break
		}
	}
	return r
}

// nextName returns the name to which a table was renamed, or nil.
func (h *Handle) nextName(name []byte) []byte {
	if r := h.service.retired[string(name)]; r != nil && r.hasRenamed(h) {
		return []byte(r.to.name)
	}
	return schema.Successor(h.state, name)
}

// formerName is the reverse of nextName.
func (h *Handle) formerName(name []byte) []byte {
	for _, r := range h.service.retired {
		if r.to != nil && r.to.name == string(name) && r.hasRenamed(h) {
			return []byte(r.from.name)
		}
	}
	return schema.Predecessor(h.state, name)
}

// hasRenamed reports whether the route is a Rename that has begun. It needs no link, which a Rename of release v0.3.0 lacks.
func (r *route) hasRenamed(view *Handle) bool { return r.renames && r.stage(view) != schema.Live }

// needsLink reports whether a row gets a new key on the route, and a stored reference may mean that row.
func (r *route) needsLink(view *Handle, oldKey []byte) bool {
	return !r.keepsKeys() && slices.ContainsFunc(view.service.referrers, func(t *Table) bool { return t.mayRefer(view, oldKey) })
}

// mayRefer reports whether a table that stores references may have one to a row. Only a table whose keys are the
// references can tell exactly.
func (t *Table) mayRefer(view *Handle, rowKey []byte) bool {
	if t.keyType != Hooks.RowRef || hasRefs(t.rowType) {
		return schema.HasRows(view.state, t.name)
	}
	return slices.ContainsFunc(aliasesOf(view, rowKey), func(alias []byte) bool {
		_, found := view.state.Get(append([]byte(t.prefix), alias...))
		return found
	})
}

// findReferrers notes the tables of a service that can store references.
func (s *Service) findReferrers() {
	note := func(t *Table) {
		for ; t != nil && t.rowType != nil; t = t.previous {
			if hasRefs(t.keyType) || hasRefs(t.rowType) {
				s.referrers = append(s.referrers, t)
			}
		}
	}
	for _, t := range s.tables {
		note(t)
	}
	for _, r := range s.retired {
		note(r.from)
	}
}

// hasRefs reports whether a value of a type can contain a RowRef.
func hasRefs(t reflect.Type) bool {
	seen := make(map[reflect.Type]bool)
	for todo := []reflect.Type{t}; len(todo) > 0; todo = todo[1:] {
		t := todo[0]
		if t == Hooks.RowRef {
			return true
		}
		if seen[t] {
			continue
		}
		seen[t] = true
		switch t.Kind() {
		case reflect.Map:
			todo = append(todo, t.Key(), t.Elem())
		case reflect.Array, reflect.Pointer, reflect.Slice:
			todo = append(todo, t.Elem())
		case reflect.Struct:
			for f := range t.Fields() {
				todo = append(todo, f.Type)
			}
		}
	}
	return false
}
