//go:build !race

// With the race detector, sync.Pool drops some of its memory on purpose.

package statemachine_test

import (
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/kv"
)

// Calls allocate next to nothing: an entry has a few chunks of memory for all of them. Only INC has
// an argument that is a pointer, which is allocated.
func TestMachine_Execute_Allocations(t *testing.T) {
	synctest.Test(t, countAllocations) // in real time, a slow lookup would start the read-ahead, which allocates
}

func countAllocations(t *testing.T) {
	const calls = 500
	for name, c := range map[string]struct {
		call     func(i int) quorate.Call
		pointers int
	}{
		"puts":                  {benchPut, 0},
		"increments of one key": {func(int) quorate.Call { return bridge.Wire{Name: "INC", Args: [][]byte{benchKey(1)}}.Call() }, 1},
		"increments with ids": {func(i int) quorate.Call {
			return bridge.Wire{Name: "INC", ID: quorate.CallID(benchKey(i)), Args: [][]byte{benchKey(1)}}.Call()
		}, 1},
	} {
		l := newBenchLeader(t, statemachine.DefaultLimits)
		// Made before they are counted, each with ids of its own.
		const entries = 10
		var all [entries + 2][]quorate.Call
		for n := range all {
			for i := range calls {
				all[n] = append(all[n], c.call(n*calls+i))
			}
		}
		l.apply(t, all[entries+1])
		n := 0
		got := testing.AllocsPerRun(entries, func() {
			l.apply(t, all[n])
			n++
		})
		if got > float64(c.pointers*calls+calls/4) {
			t.Errorf("%s: %.2f allocations for a call", name, got/calls)
		}
	}
}

// Each check of a leader's health asks this, so it must neither encode shapes nor read the state.
func TestMachine_ShapesOverdue_Allocations(t *testing.T) {
	r := newReplica(t, kv.Service, statemachine.DefaultLimits)
	r.machine.RecordShapes()
	r.apply(t, benchPut(0))
	allocations := testing.AllocsPerRun(10, func() {
		if r.machine.ShapesOverdue() {
			t.Error("the shapes are overdue after a write")
		}
	})
	if allocations > 0 {
		t.Errorf("%v allocations, want none", allocations)
	}
}
