package quorate

import (
	"iter"

	"github.com/quorate/quorate/values"
)

// Go compiles a generic function in each package that uses it, once for each type. So the typed methods only move keys and
// rows into and out of slots, with the functions in this file. Inlining would copy those into each method again.

// withKey returns a slot of a table with a key. That of the zero Table stays empty, and its use fails.
//
//go:noinline
func withKey[K any](t *tableInfo, key K) *slot {
	s := t.slot()
	if into, ok := s.Key.(*K); ok {
		*into = key
	}
	return s
}

// withRow is withKey for a key and a row.
//
//go:noinline
func withRow[K, V any](t *tableInfo, key K, row V) *slot {
	s := withKey(t, key)
	if into, ok := s.Row.(*V); ok {
		*into = row
	}
	return s
}

// takeRow returns the row in a slot, which it releases. A nil slot has no row.
//
//go:noinline
func takeRow[V any](s *slot) (row V, ok bool) {
	if s == nil {
		return row, false
	}
	row = *s.Row.(*V)
	s.release()
	return row, true
}

//go:noinline
func typedRows[K, V any](rows scan) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		rows.each(func(s *slot) bool { return yield(*s.Key.(*K), *s.Row.(*V)) })
	}
}

//go:noinline
func typedKeys[K any](rows scan) iter.Seq[K] {
	return func(yield func(K) bool) {
		rows.each(func(s *slot) bool { return yield(*s.Key.(*K)) })
	}
}

//go:noinline
func untypedBounds[K any](bounds []Bound[K]) []bound {
	untyped := make([]bound, len(bounds))
	for i, b := range bounds {
		untyped[i] = bound{kind: b.kind, key: new(b.key), fields: b.fields}
	}
	return untyped
}

//go:noinline
func indexFunc[I, K, V any](key func(K, V) (I, bool)) func(row, into *slot) bool {
	return func(row, into *slot) (ok bool) {
		*into.Key.(*I), ok = key(*row.Key.(*K), *row.Row.(*V))
		return ok
	}
}

// oldKeyFunc returns nil for nil.
//
//go:noinline
func oldKeyFunc[K, OldKey any](oldKey func(K) (OldKey, bool)) func(from, into *slot) bool {
	if oldKey == nil {
		return nil
	}
	return func(from, into *slot) (ok bool) {
		*into.Key.(*OldKey), ok = oldKey(*from.Key.(*K))
		return ok
	}
}

//go:noinline
func typedChanges[K, V any](feed changeFeed) iter.Seq2[Changes[K, V], error] {
	return func(yield func(Changes[K, V], error) bool) {
		var rows []Change[K, V]
		feed(func(s *slot, deleted, expired bool) {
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
func resultOf[R any](view *View, result R, err error) (Value, error) {
	if err != nil {
		return Value{}, view.failure(err)
	}
	return valueFrom(result)
}

// valueFrom is values.Of for a result whose type is known. It does not convert common results to an
// interface, which would allocate them.
func valueFrom[R any](result R) (Value, error) {
	if value, ok := commonValue(&result); ok {
		return value, nil
	}
	if txn, ok := any(&result).(*TxnResult); ok {
		return txn.value(), nil
	}
	return values.Of(result)
}
