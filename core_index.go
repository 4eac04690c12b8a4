package quorate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/index"
)

// indexInfo is an Index without type parameters. Package index has the format of its entries.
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
	// keyOf sets the Key of a slot from keys to the key of a row in the index, and reports whether the row has one.
	keyOf func(row, key *slot) bool
	keys  sync.Pool // of *slot
}

// newIndex adds an index to a table, which may be nil. It panics if that is not possible.
func newIndex(table *tableInfo, name string, keyType reflect.Type, unique bool, keyOf func(row, key *slot) bool) *indexInfo {
	check := func(what string, err error) {
		if err != nil {
			panic(fmt.Sprintf("quorate: index %q: %s%v", name, what, err))
		}
	}
	if table == nil {
		check("", errors.New(zeroTable))
	}
	check("", checkName(name))
	key, err := codec.LeadingKeyOf(keyType)
	check("key: ", err)

	id := index.ID{Table: table.name, Name: name}
	x := &indexInfo{ID: id, table: table, unique: unique, key: key, keyType: keyType, prefix: id.Entries(), readyKey: id.ReadyKey(), keyOf: keyOf}
	x.keys.New = func() any { return newSlot(&x.keys, keyType, reflect.TypeFor[struct{}]()) }
	table.indexes = append(table.indexes, x)
	return x
}

// zeroIndex is the error for the zero Index.
const zeroIndex = "an index is the zero Index: create it with quorate.NewIndex"

func (x *indexInfo) addTo(s *Service) error {
	if x == nil {
		return errors.New(zeroIndex)
	}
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

// get returns a slot with the first row that has the index key behind a pointer, or nil.
func (x *indexInfo) get(view *View, key any) *slot {
	defer view.leave()
	if !view.enter() {
		return nil
	}
	var first *slot
	for row := range x.open(view).rows(view, x.entryRange(view, []bound{{kind: boundEqual, key: key}}), false) {
		if first != nil {
			view.fail(Errorf(CodeConflict, "rows %.64q and %.64q of table %q have the same key in the unique index %q: change or delete one",
				fmt.Sprint(first.key.Interface()), fmt.Sprint(row.key.Interface()), x.Table, x.Name))
		}
		first = row
		if !x.unique {
			break
		}
	}
	return first
}

// scanRows returns the rows whose index keys are within all bounds.
func (x *indexInfo) scanRows(view *View, bounds []bound, backward bool) scan {
	defer view.leave()
	if !view.enter() {
		return scan{}
	}
	return scan{view, x.open(view).rows(view, x.entryRange(view, bounds), backward)}
}

// open ends the call unless its service lists the index, which may be nil.
func (x *indexInfo) open(view *View) *indexInfo {
	if x == nil {
		view.fault(zeroIndex)
	}
	if err := x.checkListed(view.service); err != nil {
		view.fail(err)
	}
	return x
}

// entryRange returns the entries that are within all bounds. Those of one key begin with that key.
func (x *indexInfo) entryRange(view *View, bounds []bound) keyRange {
	within := prefixRange(x.prefix)
	for _, b := range bounds {
		key := b.encode(view, x.Name, x.prefix, x.key)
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

// rows yields the rows of some entries, as far as the user may read them.
func (x *indexInfo) rows(view *View, within keyRange, backward bool) iter.Seq[*slot] {
	return func(yield func(*slot) bool) {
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
func (x *indexInfo) rowWithEntry(view *View, entry, rowKey []byte) *slot {
	if stored, found := view.get(rowKey); found {
		row := x.table.decode(view, rowKey, stored)
		if own, _ := x.entry(rowKey, row); bytes.Equal(own, entry) {
			return row
		}
		row.release()
	}
	return nil
}

// row returns the row of an entry. It must be one that has this entry.
func (x *indexInfo) row(view *View, entry, rowKey []byte) *slot {
	if row := x.rowWithEntry(view, entry, rowKey); row != nil {
		return row
	}
	view.fault("index %s does not match row %.64q: its function has changed, or depends on more than the row; give the index a new name",
		x.Name, rowKey[len(x.table.prefix):])
	return nil
}

// entry returns the key of the entry of a row, nil if it has none or cannot have one.
func (x *indexInfo) entry(rowKey []byte, row *slot) (entry []byte, err *Error) {
	defer func() {
		if p := recover(); p != nil {
			message := fmt.Sprintf("the function of index %q panicked for %s", x.Name, x.table.rowName(rowKey))
			entry, err = nil, &Error{Code: CodePanicked, Message: message, cause: fmt.Errorf("%s: %v\n%s", message, p, debug.Stack())}
		}
	}()
	key := x.keys.Get().(*slot)
	if x.keyOf(row, key) {
		key.buf = x.key.Append(append(key.buf[:0], x.prefix...), key.key)
		entry = slices.Concat(key.buf, rowKey[len(x.table.prefix):])
	}
	key.release()
	if len(entry) > KeyBytesMax {
		return nil, Errorf(CodeTooLarge, "the keys of %s in index %q and in its table have %d bytes together, over the limit of %d",
			x.table.rowName(rowKey), x.Name, len(entry)-len(x.prefix), KeyBytesMax-len(x.prefix))
	}
	return entry, nil
}

// storedEntry is entry for a row that has yet to be decoded.
func (x *indexInfo) storedEntry(view *View, rowKey, stored []byte) ([]byte, *Error) {
	row := x.table.decode(view, rowKey, stored)
	defer row.release()
	return x.entry(rowKey, row)
}
