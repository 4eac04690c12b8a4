package quorate

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/schema"
)

// ref returns the reference to the row under the key in a slot.
func (t *tableInfo) ref(tx *Tx, s *slot) []byte {
	defer tx.leave()
	if !tx.enter() {
		return nil
	}
	rowKey := t.open(&tx.View).takeKey(&tx.View, s, toWrite)
	if c := tx.chainOf(t); c != nil {
		rowKey = c.reference(tx, rowKey)
	}
	return bytes.Clone(rowKey)
}

// reference returns the key by which to refer to a row. While the older release can return, that is the key which it knows.
func (c *chain) reference(tx *Tx, rowKey []byte) []byte {
	var oldKey []byte
	if c.waits(&tx.View) {
		_, oldKey = c.locate(&tx.View, rowKey, tx.failedRehearsal())
	} else {
		_, oldKey, _ = c.fetch(tx, rowKey)
	}
	if oldKey == nil {
		return rowKey
	}
	return oldKey
}

// aliasesMax bounds the names that a reference follows. Only edited exports can have links that form a cycle.
const aliasesMax = 256

func (r RowRef) aliases(view *View) []RowRef {
	aliases := []RowRef{r.resolve(view)}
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
func (r RowRef) resolve(view *View) RowRef {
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
func (v *View) nextName(name []byte) []byte {
	if r := v.service.retired[string(name)]; r != nil && r.hasRenamed(v) {
		return []byte(r.to.name)
	}
	return schema.Successor(v.state, name)
}

// formerName is the reverse of nextName.
func (v *View) formerName(name []byte) []byte {
	for _, r := range v.service.retired {
		if r.to != nil && r.to.name == string(name) && r.hasRenamed(v) {
			return []byte(r.from.name)
		}
	}
	return schema.Predecessor(v.state, name)
}

// hasRenamed reports whether the route is a Rename that has begun. It has no link while release v0.3.0 leads.
func (r *route) hasRenamed(view *View) bool { return r.renames && r.stage(view) != schema.Live }

// needsLink reports whether a row gets a new key on the route, and a stored reference may mean that row.
func (r *route) needsLink(view *View, oldKey []byte) bool {
	return !r.keepsKeys() && slices.ContainsFunc(view.service.referrers, func(t *tableInfo) bool { return t.mayRefer(view, oldKey) })
}

var rowRefType = reflect.TypeFor[RowRef]()

// mayRefer reports whether a table that stores references may have one to a row. Only a table whose keys are the
// references can tell exactly.
func (t *tableInfo) mayRefer(view *View, rowKey []byte) bool {
	if t.keyType != rowRefType || hasRefs(t.rowType) {
		return schema.HasRows(view.state, t.name)
	}
	return slices.ContainsFunc(RowRef(rowKey).aliases(view), func(alias RowRef) bool {
		_, found := view.state.Get(append([]byte(t.prefix), alias...))
		return found
	})
}

// findReferrers notes the tables of a service that can store references.
func (s *Service) findReferrers() {
	note := func(t *tableInfo) {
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
	return seen[rowRefType]
}
