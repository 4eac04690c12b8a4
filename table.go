package quorate

import (
	"errors"
	"fmt"
	"iter"
	"reflect"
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
type Table[K, V any] struct{ impl *table[K, V] }

// table is the implementation of a Table.
type table[K, V any] struct {
	tableInfo
	key     codec.Key
	scratch sync.Pool // of *tableRoom[K, V]
}

// tableInfo is the part of a table that does not depend on its types.
type tableInfo struct {
	name   string
	prefix string // of all its keys in the state
	json   jsonTable
	// hooks is nil if only the name of the table is known.
	hooks engineTable
	// keyType and rowType are nil if only the name of the table is known.
	keyType, rowType reflect.Type
	row              codec.Row
	recordKey        []byte // of its recorded shape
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
	// indexes is all that NewIndex has made of the table. If there is one, decode decodes a row for them.
	indexes []*indexInfo
	decode  func(view *View, rowKey, stored []byte) decodedRow
}

// All tables share one ordered space of keys. Each key begins with the name of its table and a zero
// byte. No name contains a zero byte, so tables cannot overlap.
//
//	name  00  key       6e 65 78 74 00 76 69 73 61    row "visa" of "next"

// tableNameMax bounds the name of a table, which is part of each of its keys.
const tableNameMax = 64

const _ = uint(KeyBytesMax/2 - tableNameMax - 1) // at least half of a key remains for the user

func newTableInfo(name string) (tableInfo, error) {
	if name == "" || len(name) > tableNameMax {
		return tableInfo{}, fmt.Errorf("a name must have 1 to %d bytes", tableNameMax)
	}
	for i := range len(name) {
		if name[i] == 0 {
			return tableInfo{}, errors.New("a name cannot contain a zero byte")
		}
	}
	return tableInfo{name: name, prefix: name + "\x00", recordKey: schema.TableKey(name), version: 1}, nil
}

func (t *tableInfo) addTo(s *Service) error {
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

// rowScratch is reusable memory for one key and one row, so that no operation allocates them.
type rowScratch[K, V any] struct {
	key                K
	row                V
	keyValue, rowValue reflect.Value // key and row
	buf                []byte
	reader             codec.Reader
}

// scratchBytesMax bounds the buffer that a rowScratch keeps. Most rows fit.
const scratchBytesMax = 16 << 10

// NewTable returns the table with the given name of 1 to 64 bytes. List it in Define. NewTable
// panics if a type is not supported; the message says what to write instead.
func NewTable[K, V any](name string) Table[K, V] {
	t := new(table[K, V])
	if err := t.plan(name); err != nil {
		panic(fmt.Sprintf("quorate: table %q: %v", name, err))
	}
	t.scratch.New = func() any {
		r := new(rowScratch[K, V])
		r.keyValue, r.rowValue = reflect.ValueOf(&r.key).Elem(), reflect.ValueOf(&r.row).Elem()
		return r
	}
	addToCatalog(&t.tableInfo)
	return Table[K, V]{t}
}

func (t *table[K, V]) plan(name string) (err error) {
	if t.tableInfo, err = newTableInfo(name); err != nil {
		return err
	}
	t.hooks = tableHooks[K, V]{table: Table[K, V]{t}}
	t.json, t.keyType, t.rowType = t, reflect.TypeFor[K](), reflect.TypeFor[V]()
	if t.key, err = codec.KeyOf(t.keyType); err != nil {
		return fmt.Errorf("key: %w", err)
	}
	if t.row, err = codec.RowOf(t.rowType); err != nil {
		return fmt.Errorf("row: %w", err)
	}
	return nil
}

// zeroTable is the error for the zero Table.
const zeroTable = "a table is the zero Table: create it with quorate.NewTable"

func (t Table[K, V]) addTo(s *Service) error {
	if t.impl == nil {
		return errors.New(zeroTable)
	}
	return t.impl.addTo(s)
}

func (t Table[K, V]) info() *tableInfo {
	if t.impl == nil {
		return nil
	}
	return &t.impl.tableInfo
}

// Get returns the row under key, and whether it exists.
func (t Table[K, V]) Get(from Reader, key K) (row V, ok bool) {
	view := from.view()
	defer view.leave()
	if !view.enter() {
		return row, false
	}
	rowKey := t.open(view).stateKey(view, key, toRead)
	stored, ok := view.get(rowKey)
	if !ok && view.migrates {
		_, stored = view.unmoved(&t.impl.tableInfo, rowKey)
		ok = stored != nil
	}
	if !ok {
		return row, false
	}
	return t.impl.readRow(view, rowKey, stored), true
}

// Put stores a row that never expires.
func (t Table[K, V]) Put(tx *Tx, key K, row V) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := t.open(&tx.View).stateKey(&tx.View, key, toWrite)
	old := tx.beforeWrite(&t.impl.tableInfo, rowKey)
	tx.set(rowKey, t.impl.writeRow(&tx.View, rowKey, row))
	tx.afterWrite(old)
}

// PutWithExpiry stores a row that is deleted when View.Now reaches expiry. With the zero time it
// never expires.
func (t Table[K, V]) PutWithExpiry(tx *Tx, key K, row V, expiry time.Time) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := t.open(&tx.View).stateKey(&tx.View, key, toWrite)
	old := tx.beforeWrite(&t.impl.tableInfo, rowKey)
	tx.setWithExpiry(rowKey, t.impl.writeRow(&tx.View, rowKey, row), expiry)
	tx.afterWrite(old)
}

