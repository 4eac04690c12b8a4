package sameness_test

import (
	"bytes"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate"
)

// keyKind is the keys of one type that a service uses. Steps and the model name a key by its rank, which is its position in
// keys, so the model needs no encoding to sort them.
type keyKind[K any] struct {
	keys  []K // ascending
	equal func(a, b K) bool
	// prefix and hasPrefix are nil if the type has neither Prefix nor PrefixFields.
	prefix    func(K) quorate.Bound[K]
	hasPrefix func(key, prefix K) bool
}

func equal[K comparable](a, b K) bool { return a == b }

var (
	stringKeys = keyKind[string]{[]string{"", "a", "a\x00", "ab", "a\xff", "b"}, equal[string], quorate.Prefix[string], strings.HasPrefix}
	bytesKeys  = keyKind[[]byte]{[][]byte{{}, {0}, {0, 0}, {0, 1}, {0xff}, {0xff, 0xff}}, bytes.Equal, quorate.Prefix[[]byte], bytes.HasPrefix}
	intKeys    = keyKind[int64]{keys: []int64{math.MinInt64, -256, -1, 0, 255, math.MaxInt64}, equal: equal[int64]}
	timeKeys   = keyKind[time.Time]{keys: []time.Time{
		{}, time.Unix(-1, 0), time.Unix(0, 0), time.Unix(0, 1), time.Date(2027, 1, 1, 7, 0, 0, 0, east), time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC),
	}, equal: time.Time.Equal}
	pairKeys = keyKind[pair]{
		[]pair{{"", 5}, {"a", math.MinInt16}, {"a", 0}, {"a", math.MaxInt16}, {"a\x00", -1}, {"ab", 0}}, equal[pair],
		func(key pair) quorate.Bound[pair] { return quorate.PrefixFields(key, 1) },
		func(key, prefix pair) bool { return key.Group == prefix.Group },
	}
)

// keyCount is the number of keys of each kind.
const keyCount = 6

// rank returns -1 for a key that the product has changed.
func (k keyKind[K]) rank(key K) int {
	for rank := range k.keys {
		if k.equal(k.keys[rank], key) {
			return rank
		}
	}
	return -1
}

// begins reports whether a key is within a prefix bound. Without such bounds, a step uses the zero Bound instead.
func (k keyKind[K]) begins(key, prefix int) bool {
	return k.prefix == nil || k.hasPrefix(k.keys[key], k.keys[prefix])
}

func (k keyKind[K]) bounds(list []bound) []quorate.Bound[K] {
	constructors := [...]func(K) quorate.Bound[K]{
		from: quorate.From[K], after: quorate.After[K], before: quorate.Before[K], upTo: quorate.UpTo[K], equalTo: quorate.Equal[K], prefix: k.prefix,
	}
	bounds := make([]quorate.Bound[K], len(list))
	for i, b := range list {
		if construct := constructors[b.kind]; construct != nil {
			bounds[i] = construct(k.keys[b.key])
		}
	}
	return bounds
}

// table is a table of a random service, without its types.
type table struct {
	name    string
	rowName string // as in describe
	samples []any  // of rows
	indexes []index
	// weight reduces a row to a number, from which its index keys are computed. Nil and empty have the same weight.
	weight func(row any) int
	// keyBegins and indexKeyBegins are keyKind.begins.
	keyBegins, indexKeyBegins func(key, prefix int) bool

	// The model uses none of the following fields.
	parts []quorate.Part
	typed typedTable
	// counters is nil for an ordinary table.
	counters *quorate.Counters[int64]
}

type index struct {
	name                        string
	unique                      bool
	keyFactor, rowFactor, shift int
}

// keyOf returns the rank of a row's index key, and whether the row has one.
func (x index) keyOf(key, weight int) (int, bool) {
	rank := (x.keyFactor*key + x.rowFactor*weight + x.shift) % (keyCount + 1)
	return rank, rank < keyCount
}

// typedTable calls the methods of a quorate.Table and its indexes.
type typedTable interface {
	get(from quorate.Reader, key int) (any, bool)
	expiry(from quorate.Reader, key int) time.Time
	write(tx *quorate.Tx, how action, key int, row any, expiry time.Time)
	find(from quorate.Reader, index, indexKey int) (int, any, bool)
	// scan yields nil rows for the action scanKeys.
	scan(from quorate.Reader, s step) iter.Seq2[int, any]
}

// tableKinds has few entries, because each takes time to compile.
var tableKinds = []func(random *rand.Rand, name string) *table{
	func(random *rand.Rand, name string) *table {
		weight := func(r record) int { return int(r.ID % 5) }
		return newTable(random, name, quorate.NewTable[string, record](name), stringKeys, pairKeys, "record", recordSamples, weight)
	},
	func(random *rand.Rand, name string) *table {
		weight := func(tags []string) int { return len(tags) }
		return newTable(random, name, quorate.NewTable[pair, []string](name), pairKeys, stringKeys, "tags", tagsSamples, weight)
	},
	func(random *rand.Rand, name string) *table {
		weight := func(labels map[string]int32) int { return len(labels) }
		return newTable(random, name, quorate.NewTable[[]byte, map[string]int32](name), bytesKeys, timeKeys, "labels", labelsSamples, weight)
	},
	func(random *rand.Rand, name string) *table {
		weight := func(limit *int64) int { return len(notation{}.text(limit)) }
		return newTable(random, name, quorate.NewTable[time.Time, *int64](name), timeKeys, intKeys, "limit", limitSamples, weight)
	},
	func(random *rand.Rand, name string) *table {
		counters := quorate.NewCounters[int64](name)
		t := newTable(random, name, counters.Table, intKeys, bytesKeys, "count", countSamples, func(n int64) int { return int(n & 7) })
		t.counters = &counters
		return t
	},
}

