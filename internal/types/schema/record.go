// Package schema keeps the record of shapes in a state, and the work that migrations have left.
//
// It keeps one rule: the record describes every row that the state may hold. A leader records the shapes
// of its release with its first write ([Reconcile]), and a table gets a new version, or is retired, only by
// [Begin]. A release that conflicts with the record must not use the state.
//
// Package shape compares shapes, and package core converts rows.
//
// Most of its tests need whole nodes, and are in node/shapes*_test.go and node/leaderjob_*_test.go:
//
//	go test ./node -run 'Test(Open|Rename|Drop|RowRef|Migration|Rehearsal)_'
package schema

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/shape"
)

// The record keeps the last fields, former names and narrowest integers of all releases that have led, so that a rollback is not
// mistaken for a change of type. A change to the arguments of an operation stops no node, since no stored data is misread.
//
// A release cannot both omit a table that has rows and add a table, because skipping a release with a Move looks exactly the
// same. The name of a retired table is never reused: a release that still declares the Drop would delete the new table.

// The record is in the key space of the tables, like indexes. With numbers as uvarints:
//
//	00 "sh/t" table      ->  stage u8, version, shape.Table as JSON
//	00 "sh/i" index      ->  shape.Index as JSON
//	00 "sh/o" operation  ->  shape.Operation as JSON, without its result
//	00 "sh/u" table      ->  01                                       the leader omits the table
//	00 "sh/f"            ->  Failure as JSON                          the rehearsal has failed
//	00 "sp/" table       ->  rows done, next key                      the progress of a migration
//
// Stage and version repeat the JSON, so that a write to a table that has a migration need not parse it.
// A state of any level can have these keys.
const (
	// Prefix begins the keys of the record. Progress is not part of it.
	Prefix          = "\x00sh/"
	tablePrefix     = Prefix + "t"
	indexPrefix     = Prefix + "i"
	operationPrefix = Prefix + "o"
	omittedPrefix   = Prefix + "u"
	failureKey      = Prefix + "f"
	progressPrefix  = "\x00sp/"
)

// Stage is how far a table is retired.
type Stage uint8

// The stages of a table.
const (
	Unrecorded Stage = iota
	Live
	Retiring
	Gone
)

// TableKey returns the key of the record of a table.
func TableKey(name string) []byte { return []byte(tablePrefix + name) }

// StageOf returns the stage and the version in the record under a TableKey.
func StageOf(state index.Reader, key []byte) (stage Stage, version int) {
	stored, _ := state.Get(key)
	stage, version, _ = splitTable(stored)
	return stage, version
}

func splitTable(stored []byte) (stage Stage, version int, rest []byte) {
	if len(stored) == 0 {
		return Unrecorded, 0, nil
	}
	number, size := binary.Uvarint(stored[1:])
	return Stage(stored[0]), int(number), stored[1+max(size, 0):]
}

func encodeTable(t shape.Table) []byte {
	stage := Live
	if t.Gone {
		stage = Gone
	} else if t.Retired {
		stage = Retiring
	}
	return append(binary.AppendUvarint([]byte{byte(stage)}, uint64(t.Version)), encode(t.Recorded())...)
}

func encodeIndex(x shape.Index) []byte {
	x.Key = x.Key.Recorded()
	return encode(x)
}

func encode(part any) []byte {
	text, _ := json.Marshal(part) // shapes have only strings, numbers and lists
	return text
}

// Load returns the record in a state.
func Load(state index.Reader) (*shape.Schema, error) {
	s := newSchema()
	for key, stored := range state.Scan([]byte(Prefix), prefixEnd(Prefix)) {
		var err error
		if name, ok := bytes.CutPrefix(key, []byte(tablePrefix)); ok {
			_, _, text := splitTable(stored)
			err = decodeInto(s.Tables, name, text)
		} else if name, ok := bytes.CutPrefix(key, []byte(indexPrefix)); ok {
			err = decodeInto(s.Indexes, name, stored)
		} else if name, ok := bytes.CutPrefix(key, []byte(operationPrefix)); ok {
			err = decodeInto(s.Operations, name, stored)
		}
		if err != nil {
			return newSchema(), fmt.Errorf("the recorded shape %.70q is damaged: %w", key, err)
		}
	}
	if !s.Valid() {
		return newSchema(), errors.New("the recorded shapes are incomplete")
	}
	return s, nil
}