// Overwrite is like Put, for a row that is unrelated to the existing row, for example when a lock
// or a seat gets a new owner. It discards the fields that only a newer release knows.
func (t Table[K, V]) Overwrite(tx *Tx, key K, row V) {
	t.OverwriteWithExpiry(tx, key, row, time.Time{})
}

// OverwriteWithExpiry is like Overwrite, but sets an expiry as PutWithExpiry does.
func (t Table[K, V]) OverwriteWithExpiry(tx *Tx, key K, row V, expiry time.Time) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := t.open(&tx.View).stateKey(&tx.View, key, toWrite)
	old := tx.beforeWrite(&t.impl.tableInfo, rowKey)
	tx.setWithExpiry(rowKey, t.impl.writeRow(&tx.View, nil, row), expiry)
	tx.afterWrite(old)
}

// Replace stores a row and keeps the expiry of the existing row.
func (t Table[K, V]) Replace(tx *Tx, key K, row V) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := t.open(&tx.View).stateKey(&tx.View, key, toWrite)
	old := tx.beforeWrite(&t.impl.tableInfo, rowKey)
	tx.replace(rowKey, t.impl.writeRow(&tx.View, rowKey, row))
	tx.afterWrite(old)
}

// Expiry returns when a row expires. It is the zero time if the row never expires or does not
// exist.
func (t Table[K, V]) Expiry(from Reader, key K) time.Time {
	view := from.view()
	defer view.leave()
	if !view.enter() {
		return time.Time{}
	}
	return view.rowExpiry(&t.open(view).tableInfo, t.impl.stateKey(view, key, toRead))
}

// Delete deletes a row if it exists.
func (t Table[K, V]) Delete(tx *Tx, key K) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	if !tx.isRetired(t.info()) || tx.mayHaveMoved(t.info(), t.impl.stateKey(&tx.View, key, toWrite)) {
		t.open(&tx.View)
	}
	tx.deleteRow(t.info(), t.impl.stateKey(&tx.View, key, toWrite))
}

// Range yields the rows within all bounds, in ascending order of their keys. The loop may write to
// the table; it does not visit rows that it has added.
func (t Table[K, V]) Range(from Reader, bounds ...Bound[K]) iter.Seq2[K, V] {
	return scanTable(t, from.view(), bounds, false, (*table[K, V]).readRow)
}

// Backward is like Range, but in descending order.
func (t Table[K, V]) Backward(from Reader, bounds ...Bound[K]) iter.Seq2[K, V] {
	return scanTable(t, from.view(), bounds, true, (*table[K, V]).readRow)
}

// Keys yields the keys of Range without decoding the rows.
func (t Table[K, V]) Keys(from Reader, bounds ...Bound[K]) iter.Seq[K] {
	keys := scanTable(t, from.view(), bounds, false, func(*table[K, V], *View, []byte, []byte) (none struct{}) { return none })
	return func(yield func(K) bool) {
		keys(func(key K, _ struct{}) bool { return yield(key) })
	}
}

// scanTable yields the keys within all bounds, and what read makes of their rows.
func scanTable[K, V, R any](t Table[K, V], view *View, bounds []Bound[K], backward bool, read func(t *table[K, V], view *View, rowKey, stored []byte) R) iter.Seq2[K, R] {
	return guarded(view, func() iter.Seq2[K, R] {
		within := t.open(view).keyRange(view, bounds)
		if within.empty() {
			return noRows[K, R]
		}
		scan := view.scan(&t.impl.tableInfo, within, backward)
		return func(yield func(K, R) bool) {
			scan(func(rowKey, stored []byte) bool {
				return view.hidden(rowKey, stored) || yield(t.impl.readKey(view, rowKey), read(t.impl, view, rowKey, stored))
			})
		}
	})
}

// open returns the table, which the service of view must list if it lists any.
func (t Table[K, V]) open(view *View) *table[K, V] {
	if t.impl == nil {
		view.fault(zeroTable)
	}
	if info := &t.impl.tableInfo; view.lastTable != info {
		view.checkListed(info)
	}
	return t.impl
}

