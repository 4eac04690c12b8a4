package core

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/index"
)

// Index is a quorate.Index or quorate.Totals without type parameters. Package index has the format of its entries.
type Index struct {
	index.ID
	table    *Table
	kind     indexKind
	unique   bool
	key      codec.Key
	keyType  reflect.Type
	prefix   string // of its entries
	readyKey []byte
	// severalGroups is true for the totals of NewMultiTotals. They are stored like any totals.
	severalGroups bool
	// predecessor is the old index of a ReplaceIndex, or nil.
	predecessor *Index
	// declaration counts the indexes with the same ID that this process has declared before.
	declaration uint64
	// keyOf runs the user's function for a row, puts the result into a slot from results, and reports whether the row is in the index.
	keyOf   func(row, into *Slot) bool
	results *sync.Pool // of *Slot
	// keyPairs has slots whose Key is a key in the table, and whose Row is a key in the index. For totals they are a group and its total.
	keyPairs *sync.Pool
}

// indexKind says what an index has of each row, and so what its function leaves in a slot.
type indexKind uint8

const (
	oneKey      indexKind = iota // the Key of the slot is the key
	severalKeys                  // its Row is a slice of keys
	totals                       // its Key is the group, and its Row the amount; but see NewMultiTotals
)

// NewIndex adds an index with one key for each row to a table, which may be nil. It panics if that is not possible.
func NewIndex(table *Table, name string, keyType reflect.Type, unique bool, keyOf func(row, into *Slot) bool) *Index {
	x := newIndex(oneKey, table, name, keyType, reflect.TypeFor[struct{}](), keyOf)
	x.unique, x.keyPairs = unique, newSlotPool(table.keyType, keyType)
	return x
}

// NewMultiIndex is NewIndex for an index with several keys for each row.
func NewMultiIndex(table *Table, name string, keyType reflect.Type, unique bool, keysOf func(row, into *Slot) bool) *Index {
	x := newIndex(severalKeys, table, name, keyType, reflect.SliceOf(keyType), keysOf)
	x.unique, x.keyPairs = unique, newSlotPool(table.keyType, keyType)
	return x
}

func newIndex(kind indexKind, table *Table, name string, keyType, resultType reflect.Type, keyOf func(row, into *Slot) bool) *Index {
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
	if kind == totals {
		id.Name = totalsName(table, name)
	}
	x := &Index{ID: id, table: table, kind: kind, key: key, keyType: keyType, prefix: id.Entries(), readyKey: id.ReadyKey(), keyOf: keyOf}
	x.results, x.declaration = newSlotPool(keyType, resultType), countDeclaration(id)
	table.indexes = append(table.indexes, x)
	return x
}

// declarations has an *atomic.Uint64 for each index.ID that was declared.
var declarations syncmap.Map

func countDeclaration(id index.ID) uint64 {
	count, _ := declarations.LoadOrStore(id, new(atomic.Uint64))
	return count.(*atomic.Uint64).Add(1) - 1
}

// DeclarationOf tells an index of the service from others with the same ID that one program declares, such as the releases in a test.
// Their functions may differ, although the executable is the same.
func (s *Service) DeclarationOf(id index.ID) uint64 { return s.indexes[id.Name].declaration }

// zeroIndex is the error for the zero Index.
const zeroIndex = "an index is the zero Index: create it with quorate.NewIndex, NewMultiIndex or NewTotals"

func (x *Index) addTo(s *Service) error {
	if x == nil {
		return errors.New(zeroIndex)
	}
	if x.keyOf == nil {
		return fmt.Errorf("index %q: a function is nil", x.Name)
	}
	if other, ok := s.indexes[x.Name]; ok && other != x {
		return fmt.Errorf("two indexes are called %q: rename one, or use one variable for both%s", x.Name,
			s.owners(other, x, func(in *Service) any { return in.indexes[x.Name] }))
	}
	s.indexes[x.Name] = x
	return x.table.addTo(s)
}

// checkListed returns an error if a service does not list the index.
func (x *Index) checkListed(s *Service) error {
	if s == nil || s.indexes[x.Name] == x {
		return nil
	}
	return Errorf(CodeInternal, "index %q of table %q is not part of service %q: list it in quorate.Define(%[3]q, …)", x.Name, x.Table, s.name)
}