func newSchema() *shape.Schema {
	return &shape.Schema{Tables: make(map[string]shape.Table), Indexes: make(map[string]shape.Index), Operations: make(map[string]shape.Operation)}
}

func decodeInto[T any](parts map[string]T, name, text []byte) error {
	var part T
	err := json.Unmarshal(text, &part)
	parts[string(name)] = part
	return err
}

// recordBytesMax bounds one value of the record, well below the limit for a row. It holds over 10,000 fields.
// A larger shape is not recorded.
const recordBytesMax = 1 << 20

// Reconcile makes the record of a state describe what a release stores too, and reports whether that has changed
// it. The release must not conflict with recorded, which is the record so far.
func Reconcile(state index.State, recorded, release *shape.Schema) (changed bool) {
	next := follow(state, recorded, release)
	for name, t := range sorted(next.Tables) {
		changed = store(state, tablePrefix+name, encodeTable(t)) || changed
		changed = annotate(state, release, name, t) || changed
	}
	for name, x := range sorted(next.Indexes) {
		changed = store(state, indexPrefix+name, encodeIndex(x)) || changed
	}
	for name, op := range sorted(next.Operations) {
		changed = store(state, operationPrefix+name, encode(op)) || changed
	}
	for name := range sorted(recorded.Indexes) {
		if _, kept := next.Indexes[name]; !kept {
			changed = remove(state, indexPrefix+name) || changed
		}
	}
	return changed
}

// annotate records whether a release has renamed or omitted a table. That has keys of its own, outside the record of
// the table.
func annotate(state index.State, release *shape.Schema, name string, stored shape.Table) (changed bool) {
	own, declared := release.Tables[name]
	if !declared {
		return !release.Partial && !stored.Retired && store(state, omittedPrefix+name, []byte{1})
	}
	if own.Renamed && stored.Retired && Successor(state, []byte(name)) == nil {
		changed = Link(state, []byte(name), []byte(own.MovedTo))
	}
	return remove(state, omittedPrefix+name) || changed
}

// store sets a key unless it has the value or the value is too large, and reports whether it did.
func store(state index.State, key string, value []byte) bool {
	if stored, _ := state.Get([]byte(key)); bytes.Equal(stored, value) || len(value) > recordBytesMax {
		return false
	}
	state.Set([]byte(key), value)
	return true
}

// remove deletes a key, and reports whether it existed.
func remove(state index.State, key string) bool {
	_, found := state.Get([]byte(key))
	if found {
		state.Delete([]byte(key))
	}
	return found
}

// Touch writes the record of a table again, so that the leader looks for new work on its indexes.
func Touch(state index.State, table string) {
	if stored, found := state.Get(TableKey(table)); found {
		state.Set(TableKey(table), stored)
	}
}

// Pending returns the tables whose record Reconcile would change.
func Pending(state index.Reader, recorded, release *shape.Schema) (tables []string) {
	for name, t := range follow(state, recorded, release).Tables {
		value := encodeTable(t)
		if stored, _ := state.Get(TableKey(name)); !bytes.Equal(stored, value) && len(value) <= recordBytesMax {
			tables = append(tables, name)
		} else if _, declared := release.Tables[name]; !release.Partial && !t.Retired && declared == isOmitted(state, name) {
			tables = append(tables, name)
		}
	}
	return tables
}

// Overdue reports whether one of the tables that Pending has returned has rows. Otherwise the record can
// wait for the first write.
func Overdue(state index.Reader, pending []string) bool {
	for _, name := range pending {
		if HasRows(state, name) {
			return true
		}
	}
	return false
}

// follow returns the record after a release has led.
func follow(state index.Reader, recorded, release *shape.Schema) *shape.Schema {
	next := newSchema()
	maps.Copy(next.Tables, recorded.Tables)
	for name, own := range release.Tables {
		if own.MovedTo == "" {
			followChain(state, next, release, release.Chain(name))
		}
	}
	maps.Copy(next.Indexes, release.Indexes)
	for name, x := range recorded.Indexes {
		if Holds(recorded, release, x.Table) {
			next.Indexes[name] = x
		} else if own := release.Indexes[name]; own.Table == x.Table {
			// The former names of its fields let an earlier release return.
			next.Indexes[name] = shape.Index{Table: x.Table, Key: shape.Merge(x.Key, own.Key), Kind: own.Kind}
		}
	}
	maps.Copy(next.Operations, recorded.Operations)
	for name, own := range release.Operations {
		// An operation keeps its first shape, which is that of callers that tell none.
		if old, known := recorded.Operations[name]; !known {
			next.Operations[name] = shape.Operation{Arguments: own.Arguments}
		} else if shape.CompareArguments(old.Arguments, own.Arguments) == nil {
			next.Operations[name] = shape.Operation{Arguments: shape.Merge(old.Arguments, own.Arguments)}
		}
	}
	return next
}

