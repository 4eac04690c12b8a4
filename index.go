package quorate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"runtime/debug"

	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/index"
)

// Index finds the rows of a table by another key, of type I. Each write to the table updates it.
//
// The leader fills a new index from the existing rows. Until it is Ready, lookups and the checks of a
// unique index scan the table instead, with the same results. If the table is too large for that,
// such calls are retried and eventually fail with CodeUnavailable. ReplaceIndex avoids both.
type Index[I, K, V any] struct {
	info  *indexInfo
	table Table[K, V]
}

// indexInfo is the part of an index that does not depend on its types. Package index has the format of its entries.
type indexInfo struct {
	index.ID
	table    *tableInfo
	unique   bool
	key      codec.Key
	keyType  reflect.Type
	prefix   string // of its entries
	readyKey []byte
	// predecessor is the old index of a ReplaceIndex, or nil.
	predecessor *indexInfo
	// appendKey appends the key of a row in the index. It returns nil if the row has none.
	appendKey func(dst []byte, row decodedRow) []byte
}

// decodedRow is a *keyAndRow of any types.
type decodedRow any

type keyAndRow[K, V any] struct {
	key K
	row V
}

// NewIndex returns an index of the rows for which key returns true. Every service that has the
// table must list the index in Define. The function key must depend only on its arguments; if
// you change the function, change the name too.
func NewIndex[I, K, V any](table Table[K, V], name string, key func(K, V) (I, bool)) Index[I, K, V] {
	info, err := newIndexInfo(table, name, reflect.TypeFor[I]())
	if err != nil {
		panic(fmt.Sprintf("quorate: index %q: %v", name, err))
	}
	info.appendKey = func(dst []byte, row decodedRow) []byte {
		r := row.(*keyAndRow[K, V])
		if indexKey, ok := key(r.key, r.row); ok {
			return info.key.Append(dst, reflect.ValueOf(&indexKey).Elem())
		}
		return nil
	}
	t := table.impl
	t.indexes = append(t.indexes, info)
	t.decode = func(view *View, rowKey, stored []byte) decodedRow {
		return &keyAndRow[K, V]{t.readKey(view, rowKey), t.readRow(view, rowKey, stored)}
	}
	return Index[I, K, V]{info, table}
}

// NewUniqueIndex is like NewIndex, but a write fails with CodeConflict if another row has the same
// index key.
func NewUniqueIndex[I, K, V any](table Table[K, V], name string, key func(K, V) (I, bool)) Index[I, K, V] {
	x := NewIndex(table, name, key)
	x.info.unique = true
	return x
}

func newIndexInfo[K, V any](table Table[K, V], name string, keyType reflect.Type) (*indexInfo, error) {
	if table.impl == nil {
		return nil, errors.New(zeroTable)
	}
	if _, err := newTableInfo(name); err != nil { // the same rules
		return nil, err
	}
	key, err := codec.LeadingKeyOf(keyType)
	if err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	id := index.ID{Table: table.impl.name, Name: name}
	return &indexInfo{ID: id, table: &table.impl.tableInfo, key: key, keyType: keyType, prefix: id.Entries(), readyKey: id.ReadyKey()}, nil
}

// zeroIndex is the error for the zero Index.
const zeroIndex = "an index is the zero Index: create it with quorate.NewIndex"

func (x Index[I, K, V]) addTo(s *Service) error {
	if x.info == nil {
		return errors.New(zeroIndex)
	}
	return x.info.addTo(s)
}

func (x *indexInfo) addTo(s *Service) error {
	if other, ok := s.indexes[x.Name]; ok && other != x {
		return fmt.Errorf("two indexes are called %q: rename one, or use one variable for both", x.Name)
	}
	s.indexes[x.Name] = x
	return x.table.addTo(s)
}

// checkListed returns an error if a service does not list the index.
func (x *indexInfo) checkListed(s *Service) *Error {
	if s == nil || s.indexes[x.Name] == x {
		return nil
	}
	return Errorf(CodeInternal, "index %q of table %q is not part of service %q: list it in quorate.Define(%[3]q, …)", x.Name, x.Table, s.name)
}

// Get returns the first row with the given index key, along with the row's key in the table.
// It fails with CodeConflict if the index is unique and several rows already had that key
// when the index was added.
func (x Index[I, K, V]) Get(from Reader, key I) (rowKey K, row V, ok bool) {
	for k, v := range x.Range(from, Equal(key)) {
		if ok {
			from.view().failUse(Errorf(CodeConflict, "rows %.64q and %.64q of table %q have the same key in the unique index %q: change or delete one",
				fmt.Sprint(rowKey), fmt.Sprint(k), x.info.Table, x.info.Name))
			break
		}
		if rowKey, row, ok = k, v, true; !x.info.unique {
			break
		}
	}
	return rowKey, row, ok
}

// Range yields the rows within all bounds, ordered by index key and then by table key. The loop
// may write to the table; it does not visit rows that it has added or moved.
func (x Index[I, K, V]) Range(from Reader, bounds ...Bound[I]) iter.Seq2[K, V] {
	return guarded(from.view(), func() iter.Seq2[K, V] { return x.rows(from.view(), bounds, false) })
}

// Backward is like Range, but in descending order.
func (x Index[I, K, V]) Backward(from Reader, bounds ...Bound[I]) iter.Seq2[K, V] {
	return guarded(from.view(), func() iter.Seq2[K, V] { return x.rows(from.view(), bounds, true) })
}

