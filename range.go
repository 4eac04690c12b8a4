package quorate

import (
	"iter"
	"slices"

	"github.com/quorate/quorate/internal/core"
)

// Bound limits the keys that Table.Range and its variants yield. The zero Bound has no effect.
type Bound[K any] struct {
	kind   core.BoundKind
	key    K
	fields int // of key that count, for PrefixFields and SkipFields
	detail any // see core.Bound
}

// From limits a range to keys greater than or equal to key.
func From[K any](key K) Bound[K] { return Bound[K]{kind: core.BoundFrom, key: key} }

// After limits a range to keys greater than key. Several rows can share a key in an index, so continue a range of an index
// with Index.Resume. PageOf returns pages of both.
func After[K any](key K) Bound[K] { return Bound[K]{kind: core.BoundAfter, key: key} }

// Before limits a range to keys less than key.
func Before[K any](key K) Bound[K] { return Bound[K]{kind: core.BoundBefore, key: key} }

// UpTo limits a range to keys less than or equal to key.
func UpTo[K any](key K) Bound[K] { return Bound[K]{kind: core.BoundUpTo, key: key} }

// Equal limits a range to key, for example to get the rows that share that key in an Index.
func Equal[K any](key K) Bound[K] { return Bound[K]{kind: core.BoundEqual, key: key} }

// Prefix limits a range to keys that begin with prefix.
func Prefix[K ~string | ~[]byte](prefix K) Bound[K] {
	return Bound[K]{kind: core.BoundPrefix, key: prefix}
}

// PrefixFields limits a range to keys whose first n fields match key.
func PrefixFields[K any](key K, n int) Bound[K] {
	return Bound[K]{kind: core.BoundFields, key: key, fields: n}
}

// SkipFields limits Range or Backward to the keys that it yields after all keys whose first n fields match key. A loop that
// begins a new range with it after each row visits the first row of each group, however large the groups are.
func SkipFields[K any](key K, n int) Bound[K] {
	return Bound[K]{kind: core.BoundSkip, key: key, fields: n}
}

// PrefixLast limits a range to keys whose last field begins with that of key, and whose other fields match key. The last field
// must be a string or []byte. For example, PrefixLast(Ref{Tenant: "acme", Name: "db-"}) selects some names within one tenant.
func PrefixLast[K any](key K) Bound[K] { return Bound[K]{kind: core.BoundLast, key: key} }

// Page is a part of a table or an index. If a query returns it and has the argument After, the command line follows its pages.
type Page[K, V any] struct {
	Keys []K // in the table, one for each row
	Rows []V
	// Next is the position after the last row. While More is true, pass it as after for the next page. It stays valid if
	// that row is deleted, and is safe in a URL. It reveals the row's keys in the table and in the index.
	Next string
	More bool
}

// PageOf returns at most limit rows within all bounds, from the method Range or Backward of a Table or an Index. For the first
// page, after is "".
//
//	func (l List) Read(view *quorate.View) (quorate.Page[int64, Job], error) {
//		return quorate.PageOf(view, byOwner.Range, l.After, l.Limit, quorate.Equal(l.Owner))
//	}
//
// A row that keeps its keys from the first page to the last is on exactly one page. A page ends early at 10,000 rows, or at 4 MiB of
// its reply, but never before its first row.
// The error has CodeInvalid if limit is below 1, if after is not from this table or index, or if its row does not match the
// bounds Equal, Prefix, PrefixFields and PrefixLast. No after leads outside the bounds.
//
// Rows may also be the method Keys of an Index, and the page then has the index keys as its rows. PageOf refuses a key with a
// hidden field, which Next would reveal. It also refuses an index key that is computed from a hidden field, unless Equal
// selects one key.
func PageOf[I, K, V any](from Reader, rows func(Reader, ...Bound[I]) iter.Seq2[K, V], after string, limit int, bounds ...Bound[I]) (Page[K, V], error) {
	return PageWhere(from, rows, nil, after, limit, bounds...)
}

// PageWhere is PageOf for the rows for which keep returns true. The function keep may read other rows.
//
// The rows that keep rejects do not count toward limit, but toward the 10,000 rows and 4 MiB. So if few rows match, a page
// can be short while More is true, and the last page can be empty.
//
// Next never names a row that keep has rejected. So a page reads on until its first row, however long that takes. Where millions
// of rows in a row may be rejected, select with bounds or an index instead.
func PageWhere[I, K, V any](from Reader, rows func(Reader, ...Bound[I]) iter.Seq2[K, V], keep func(K, V) bool, after string, limit int, bounds ...Bound[I]) (Page[K, V], error) {
	var page Page[K, V]
	pager := core.NewPager(after, limit, filterFunc(keep))
	for key, row := range rows(from, append(slices.Clip(bounds), Bound[I]{kind: core.BoundPage, detail: pager})...) {
		if count := len(page.Rows); count == cap(page.Rows) {
			page.Keys = slices.Grow(page.Keys, pager.Growth(count))
			page.Rows = slices.Grow(page.Rows, pager.Growth(count))
		}
		page.Keys = append(page.Keys, key)
		page.Rows = append(page.Rows, row)
	}
	var err error
	page.Next, page.More, err = pager.End()
	return page, err
}
