package quorate

import (
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/schema"
)

// Table is a set of rows of type V, sorted by keys of type K.
//
// A new release of a service may rename fields, append fields to V, which are zero in existing rows,
// and widen an integer in V without changing whether it is signed. While nodes run both releases, the
// older release ignores the new fields, and Put keeps them. A node refuses to open with any other
// change, unless the release declares it: see Migrate, Move, Rename and Drop.
type Table[K, V any] struct {
	_    [0]*Change[K, V] // tables of other types cannot be converted to this one
	impl *tableInfo
}

// tableInfo is a Table without type parameters. Its keys and rows come and go in a slot.
type tableInfo struct {
	name   string
	prefix string // of all its keys in the state
	json   jsonTable
	// keyType and rowType are nil if only the name of the table is known.
	keyType, rowType reflect.Type
	key              codec.Key
	row              codec.Row
	slots            sync.Pool // of *slot
	recordKey        []byte    // of its recorded shape
	// version counts from 1. previous is the version before it, if the table comes from Migrate. upgrade then
	// returns what this version stores for a row of that one, or nil to drop the row.
	version  int
	previous *tableInfo
	upgrade  func(view *View, rowKey, stored []byte) []byte
	// dropsRows is true if this version or an earlier one comes from TryMigrate.
	dropsRows bool
	formerly  []string
	// counters is true for the table of NewCounters.
	counters bool
	// database is the number of the table in databases; 0 for database 0 and for ordinary tables. If it is not 0, a table of the
	// program with the same name replaces this table.
	database  int
	databases engine.Databases
	// indirectBytes is set if the rows need no rights. It returns the size of those that belong to some keys.
	indirectBytes func(*View, acl.Ranges) int64
	// indexes is all that NewIndex has made of the table.
	indexes []*indexInfo
}

// All tables share one ordered space of keys. Each key begins with the name of its table and a zero
// byte. No name contains a zero byte, so tables cannot overlap.
//
//	name  00  key       6e 65 78 74 00 76 69 73 61    row "visa" of "next"

// tableNameMax bounds the name of a table, which is part of each of its keys.
const tableNameMax = 64

const _ = uint(KeyBytesMax/2 - tableNameMax - 1) // at least half of a key remains for the user

// checkName returns why a table or an index cannot have a name, or nil.
func checkName(name string) error {
	switch {
	case name == "" || len(name) > tableNameMax:
		return fmt.Errorf("a name must have 1 to %d bytes", tableNameMax)
	case strings.Contains(name, "\x00"):
		return errors.New("a name cannot contain a zero byte")
	}
	return nil
}

// untypedTable returns a table whose rows keep their stored bytes, or nil if no table can have the name.
func untypedTable(name string) *tableInfo {
	if checkName(name) != nil {
		return nil
	}
	return &tableInfo{name: name, prefix: name + "\x00", recordKey: schema.TableKey(name), version: 1, json: storedTable{}}
}

// newTable returns a table, with the plans by which its types are encoded. It panics if a type is not supported.
func newTable(name string, keyType, rowType reflect.Type) *tableInfo {
	check := func(what string, err error) {
		if err != nil {
			panic(fmt.Sprintf("quorate: table %q: %s%v", name, what, err))
		}
	}
	check("", checkName(name))
	key, err := codec.KeyOf(keyType)
	check("key: ", err)
	row, err := codec.RowOf(rowType)
	check("row: ", err)

	t := untypedTable(name)
	t.keyType, t.rowType, t.key, t.row = keyType, rowType, key, row
	t.json = &typedTable{keyType, rowType, key, row}
	t.slots.New = func() any { return newSlot(&t.slots, keyType, rowType) }
	addToCatalog(t)
	return t
}

func (t *tableInfo) addTo(s *Service) error {
	if t == nil {
		return errors.New(zeroTable)
	}
	switch other := s.tables[t.name]; {
	case other == nil || other == t || other.database != 0:
	case t.database != 0:
		return nil
	default:
		return fmt.Errorf("two tables are called %q, and would share their rows: rename one, or use one variable for both", t.name)
	}
	s.tables[t.name] = t
	markListed(t)
	return nil
}

// NewTable returns the table with the given name of 1 to 64 bytes. List it in Define. NewTable
// panics if a type is not supported; the message says what to write instead.
func NewTable[K, V any](name string) Table[K, V] {
	return Table[K, V]{impl: newTable(name, reflect.TypeFor[K](), reflect.TypeFor[V]())}
}

// zeroTable is the error for the zero Table.
const zeroTable = "a table is the zero Table: create it with quorate.NewTable"

func (t Table[K, V]) addTo(s *Service) error { return t.impl.addTo(s) }

func (t Table[K, V]) info() *tableInfo { return t.impl }

// Get returns the row under key, and whether it exists.
func (t Table[K, V]) Get(from Reader, key K) (row V, ok bool) {
	return takeRow[V](t.impl.get(from.view(), withKey(t.impl, key)))
}

// Put stores a row that never expires.
func (t Table[K, V]) Put(tx *Tx, key K, row V) {
	t.impl.put(tx, withRow(t.impl, key, row), time.Time{})
}

// PutWithExpiry stores a row that is deleted when View.Now reaches expiry. With the zero time it
// never expires.
func (t Table[K, V]) PutWithExpiry(tx *Tx, key K, row V, expiry time.Time) {
	t.impl.put(tx, withRow(t.impl, key, row), expiry)
}

// Overwrite is like Put, for a row that is unrelated to the existing row, for example when a lock
// or a seat gets a new owner. It discards the fields that only a newer release knows.
func (t Table[K, V]) Overwrite(tx *Tx, key K, row V) {
	t.impl.overwrite(tx, withRow(t.impl, key, row), time.Time{})
}

// OverwriteWithExpiry is like Overwrite, but sets an expiry as PutWithExpiry does.
func (t Table[K, V]) OverwriteWithExpiry(tx *Tx, key K, row V, expiry time.Time) {
	t.impl.overwrite(tx, withRow(t.impl, key, row), expiry)
}

// Replace stores a row and keeps the expiry of the existing row.
func (t Table[K, V]) Replace(tx *Tx, key K, row V) {
	t.impl.replace(tx, withRow(t.impl, key, row))
}

// Expiry returns when a row expires. It is the zero time if the row never expires or does not
// exist.
func (t Table[K, V]) Expiry(from Reader, key K) time.Time {
	return t.impl.expiry(from.view(), withKey(t.impl, key))
}

// Delete deletes a row if it exists.
func (t Table[K, V]) Delete(tx *Tx, key K) {
	t.impl.delete(tx, withKey(t.impl, key))
}

// Range yields the rows within all bounds, in ascending order of their keys. The loop may write to
// the table; it does not visit rows that it has added.
func (t Table[K, V]) Range(from Reader, bounds ...Bound[K]) iter.Seq2[K, V] {
	return typedRows[K, V](t.impl.scanRows(from.view(), untypedBounds(bounds), false))
}

// Backward is like Range, but in descending order.
func (t Table[K, V]) Backward(from Reader, bounds ...Bound[K]) iter.Seq2[K, V] {
	return typedRows[K, V](t.impl.scanRows(from.view(), untypedBounds(bounds), true))
}

// Keys yields the keys of Range without decoding the rows.
func (t Table[K, V]) Keys(from Reader, bounds ...Bound[K]) iter.Seq[K] {
	return typedKeys[K](t.impl.scanKeys(from.view(), untypedBounds(bounds)))
}