// Get returns a slot with the first row that has the index key behind a pointer, or nil.
func (x *Index) Get(view *Handle, key any) *Slot {
	defer view.leave()
	if !view.enter() {
		return nil
	}
	var first *Slot
	l := view.internalLoop(func(row *Slot) bool {
		if first != nil {
			view.fail(x.duplicatesError(first.key.Interface(), row.key.Interface()))
		}
		first = x.table.Slot()
		first.key.Set(row.key)
		first.row.Set(row.row)
		return x.unique
	})
	x.open(view).visitRows(l, x.entryRange(view, []Bound{{Kind: BoundEqual, Key: key}}, false), false, nil)
	return first
}

// ScanRows returns the rows whose index keys are within all bounds.
func (x *Index) ScanRows(view *Handle, bounds []Bound, backward bool) Scan {
	defer view.leave()
	if !view.enter() {
		return Scan{}
	}
	within, pager := x.open(view).beginScan(view, bounds, backward)
	selected := x.selectedRange(view, bounds, backward)
	run := func(l *loop) { x.visitRows(l, within, backward, x.newRepeats(view, selected, within, backward)) }
	return x.guardCursor(Scan{view, pager, run}, bounds)
}

// beginScan returns the entries that are within all bounds, and after the cursor of a page. The pager is nil without a page.
func (x *Index) beginScan(view *Handle, bounds []Bound, backward bool) (keyRange, *Pager) {
	within := x.entryRange(view, bounds, backward)
	if c := view.chainOf(x.table); c != nil {
		c.shareCursors(view, bounds, func(table string) string { return index.ID{Table: table, Name: x.Name}.Entries() })
	}
	pager := beginPage(bounds, x.prefix, &within, backward)
	pager.checkFilter(bounds, func(filter []Bound) keyRange { return x.entryRange(view, filter, backward) })
	return within, pager
}

// open ends the call unless its service lists the index, which may be nil.
func (x *Index) open(view *Handle) *Index {
	if x == nil {
		view.fault(zeroIndex)
	}
	if err := x.checkListed(view.service); err != nil {
		view.fail(err)
	}
	return x
}

// entryRange returns the entries that are within all bounds. Those of one key begin with that key.
func (x *Index) entryRange(view *Handle, bounds []Bound, backward bool) keyRange {
	within := prefixRange(x.prefix)
	for _, b := range bounds {
		key := b.encode(view, x.Name, x.prefix, x.key)
		switch b.Kind {
		case BoundAfter:
			within.raiseStart(prefixEnd(key))
		case BoundUpTo:
			within.lowerEnd(prefixEnd(key))
		case BoundEqual:
			within.intersect(BoundPrefix, key)
		case BoundPrefix, BoundLast:
			within.intersect(BoundPrefix, key[:len(key)-codec.StringEndBytes])
		case BoundResume:
			within.resume(x.table.key.Append(key, reflect.ValueOf(b.Detail.(ResumedRow).Key).Elem()), backward)
		default:
			within.intersect(b.Kind.toward(backward), key)
		}
	}
	checkOrder(view, x.Name, x.prefix, x.key, bounds, within)
	checkPageable(view, bounds, x.Name, x.keyType)
	if x.kind != totals { // the cursor of a group has no key of the table
		checkPageable(view, bounds, x.Name, x.table.keyType)
	}
	return within
}

// visitRows passes the rows of some entries to a loop, as far as the user may read them. If r is nil, it passes a row for each entry.
func (x *Index) visitRows(l *loop, within keyRange, backward bool, r *repeats) {
	view := l.view
	view.checkTable(x.table)
	if within.empty() {
		return
	}
	switch c := view.unfinishedChain(x.table); {
	case c != nil: // even a ready index has only the rows that have arrived
		l.visitSlots(c.scanIndex(view, x, within, backward, r))
	case x.usable(view):
		x.visitStoredRows(l, batchScanOf(within, backward, l.page.Pager), r)
	case !x.TableIsEmpty(view.state): // an empty table needs no budget, as in a new cluster
		l.visitSlots(x.scanTable(view, within, backward, r))
	}
}