// followChain updates the records of a chain, whose names go from the newest to the oldest. It leaves the tables
// that the rows have yet to reach to Begin.
func followChain(state index.Reader, next, release *shape.Schema, names []string) {
	inUse, fresh := false, true
	for _, name := range names {
		stored, known := next.Tables[name]
		if !known && !HasRows(state, name) {
			continue
		}
		next.Tables[name] = mergeTable(stored, release.Tables[name])
		inUse, fresh = inUse || !stored.Gone, false
	}
	if !inUse {
		start := names[0]
		if fresh && len(names) > 1 { // other nodes of a new cluster may run the release before the last move
			start = names[1]
		}
		next.Tables[start] = mergeTable(next.Tables[start], release.Tables[start])
	}
	if _, arrived := next.Tables[names[0]]; !arrived || slices.ContainsFunc(names[1:], func(name string) bool { return isLive(next, name) }) {
		return
	}
	for _, name := range names[1:] {
		if _, known := next.Tables[name]; !known { // the cluster is younger than the move
			next.Tables[name] = shape.Table{Retired: true, MovedTo: release.Tables[name].MovedTo, Gone: true}
		}
	}
}

func isLive(recorded *shape.Schema, table string) bool {
	stored, known := recorded.Tables[table]
	return known && !stored.Retired
}

// mergeTable returns the record of a table, at the same version, after a release has led. Rows that were stored
// before any record have the oldest shape that the release knows.
func mergeTable(stored, own shape.Table) shape.Table {
	stored.Library = own.Library
	switch {
	case own.Row == nil || stored.Gone:
		return stored
	case stored.Row == nil:
		stored.Version, stored.Key, stored.Row = own.Oldest(), own.Key, own.Rows()[0]
		return stored
	}
	rows, ownRows := stored.Rows(), own.Rows()[stored.Oldest()-own.Oldest():]
	for i := range rows {
		rows[i] = shape.Merge(rows[i], ownRows[i])
	}
	stored.Key, stored.Older, stored.Row = shape.Merge(stored.Key, own.Key), rows[:len(rows)-1], rows[len(rows)-1]
	return stored
}

// HasUncheckedDates is shape.Table.HasUncheckedDates for a table of a release, as the state has recorded it.
func HasUncheckedDates(state index.Reader, name string, own shape.Table) bool {
	record, _ := state.Get(TableKey(name))
	_, _, text := splitTable(record)
	var stored shape.Table
	if json.Unmarshal(text, &stored) != nil || stored.Row == nil || stored.Version != own.Version {
		return false
	}
	return stored.HasUncheckedDates(own)
}

// Holds reports whether a release retires a table, and that has not begun. A leader of that release writes none of
// its rows, so its indexes stay valid for the older release.
func Holds(recorded, release *shape.Schema, table string) bool {
	return release.Tables[table].Retired && !recorded.Tables[table].Retired
}

// StoredTables yields the names of the tables that have rows.
func StoredTables(state index.Reader) iter.Seq[string] {
	return func(yield func(string) bool) {
		for from := []byte{1}; ; {
			key, found := first(state, from, nil)
			name, _, ok := bytes.Cut(key, []byte{0})
			if !found || !ok || !yield(string(name)) {
				return
			}
			from = prefixEnd(string(name) + "\x00")
		}
	}
}

// HasRows reports whether a table has rows, which may have expired.
func HasRows(state index.Reader, table string) bool {
	return !index.ID{Table: table}.TableIsEmpty(state)
}

func first(state index.Reader, start, end []byte) (key []byte, found bool) {
	for key := range state.Scan(start, end) {
		return key, true
	}
	return nil, false
}

// prefixEnd returns the first key after those with one of the prefixes in this package.
func prefixEnd(prefix string) []byte {
	key := []byte(prefix)
	key[len(key)-1]++
	return key
}

// sorted yields the parts of a schema by name, so that entries do not depend on the order of a map.
func sorted[T any](parts map[string]T) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		for _, name := range slices.Sorted(maps.Keys(parts)) {
			if !yield(name, parts[name]) {
				return
			}
		}
	}
}