// indexConflicts has the Conflict of each index of all seeds, by the name of the index, which includes its table's name.
var indexConflicts sync.Map

// newTable draws up to two indexes for a table.
func newTable[I, K, V any](
	random *rand.Rand, name string, rows quorate.Table[K, V], keys keyKind[K], indexKeys keyKind[I], rowName string, samples []V, weight func(V) int,
) *table {
	typed := &tableOf[I, K, V]{rows: rows, keys: keys, indexKeys: indexKeys}
	t := &table{
		name: name, rowName: rowName, samples: boxed(samples), weight: func(row any) int { return weight(row.(V)) },
		keyBegins: keys.begins, indexKeyBegins: indexKeys.begins, parts: []quorate.Part{rows}, typed: typed,
	}
	for i := range random.IntN(3) {
		x := index{fmt.Sprint(name, "_by_", i), random.IntN(3) == 0, random.IntN(3), 1 + random.IntN(3), random.IntN(keyCount)}
		declare := quorate.NewIndex[I, K, V]
		if x.unique {
			declare = quorate.NewUniqueIndex[I, K, V]
		}
		declared := declare(rows, x.name, func(key K, row V) (I, bool) {
			rank, ok := x.keyOf(keys.rank(key), weight(row))
			return indexKeys.keys[rank%keyCount], ok
		})
		indexConflicts.Store(x.name, declared.Conflict())
		typed.indexes = append(typed.indexes, declared)
		t.indexes = append(t.indexes, x)
		t.parts = append(t.parts, declared)
	}
	return t
}

func boxed[V any](values []V) []any {
	list := make([]any, len(values))
	for i, value := range values {
		list[i] = value
	}
	return list
}

// tableOf implements typedTable.
type tableOf[I, K, V any] struct {
	rows      quorate.Table[K, V]
	indexes   []quorate.Index[I, K, V]
	keys      keyKind[K]
	indexKeys keyKind[I]
}

func (t *tableOf[I, K, V]) get(from quorate.Reader, key int) (any, bool) {
	return t.rows.Get(from, t.keys.keys[key])
}

func (t *tableOf[I, K, V]) expiry(from quorate.Reader, key int) time.Time {
	return t.rows.Expiry(from, t.keys.keys[key])
}

func (t *tableOf[I, K, V]) write(tx *quorate.Tx, how action, rank int, row any, expiry time.Time) {
	switch key := t.keys.keys[rank]; how {
	case put:
		t.rows.Put(tx, key, row.(V))
	case putWithExpiry:
		t.rows.PutWithExpiry(tx, key, row.(V), expiry)
	case overwrite:
		t.rows.Overwrite(tx, key, row.(V))
	case overwriteWithExpiry:
		t.rows.OverwriteWithExpiry(tx, key, row.(V), expiry)
	case replace:
		t.rows.Replace(tx, key, row.(V))
	case remove:
		t.rows.Delete(tx, key)
	}
}

func (t *tableOf[I, K, V]) find(from quorate.Reader, index, indexKey int) (int, any, bool) {
	key, row, ok := t.indexes[index].Get(from, t.indexKeys.keys[indexKey])
	return t.keys.rank(key), row, ok
}

func (t *tableOf[I, K, V]) scan(from quorate.Reader, s step) iter.Seq2[int, any] {
	var rows iter.Seq2[K, V]
	switch {
	case s.action == scanKeys:
		return func(yield func(int, any) bool) {
			t.rows.Keys(from, t.keys.bounds(s.bounds)...)(func(key K) bool { return yield(t.keys.rank(key), nil) })
		}
	case s.action == scanIndex && s.backward:
		rows = t.indexes[s.index].Backward(from, t.indexKeys.bounds(s.bounds)...)
	case s.action == scanIndex:
		rows = t.indexes[s.index].Range(from, t.indexKeys.bounds(s.bounds)...)
	case s.backward:
		rows = t.rows.Backward(from, t.keys.bounds(s.bounds)...)
	default:
		rows = t.rows.Range(from, t.keys.bounds(s.bounds)...)
	}
	return func(yield func(int, any) bool) {
		rows(func(key K, row V) bool { return yield(t.keys.rank(key), row) })
	}
}

// listing returns steps that read all rows of a table, and all entries of its indexes.
func (t *table) listing() []step {
	steps := []step{{action: scan, table: t}}
	for i := range t.indexes {
		steps = append(steps, step{action: scanIndex, table: t, index: i, brief: true})
	}
	return steps
}
