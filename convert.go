package quorate

import (
	"context"
	"iter"
	"reflect"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/gotype"
)

// Go compiles a generic function in each package that uses it, once for each type. So the typed methods only move keys and
// rows into and out of slots, with the functions in this file. Inlining would copy those into each method again.

// withKey returns a slot of a table with a key. That of the zero Table stays empty, and its use fails.
//
//go:noinline
func withKey[K any](t *core.Table, key K) *core.Slot {
	s := t.Slot()
	if into, ok := s.Key.(*K); ok {
		*into = key
	}
	return s
}

// withRow is withKey for a key and a row.
//
//go:noinline
func withRow[K, V any](t *core.Table, key K, row V) *core.Slot {
	s := withKey(t, key)
	if into, ok := s.Row.(*V); ok {
		*into = row
	}
	return s
}

// takeRow returns the row in a slot, which it releases. A nil slot has no row.
//
//go:noinline
func takeRow[V any](s *core.Slot) (row V, ok bool) {
	if s == nil {
		return row, false
	}
	row = *s.Row.(*V)
	s.Release()
	return row, true
}

//go:noinline
func typedRows[K, V any](rows core.Scan) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		rows.Each(func(s *core.Slot) bool { return yield(*s.Key.(*K), *s.Row.(*V)) })
	}
}

//go:noinline
func typedKeys[K any](rows core.Scan) iter.Seq[K] {
	return func(yield func(K) bool) {
		rows.Each(func(s *core.Slot) bool { return yield(*s.Key.(*K)) })
	}
}

//go:noinline
func untypedBounds[K any](bounds []Bound[K]) []core.Bound {
	untyped := make([]core.Bound, len(bounds))
	for i, b := range bounds {
		untyped[i] = core.Bound{Kind: b.kind, Key: new(b.key), Fields: b.fields, Detail: b.detail}
	}
	return untyped
}

// indexFunc returns nil for nil.
//
//go:noinline
func indexFunc[I, K, V any](key func(K, V) (I, bool)) func(row, into *core.Slot) bool {
	if key == nil {
		return nil
	}
	return func(row, into *core.Slot) (ok bool) {
		*into.Key.(*I), ok = key(*row.Key.(*K), *row.Row.(*V))
		return ok
	}
}

//go:noinline
func multiIndexFunc[I, K, V any](keys func(K, V) []I) func(row, into *core.Slot) bool {
	return func(row, into *core.Slot) bool {
		*into.Row.(*[]I) = keys(*row.Key.(*K), *row.Row.(*V))
		return true
	}
}

//go:noinline
func totalsFunc[G, K, V any](fn func(K, V) (G, int64, bool)) func(row, into *core.Slot) bool {
	return func(row, into *core.Slot) (ok bool) {
		*into.Key.(*G), *into.Row.(*int64), ok = fn(*row.Key.(*K), *row.Row.(*V))
		return ok
	}
}

// share is an amount that a row adds to a group.
type share[G any] struct {
	Group  G
	Amount int64
}

// multiTotalsFunc returns nil for nil.
//
//go:noinline
func multiTotalsFunc[G, K, V any](fn func(K, V, func(G, int64))) func(row, into *core.Slot) bool {
	if fn == nil {
		return nil
	}
	return func(row, into *core.Slot) bool {
		var shares []share[G] // not in the slot, which a late call of add must not reach
		fn(*row.Key.(*K), *row.Row.(*V), func(group G, amount int64) { shares = append(shares, share[G]{group, amount}) })
		*into.Row.(*[]share[G]) = shares
		return true
	}
}

// filterFunc returns nil for nil.
//
//go:noinline
func filterFunc[K, V any](keep func(K, V) bool) func(*core.Slot) bool {
	if keep == nil {
		return nil
	}
	return func(s *core.Slot) bool {
		key, isKey := s.Key.(*K)
		row, isRow := s.Row.(*V)
		if !isKey || !isRow {
			panic("quorate: the function for PageWhere must yield the keys and rows of Range or Backward unchanged")
		}
		return keep(*key, *row)
	}
}

// checkFunc returns nil for nil.
//
//go:noinline
func checkFunc[K, V any](fn func(K, V) error) func(*core.Slot) error {
	if fn == nil {
		return nil
	}
	return func(row *core.Slot) error { return fn(*row.Key.(*K), *row.Row.(*V)) }
}

// rowFunc returns nil for nil.
//
//go:noinline
func rowFunc[K, V any](fn func(*Tx, K, V) error) func(*core.Handle, *core.Slot) error {
	if fn == nil {
		return nil
	}
	return func(h *core.Handle, row *core.Slot) error { return fn(h.Tx().(*Tx), *row.Key.(*K), *row.Row.(*V)) }
}

// oldKeyFunc returns nil for nil.
//
//go:noinline
func oldKeyFunc[K, OldKey any](oldKey func(K) (OldKey, bool)) func(from, into *core.Slot) bool {
	if oldKey == nil {
		return nil
	}
	return func(from, into *core.Slot) (ok bool) {
		*into.Key.(*OldKey), ok = oldKey(*from.Key.(*K))
		return ok
	}
}

//go:noinline
func changesOf[K any](ctx context.Context, on Executor, t *core.Table, after uint64, bounds []Bound[K]) core.ChangeFeed {
	return t.Watch(ctx, executorAdapter{on}, after, untypedBounds(bounds))
}

//go:noinline
func typedChanges[K, V any](feed core.ChangeFeed) iter.Seq2[Changes[K, V], error] {
	return func(yield func(Changes[K, V], error) bool) {
		var rows []Change[K, V]
		feed(func(s *core.Slot, deleted, expired bool) {
			change := Change[K, V]{Key: *s.Key.(*K), Expired: expired}
			if !deleted {
				change.Row = new(*s.Row.(*V))
			}
			rows = append(rows, change)
		}, func(revision uint64, reset bool, err error) bool {
			changes := Changes[K, V]{Revision: revision, Reset: reset}
			if err == nil {
				changes.Rows = rows
			}
			rows = nil
			return yield(changes, err)
		})
	}
}

// resultOf converts what Apply or Read has returned.
func resultOf[R any](h *core.Handle, result R, err error) (Value, error) {
	if err != nil {
		return Value{}, h.Failure(err)
	}
	if gotype.HasDates(reflect.TypeFor[R]()) {
		if err := core.CheckResultDates(result); err != nil {
			return Value{}, err
		}
	}
	return valueFrom(result, h.ResultMax())
}

// valueFrom is core.PackResult for a result whose type is known. It does not convert common results to an
// interface, which would allocate them.
func valueFrom[R any](result R, bytesMax int) (Value, error) {
	if value, ok := core.CommonValue(&result); ok {
		return value, nil
	}
	return core.PackResult(result, bytesMax)
}
