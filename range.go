package quorate

import "github.com/quorate/quorate/internal/core"

// Bound limits the keys that Table.Range and its variants yield. The zero Bound has no effect.
type Bound[K any] struct {
	kind   core.BoundKind
	key    K
	fields int // of key that count, for PrefixFields
}

// From limits a range to keys greater than or equal to key.
func From[K any](key K) Bound[K] { return Bound[K]{kind: core.BoundFrom, key: key} }

// After limits a range to keys greater than key. Use it to get the next page.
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