// rowBatches holds *[]KeyValue of length 0, whose spare elements are zero.
var rowBatches = sync.Pool{New: func() any { return new([]KeyValue) }}

// visitStoredRows is visitRows for an index that is usable. It fetches the rows of each batch of entries together.
func (x *Index) visitStoredRows(l *loop, scan BatchScan, r *repeats) {
	memory := rowBatches.Get().(*[]KeyValue)
	defer rowBatches.Put(memory)
	l.view.scanBatches(scan)(func(entries []KeyValue) bool {
		entries = x.readableEntries(l.view, entries)
		if r != nil {
			entries = slices.DeleteFunc(entries, func(entry KeyValue) bool { return r.hasMet(x.rowKey(l.view, entry.Key, entry.Value)) })
		}
		*memory = slices.Grow(*memory, len(entries))
		rows := (*memory)[:len(entries)]
		defer clear(rows)
		for i, entry := range entries {
			rows[i].Key = x.rowKey(l.view, entry.Key, entry.Value)
		}
		l.view.fetchAhead(rows)
		return l.visitBatch(len(rows), x.table.slots, func(i int, into *Slot) bool { return x.readRow(l, entries[i].Key, rows[i], into, r) })
	})
}

// readableEntries removes from a batch the entries that have expired, and those of rows that the user may not read.
func (x *Index) readableEntries(view *Handle, entries []KeyValue) []KeyValue {
	entries = view.withoutHidden(entries)
	if !view.restricts(x.table) {
		return entries
	}
	return slices.DeleteFunc(entries, func(entry KeyValue) bool { return !x.mayRead(view, x.rowKey(view, entry.Key, entry.Value)) })
}

// readRow decodes the row of an entry, which must be a row that has this entry. Its value is nil unless it was fetched ahead.
// readRow returns false if the call has ended. It marks the slot if the row is a repeat.
func (x *Index) readRow(l *loop, entry []byte, row KeyValue, into *Slot, r *repeats) bool {
	if into.isRepeat = r.hasMet(row.Key); into.isRepeat { // earlier in the same batch
		return true
	}
	if row.Value == nil {
		if !l.lock() {
			return false
		}
		if row.Value, _ = l.view.get(row.Key); row.Value == nil {
			l.view.failDiffers(x, row.Key)
		}
		if into.reader.InPlace { // the strings of a page would keep the memory around the row, such as a chunk of a memtable
			row.Value = bytes.Clone(row.Value)
		}
	}
	if !l.readRow(x.table, row, into) {
		return false
	}
	found, isFirst := x.match(row.Key, into, entry, r)
	if !found {
		if l.lock() {
			l.view.failDiffers(x, row.Key)
		}
		return false
	}
	into.position, into.isRepeat = entry, !isFirst
	return true
}

func (x *Index) mayRead(view *Handle, rowKey []byte) bool {
	return !view.restricts(x.table) || view.at.User.Readable.Contain(rowKey)
}

func (x *Index) ready(view *Handle) bool {
	_, found := view.state.Get(x.readyKey)
	return found
}

// rowKey returns the key in the state of the row to which an entry belongs.
func (x *Index) rowKey(view *Handle, entry, value []byte) []byte {
	size, n := binary.Uvarint(value)
	if n <= 0 || size > uint64(len(entry)-len(x.prefix)) {
		view.fault("entry %.64q of index %s is damaged", entry[len(x.prefix):], x.Name)
	}
	key := entry[len(entry)-int(size):]
	return append(append(view.alloc(len(x.table.prefix)+len(key)), x.table.prefix...), key...)
}

// keyInEntry returns the beginning that the entry of a row shares with those of other rows with the same index key.
func (x *Index) keyInEntry(entry, rowKey []byte) []byte {
	return entry[:len(entry)-len(rowKey)+len(x.table.prefix)]
}

// withEntry returns a row if it has an entry at which a scan must yield it, and otherwise nil. stored is nil if there is no row.
func (x *Index) withEntry(view *Handle, entry, rowKey, stored []byte, r *repeats) *Slot {
	if stored != nil {
		row := x.table.decodeInput(view, rowKey, stored)
		if found, isFirst := x.match(rowKey, row, entry, r); found && isFirst {
			row.position = entry
			return row
		}
		row.Release()
	}
	return nil
}
