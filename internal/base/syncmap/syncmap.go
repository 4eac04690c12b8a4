// Package syncmap has a sync.Map for the fields of structs that other packages use.
//
// sync.Map contains a generic hash trie. Go compiles that trie again in each package that can reach it through fields or inlined
// functions, even unexported ones, which takes longer than many of our packages themselves. Map hides it: no field names its type, and no
// method is inlined.
package syncmap

import (
	"sync"
	"sync/atomic"
)

// Map is a sync.Map. The zero value is empty, and a Map must not be copied after its first use.
type Map struct {
	// hidden holds a *sync.Map from the first use on.
	hidden atomic.Value
}

// of is no method, because its result would lead to the trie.
func of(m *Map) *sync.Map {
	if m.hidden.Load() == nil {
		m.hidden.CompareAndSwap(nil, new(sync.Map)) // of several first users, one wins
	}
	return m.hidden.Load().(*sync.Map)
}

// Load is sync.Map.Load.
//
//go:noinline
func (m *Map) Load(key any) (value any, ok bool) { return of(m).Load(key) }

// Store is sync.Map.Store.
//
//go:noinline
func (m *Map) Store(key, value any) { of(m).Store(key, value) }

// LoadOrStore is sync.Map.LoadOrStore.
//
//go:noinline
func (m *Map) LoadOrStore(key, value any) (actual any, loaded bool) {
	return of(m).LoadOrStore(key, value)
}

// Delete is sync.Map.Delete.
//
//go:noinline
func (m *Map) Delete(key any) { of(m).Delete(key) }

// Swap is sync.Map.Swap.
//
//go:noinline
func (m *Map) Swap(key, value any) (previous any, loaded bool) { return of(m).Swap(key, value) }

// Range is sync.Map.Range.
//
//go:noinline
func (m *Map) Range(f func(key, value any) bool) { of(m).Range(f) }
