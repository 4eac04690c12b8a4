// Package sample has the keys, rows and calls that the tests of package quorate, internal/types/args and
// internal/types/codec share. The golden file of tables holds keys and rows of these types, so their fields never change.
package sample

import (
	"fmt"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
)

// OnState returns a transaction on an in-memory state, without a service.
func OnState(state inmem.State) *quorate.Tx {
	return bridge.NewTx(nil, state, core.ApplyContext{Revision: 1, Time: 1000e9})
}

// Stored returns the bytes that a table writes for one row.
func Stored[K, V any](table quorate.Table[K, V], key K, row V) (place, value string) {
	state := inmem.State{}
	table.Put(OnState(state), key, row)
	for place, item := range state {
		return place, item.Value
	}
	panic("nothing was stored")
}

// KeysOf returns the keys of a table in order.
func KeysOf[K, V any](table quorate.Table[K, V], view *quorate.View, bounds ...quorate.Bound[K]) (keys []K) {
	for key := range table.Range(view, bounds...) {
		keys = append(keys, key)
	}
	return keys
}

// Panicking returns the result of run, or the value it panicked with.
func Panicking[R any](run func() R) (result R, refusal string) {
	defer func() {
		if p := recover(); p != nil {
			refusal = fmt.Sprint(p)
		}
	}()
	return run(), ""
}

// OrAdapt ends the error about a type with unexported fields.
const OrAdapt = "; or give the type MarshalText and UnmarshalText, or an adapter with values.Register " +
	"(register it in a variable above the tables that use it, or in a package that they import; func init runs too late)"
