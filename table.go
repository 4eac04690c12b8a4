package quorate

import (
	"iter"
	"reflect"
	"time"

	"github.com/quorate/quorate/internal/core"
)

// Table is a set of rows of type V, sorted by keys of type K.
//
// A new release of a service may append fields to V, which are zero in existing rows, and widen an
// integer in V without changing whether it is signed. A stored field must keep its Go name or its
// JSON name: to rename the Go field, keep the old name in its json tag. While nodes run both releases,
// the older release ignores the new fields, and Put keeps them. A node refuses to open with any other
// change, unless the release declares it: see Migrate, Move, Rename and Drop.
type Table[K, V any] struct {
	_    [0]*Change[K, V] // tables of other types cannot be converted to this one
	impl *core.Table
}

// NewTable returns the table with the given name of 1 to 64 bytes. List it in Define. NewTable
// panics if a type is not supported; the message says what to write instead.
func NewTable[K, V any](name string) Table[K, V] {
	return Table[K, V]{impl: core.NewTable(name, reflect.TypeFor[K](), reflect.TypeFor[V]())}
}

func (t Table[K, V]) corePart() core.Part { return t.impl }

// Get returns the row under key, and whether it exists.
func (t Table[K, V]) Get(from Reader, key K) (row V, ok bool) {
	return takeRow[V](t.impl.Get(from.handle(), withKey(t.impl, key)))
}

// Put stores a row that never expires. If the existing row has an expiry, Put fails with CodeInvalid: use Replace to keep
// the expiry, or PutWithExpiry to change or remove it.
func (t Table[K, V]) Put(tx *Tx, key K, row V) {
	t.impl.Write(tx.handle(), withRow(t.impl, key, row), core.Put, time.Time{})
}

// Insert is Put for a new row. It fails with CodeConflict if the key exists. Like any error of a table, that ends the
// transaction, unless Tx.Savepoint surrounds the call.
func (t Table[K, V]) Insert(tx *Tx, key K, row V) {
	t.impl.Write(tx.handle(), withRow(t.impl, key, row), core.Insert, time.Time{})
}

// PutWithExpiry stores a row that is deleted when View.Now reaches expiry. With the zero time it
// never expires, which is how to make a row permanent. While View.ClockAhead is positive, an expiry
// that is not derived from View.Now, View.ClockAhead or Expiry fails with CodeInvalid, since the row
// would expire early.
func (t Table[K, V]) PutWithExpiry(tx *Tx, key K, row V, expiry time.Time) {
	t.impl.Write(tx.handle(), withRow(t.impl, key, row), core.PutWithExpiry, expiry)
}

// Overwrite stores a row that never expires and is unrelated to the existing row, for example when a lock
// or a seat gets a new owner. It discards that row's expiry, the fields that only a newer release knows, and
// an attachment to a session that an earlier command has made.
func (t Table[K, V]) Overwrite(tx *Tx, key K, row V) {
	t.impl.Write(tx.handle(), withRow(t.impl, key, row), core.Overwrite, time.Time{})
}

// OverwriteWithExpiry is like Overwrite, but sets an expiry as PutWithExpiry does.
func (t Table[K, V]) OverwriteWithExpiry(tx *Tx, key K, row V, expiry time.Time) {
	t.impl.Write(tx.handle(), withRow(t.impl, key, row), core.Overwrite, expiry)
}

// Replace stores a row and keeps the expiry of the existing row.
func (t Table[K, V]) Replace(tx *Tx, key K, row V) {
	t.impl.Write(tx.handle(), withRow(t.impl, key, row), core.Replace, time.Time{})
}

// Expiry returns when a row expires. It is the zero time if the row never expires or does not
// exist.
func (t Table[K, V]) Expiry(from Reader, key K) time.Time {
	return t.impl.Expiry(from.handle(), withKey(t.impl, key))
}

// Delete deletes a row if it exists, and ends its attachment to a session.
func (t Table[K, V]) Delete(tx *Tx, key K) {
	t.impl.Delete(tx.handle(), withKey(t.impl, key))
}

// Range yields the rows within all bounds, in ascending order of their keys. The loop may write to
// the table; it does not visit rows that it has added.
func (t Table[K, V]) Range(from Reader, bounds ...Bound[K]) iter.Seq2[K, V] {
	return typedRows[K, V](t.impl.ScanRows(from.handle(), untypedBounds(bounds), false))
}

// Backward is like Range, but in descending order.
func (t Table[K, V]) Backward(from Reader, bounds ...Bound[K]) iter.Seq2[K, V] {
	return typedRows[K, V](t.impl.ScanRows(from.handle(), untypedBounds(bounds), true))
}

// Keys yields the keys of Range without reading the rows.
func (t Table[K, V]) Keys(from Reader, bounds ...Bound[K]) iter.Seq[K] {
	return typedKeys[K](t.impl.ScanKeys(from.handle(), untypedBounds(bounds)))
}

// Counters is a table of integers. A counter that does not exist is 0. Read it with Get, which it has from Table, like all
// other methods of that type.
type Counters[K any] struct{ Table[K, int64] }

// NewCounters returns the counters with the given name. See NewTable.
func NewCounters[K any](name string) Counters[K] {
	t := NewTable[K, int64](name)
	t.impl.MarkCounters()
	return Counters[K]{t}
}

// Add adds n to a counter and returns the sum. It keeps the expiry of the counter. An overflow ends
// the transaction with CodeOverflow.
func (c Counters[K]) Add(tx *Tx, key K, n int64) int64 {
	return c.impl.Add(tx.handle(), withKey(c.impl, key), n)
}

// RowRef refers to a row of any table. It can be stored in keys and rows, so that code which does not know the
// table can delete the row later.
//
// A reference follows a Rename of its table, even after the declaration is removed. It follows a Move if, when the row
// is moved, the row exists and the reference is stored as a RowRef in a listed table. The bytes of a stored reference
// never change, so use Aliases to compare references or to look one up.
type RowRef []byte

// Ref returns the reference to the row under key, which need not exist. The caller needs the right to write
// the row.
func (t Table[K, V]) Ref(tx *Tx, key K) RowRef { return t.impl.Ref(tx.handle(), withKey(t.impl, key)) }

// Delete deletes the row if it exists, as Table.Delete does.
func (r RowRef) Delete(tx *Tx) { tx.handle().DeleteRef(r) }

// Aliases returns the references that mean the same row: first the current one, and then those from before each
// Rename or Move.
func (r RowRef) Aliases(from Reader) (aliases []RowRef) {
	for _, alias := range from.handle().Aliases(r) {
		aliases = append(aliases, alias)
	}
	return aliases
}