// checkListed fails if the service lists tables, but not this one.
func (v *View) checkListed(t *tableInfo) {
	if v.service != nil && v.service.listsTables() {
		switch listed := v.service.tables[t.name]; listed {
		case t:
		case nil:
			v.fail(Errorf(CodeInternal, "table %q is not part of service %q: list it in quorate.Define(%[2]q, …)", t.name, v.service.name))
		default:
			v.fail(Errorf(CodeInternal, "table %q was made twice with quorate.NewTable, and service %q lists the other one: use one variable", t.name, v.service.name))
		}
	}
	if t.version > 1 && v.service != nil && !v.service.listsTables() {
		v.fail(Errorf(CodeInternal, "table %q has a version, so service %q must list its tables in quorate.Define", t.name, v.service.name))
	}
	if v.legacyReplay != nil {
		v.noteReplayed(t)
	}
	v.lastTable = t
}

// stateKey returns the key of a row in the state, and checks the rights for it.
func (t *table[K, V]) stateKey(view *View, key K, to access) []byte {
	r := t.scratch.Get().(*rowScratch[K, V])
	r.key = key
	r.buf = t.key.Append(append(r.buf, t.prefix...), r.keyValue)
	rowKey := append(view.alloc(len(r.buf)), r.buf...)
	r.key = *new(K)
	t.release(r)
	view.checkRow(&t.tableInfo, rowKey, to)
	return rowKey
}

// keyRange returns the keys of the state that are within all bounds.
func (t *table[K, V]) keyRange(view *View, bounds []Bound[K]) keyRange {
	within := prefixRange(t.prefix)
	for i := range bounds {
		b := &bounds[i]
		b.check(view, t.name, len(t.key))
		fields := t.key
		if b.kind == boundFields {
			fields = fields[:b.fields]
		}
		key := b.key
		within.intersect(b.kind, fields.Append([]byte(t.prefix), reflect.ValueOf(&key).Elem()))
	}
	return within
}

func (t *table[K, V]) readKey(view *View, rowKey []byte) (key K) {
	r := t.scratch.Get().(*rowScratch[K, V])
	rest, ok := t.key.Read(r.keyValue, rowKey[len(t.prefix):])
	key, r.key = r.key, *new(K)
	t.release(r)
	if !ok || len(rest) > 0 {
		view.fault("key %s of table %s is not a %s: it is damaged, or the table had a different key type",
			t.keyText(rowKey), t.name, reflect.TypeFor[K]())
	}
	return key
}

// writeRow returns an encoded row to store under rowKey. It keeps the fields of the existing row
// that only a newer release knows, unless rowKey is nil.
func (t *table[K, V]) writeRow(view *View, rowKey []byte, row V) []byte {
	r := t.scratch.Get().(*rowScratch[K, V])
	r.row = row
	var err error
	if r.buf, err = t.row.Append(codec.AppendVersion(r.buf, t.version), r.rowValue, t.unknownFields(view, rowKey, &r.reader)); err != nil {
		view.fail(Errorf(CodeInvalid, "a row of table %s cannot be stored: %w", t.name, err))
	}
	stored := append(view.alloc(len(r.buf)), r.buf...)
	r.row, r.reader = *new(V), codec.Reader{}
	t.release(r)
	return stored
}

// unknownFields returns the encoded fields of the row under rowKey that V does not have.
func (t *table[K, V]) unknownFields(view *View, rowKey []byte, r *codec.Reader) []byte {
	if !t.row.Grows() || rowKey == nil {
		return nil
	}
	stored, found := view.get(rowKey)
	if !found {
		return nil
	}
	if t.version > 1 {
		var version int
		if version, stored = codec.SplitVersion(stored); version < t.version {
			return nil
		}
	}
	unknown, err := t.row.Unknown(r, stored)
	t.mustRead(view, rowKey, err)
	return unknown
}

func (t *table[K, V]) readRow(view *View, rowKey, stored []byte) (row V) {
	if t.version > 1 {
		stored = t.currentRow(view, rowKey, stored)
	}
	r := t.scratch.Get().(*rowScratch[K, V])
	err := t.row.Read(&r.reader, stored, r.rowValue)
	row = r.row
	r.row, r.reader = *new(V), codec.Reader{}
	t.release(r)
	t.mustRead(view, rowKey, err)
	return row
}

// mustRead fails if the row under rowKey could not be read.
func (t *table[K, V]) mustRead(view *View, rowKey []byte, err error) {
	if err != nil {
		view.fault("row %s of table %s is not a %s: %w; a newer release wrote it, or it is damaged",
			t.keyText(rowKey), t.name, reflect.TypeFor[V](), err)
	}
}

// release returns scratch memory to the pool. Its user has cleared the fields that he has set:
// clearing all of it would take a tenth of the time of an operation.
func (t *table[K, V]) release(r *rowScratch[K, V]) {
	if r.buf = r.buf[:0]; cap(r.buf) <= scratchBytesMax {
		t.scratch.Put(r)
	}
}
