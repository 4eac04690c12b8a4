package quorate

import (
	"bytes"
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/index"
)

// rehearse implements the hook Rehearse.
func rehearse(view *View, key, value []byte, to engine.Rehearsal) error {
	if view.expired(key) {
		return nil
	}
	return view.attempt(func() {
		if key[0] == 0 {
			view.service.indexOfEntry(key).rehearse(view, key, value, to)
		} else {
			rehearseRow(view, key, value, to)
		}
	})
}

// rehearseRow does what migrateRow does, except for the writes.
func rehearseRow(view *View, rowKey, stored []byte, to engine.Rehearsal) {
	to.Enter(rowKey)
	name, _, _ := bytes.Cut(rowKey, []byte{0})
	l, r := view.service.chains[string(name)], view.service.retired[string(name)]
	var entries [][]byte
	if r == nil {
		stored, entries = l.table.verified(view, rowKey, stored)
	} else {
		rowKey, stored = r.verified(view, rowKey, stored)
		entries = l.table.entriesOf(view, rowKey, stored)
	}
	if stored != nil && len(l.routes) > 0 {
		to.Claim(rowKey, r.reversible())
	}
	for i, x := range l.table.indexes {
		if r == nil && entries[i] != nil && x.HasFilled(view.state, rowKey) { // perhaps with another function
			x.mustHave(view, entries[i], rowKey)
		}
		switch entry := entries[i]; {
		case entry == nil && r == nil:
			to.Include(x.prefix) // the row may have had an entry
		case entry != nil && x.unique && l.converts:
			to.Claim(entry[:len(entry)-len(rowKey)+len(l.table.prefix)], r == nil && x.ready(view))
		}
	}
}

// rehearse fails if the migration of a row would leave its entry behind.
func (x *indexInfo) rehearse(view *View, entry, value []byte, to engine.Rehearsal) {
	rowKey := x.rowKey(view, entry, value)
	to.Enter(rowKey)
	stored, found := view.state.Get(rowKey)
	if !found || !x.ready(view) && !x.HasFilled(view.state, rowKey) {
		return
	}
	if stored = x.table.current(view, rowKey, stored); stored != nil {
		if own, _ := x.storedEntry(view, rowKey, stored); own != nil {
			return
		}
	}
	view.fail(Errorf(CodeFailed, "the migration removes %s from the index %q: give the index a new name", x.table.rowName(rowKey), x.Name))
}

// indexOfEntry returns the index of the service to which an entry belongs.
func (s *Service) indexOfEntry(entry []byte) *indexInfo {
	_, rest, _ := bytes.Cut(entry[len(index.Prefix):], []byte{0})
	name, _, _ := bytes.Cut(rest, []byte{0})
	return s.indexes[string(name)]
}

// describeKey implements the hook DescribeKey.
func describeKey(s *Service, key []byte) string {
	if key[0] == 0 {
		x := s.indexOfEntry(key)
		return fmt.Sprintf("key %s of the unique index %q", showKey(x.key, x.keyType, key[len(x.prefix):]), x.Name)
	}
	name, _, _ := bytes.Cut(key, []byte{0})
	table, _ := s.storedTable(string(name))
	return table.rowName(key)
}

// rehearsalName is the name of the steps of a rehearsal in the log. No operation can have it.
const rehearsalName = "Rehearsal"

// rehearsalStep implements the hook RehearsalStep.
func rehearsalStep(s *Service, fn func(*View)) Call {
	read := func(view *View, _ [][]byte) (Value, error) {
		fn(view)
		return Value{}, nil
	}
	return Call{Name: rehearsalName, op: &Operation{name: rehearsalName, service: s, read: read, info: engine.OperationInfo{Container: true, UserCode: engine.InBody}}}
}

func showKey(key codec.Key, keyType reflect.Type, stored []byte) string {
	value := reflect.New(keyType).Elem()
	if _, ok := key.Read(value, stored); !ok {
		return fmt.Sprintf("%.200q", stored)
	}
	if value.Kind() == reflect.String || value.Kind() == reflect.Slice {
		return fmt.Sprintf("%.200q", value.Interface())
	}
	return fmt.Sprintf("%.200s", fmt.Sprintf("%+v", value.Interface()))
}
