package quorate

import (
	"iter"
	"reflect"

	"github.com/quorate/quorate/internal/core"
)

// Index finds the rows of a table by another key, of type I. Each write to the table updates it.
//
// The leader fills a new index from the existing rows. Until it is Ready, lookups and the checks of a
// unique index scan the table instead, with the same results. If the table is too large for that,
// such calls are retried and eventually fail with CodeUnavailable. ReplaceIndex avoids both.
type Index[I, K, V any] struct {
	_    [0]*Change[K, V] // indexes of other tables cannot be converted to this one
	impl *core.Index
}

// NewIndex returns an index of the rows for which key returns true. Every service that has the
// table must list the index in Define. The function key must depend only on its arguments. A new build
// compares the index with its rows before it uses it. If you change the function, change the name too, which avoids a wait.
//
// Lookups yield only the rows that the user may read. An entry expires with its row.
func NewIndex[I, K, V any](table Table[K, V], name string, key func(K, V) (I, bool)) Index[I, K, V] {
	return Index[I, K, V]{impl: core.NewIndex(table.impl, name, reflect.TypeFor[I](), false, indexFunc(key))}
}

// NewUniqueIndex is like NewIndex, but a write fails with CodeConflict if another row has the same
// index key. Index.Conflict tells which index has refused the write.
//
// An index can become unique under the same name, and stays Ready. Its existing duplicates remain and are reported in the
// status, and an older release can add more for as long as it leads.
func NewUniqueIndex[I, K, V any](table Table[K, V], name string, key func(K, V) (I, bool)) Index[I, K, V] {
	return Index[I, K, V]{impl: core.NewIndex(table.impl, name, reflect.TypeFor[I](), true, indexFunc(key))}
}

// NewMultiIndex is like NewIndex, but a row has any number of keys, such as its labels. A key that is repeated counts once. A
// write fails with CodeTooLarge if it gives a row more than 1,000 different keys.
//
// Range, Backward and their pages yield a row once, at the first of its keys within the bounds, and Count counts it once. Keys
// yields each key.
//
// A row that had more than 1,000 keys before the index existed, or that is restored, can still be read and written. It stops
// the fill of the index until it has fewer.
func NewMultiIndex[I, K, V any](table Table[K, V], name string, keys func(K, V) []I) Index[I, K, V] {
	return Index[I, K, V]{impl: core.NewMultiIndex(table.impl, name, reflect.TypeFor[I](), false, multiIndexFunc(keys))}
}

// NewUniqueMultiIndex is like NewMultiIndex, but a write fails with CodeConflict if another row has one of the same keys.
func NewUniqueMultiIndex[I, K, V any](table Table[K, V], name string, keys func(K, V) []I) Index[I, K, V] {
	return Index[I, K, V]{impl: core.NewMultiIndex(table.impl, name, reflect.TypeFor[I](), true, multiIndexFunc(keys))}
}

func (x Index[I, K, V]) corePart() core.Part { return x.impl }

// Get returns the first row with the given index key, along with the row's key in the table.
// It fails with CodeConflict if the index is unique and several rows already had that key
// when the index was added.
func (x Index[I, K, V]) Get(from Reader, key I) (rowKey K, row V, ok bool) {
	found := x.impl.Get(from.handle(), new(key))
	if found != nil {
		rowKey = *found.Key.(*K)
	}
	row, ok = takeRow[V](found)
	return rowKey, row, ok
}

// Range yields the rows within all bounds, ordered by index key and then by table key. The loop may write to the table; it does
// not visit rows that it has added or moved. See PageOf for pages, and Resume to continue after a row.
func (x Index[I, K, V]) Range(from Reader, bounds ...Bound[I]) iter.Seq2[K, V] {
	return typedRows[K, V](x.impl.ScanRows(from.handle(), untypedBounds(bounds), false))
}

// Backward is like Range, but in descending order.
func (x Index[I, K, V]) Backward(from Reader, bounds ...Bound[I]) iter.Seq2[K, V] {
	return typedRows[K, V](x.impl.ScanRows(from.handle(), untypedBounds(bounds), true))
}

// Resume limits Range or Backward to the rows that it yields after the row with these keys, which need not exist. Unlike After
// and Before, it keeps the remaining rows with the same index key.
func (x Index[I, K, V]) Resume(key I, rowKey K) Bound[I] {
	return Bound[I]{kind: core.BoundResume, key: key, detail: core.ResumedRow{Index: x.impl, Key: new(rowKey)}}
}

// Ready reports whether the index is filled and known to match its function, so that a lookup neither scans the table nor waits for the fill. An
// operation can use it to choose between the two indexes of a ReplaceIndex.
func (x Index[I, K, V]) Ready(from Reader) bool { return x.impl.IsFilled(from.handle()) }

// Conflict returns the error with which a unique index refuses a write. Use it with errors.Is, on the error of
// Tx.Savepoint or DoIn, or in the caller of a command. It also matches the conflict of Get, and no error of another index.
//
//	if errors.Is(err, byEmail.Conflict()) {
//		return ErrEmailTaken
//	}
func (x Index[I, K, V]) Conflict() error { return x.impl.Conflict() }

// ReplaceIndex returns a part of a service that keeps an index up to date beside its successor, so that a table of any
// size is indexed again without an outage. Operations read the old index until the successor is Ready. The previous release
// can run and return at any time, because it finds its index intact. A later release lists only the successor.
//
// If both indexes are unique, writes do not wait for the fill. They are checked against the old index, and against the
// rows that the successor has so far. The fill treats any other duplicate like one that existed before.
func ReplaceIndex[Old, New, K, V any](old Index[Old, K, V], successor Index[New, K, V]) Part {
	return part{core.ReplaceIndex(old.impl, successor.impl)}
}