// checkUsable ends the call unless its service lists the index.
func (x Index[I, K, V]) checkUsable(view *View) {
	if x.info == nil {
		view.fault(zeroIndex)
	}
	if err := x.info.checkListed(view.service); err != nil {
		view.fail(err)
	}
}

func (x Index[I, K, V]) rows(view *View, bounds []Bound[I], backward bool) iter.Seq2[K, V] {
	x.checkUsable(view)
	within := x.entryRange(view, bounds)
	return func(yield func(K, V) bool) {
		for row := range x.info.scan(view, within, backward) {
			if r := row.(*keyAndRow[K, V]); !yield(r.key, r.row) {
				return
			}
		}
	}
}

// entryRange returns the entries that are within all bounds. Those of one key begin with that key.
func (x Index[I, K, V]) entryRange(view *View, bounds []Bound[I]) keyRange {
	within := prefixRange(x.info.prefix)
	for _, b := range bounds {
		b.check(view, x.info.Name, len(x.info.key))
		fields := x.info.key
		if b.kind == boundFields {
			fields = fields[:b.fields]
		}
		key := fields.Append([]byte(x.info.prefix), reflect.ValueOf(&b.key).Elem())
		switch b.kind {
		case boundAfter:
			within.raiseStart(prefixEnd(key))
		case boundUpTo:
			within.lowerEnd(prefixEnd(key))
		case boundEqual:
			within.intersect(boundPrefix, key)
		case boundPrefix:
			within.intersect(boundPrefix, key[:len(key)-codec.StringEndBytes])
		default:
			within.intersect(b.kind, key)
		}
	}
	return within
}

// scan yields the rows of some entries, as far as the user may read them.
func (x *indexInfo) scan(view *View, within keyRange, backward bool) iter.Seq[decodedRow] {
	return func(yield func(decodedRow) bool) {
		view.checkTable(x.table)
		view.awaitWhole(x.table)
		if within.empty() {
			return
		}
		if !x.ready(view) {
			if !x.TableIsEmpty(view.state) { // an empty table needs no budget, as in a new cluster
				x.scanTable(view, within, backward)(yield)
			}
			return
		}
		scan := view.state.Scan
		if backward {
			scan = view.state.ScanBackward
		}
		for entry, value := range view.unexpired(scan(within.start, within.end)) {
			rowKey := x.rowKey(view, entry, value)
			if !x.mayRead(view, rowKey) {
				continue
			}
			if !yield(x.row(view, entry, rowKey)) {
				return
			}
		}
	}
}

func (x *indexInfo) mayRead(view *View, rowKey []byte) bool {
	return !view.restricts(x.table) || view.at.User.Readable.Contain(rowKey)
}

func (x *indexInfo) ready(view *View) bool {
	_, found := view.state.Get(x.readyKey)
	return found
}

func (x *indexInfo) failNotReady(view *View) {
	task, _ := x.Task(view.state)
	view.await(index.NotReady{Task: task})
}

// rowKey returns the key in the state of the row to which an entry belongs.
func (x *indexInfo) rowKey(view *View, entry, value []byte) []byte {
	size, n := binary.Uvarint(value)
	if n <= 0 || size > uint64(len(entry)-len(x.prefix)) {
		view.fault("entry %.64q of index %s is damaged", entry[len(x.prefix):], x.Name)
	}
	key := entry[len(entry)-int(size):]
	return append(append(view.alloc(len(x.table.prefix)+len(key)), x.table.prefix...), key...)
}

// rowWithEntry returns a row if it exists and has an entry, and otherwise nil.
func (x *indexInfo) rowWithEntry(view *View, entry, rowKey []byte) decodedRow {
	if stored, found := view.get(rowKey); found {
		row := x.table.decode(view, rowKey, stored)
		if own, _ := x.entry(rowKey, row); bytes.Equal(own, entry) {
			return row
		}
	}
	return nil
}

// row returns the row of an entry. It must be one that has this entry.
func (x *indexInfo) row(view *View, entry, rowKey []byte) decodedRow {
	if row := x.rowWithEntry(view, entry, rowKey); row != nil {
		return row
	}
	view.fault("index %s does not match row %.64q: its function has changed, or depends on more than the row; give the index a new name",
		x.Name, rowKey[len(x.table.prefix):])
	return nil
}

// entry returns the key of the entry of a row, nil if it has none or cannot have one.
func (x *indexInfo) entry(rowKey []byte, row decodedRow) (entry []byte, err *Error) {
	defer func() {
		if p := recover(); p != nil {
			message := fmt.Sprintf("the function of index %q panicked for %s", x.Name, x.table.rowName(rowKey))
			entry, err = nil, &Error{Code: CodePanicked, Message: message, cause: fmt.Errorf("%s: %v\n%s", message, p, debug.Stack())}
		}
	}()
	const keyBytesUsual = 32
	entry = x.appendKey(append(make([]byte, 0, len(x.prefix)+keyBytesUsual+len(rowKey)), x.prefix...), row)
	if entry == nil {
		return nil, nil
	}
	if entry = append(entry, rowKey[len(x.table.prefix):]...); len(entry) > KeyBytesMax {
		return nil, Errorf(CodeTooLarge, "the keys of %s in index %q and in its table have %d bytes together, over the limit of %d",
			x.table.rowName(rowKey), x.Name, len(entry)-len(x.prefix), KeyBytesMax-len(x.prefix))
	}
	return entry, nil
}
