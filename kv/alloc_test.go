//go:build !race

// With the race detector on, a pool of memory forgets some of it on purpose.

package kv_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/kv"
)

// The operations that are called most are checked and run without allocating, but
// for what an option or an answer takes.
func TestOperations_Allocations(t *testing.T) {
	most := map[string]float64{"PUT_TTL": 1, "INC": 1, "INCR": 2, "MPUT": 3, "GET": 1}
	for _, c := range benchCalls {
		got := testing.AllocsPerRun(1000, func() {
			if _, err := bridge.Check(kv.Service, c.call); err != nil {
				t.Error(err)
			}
		})
		if got > most[c.name] {
			t.Errorf("%s is checked with %v allocations, want at most %v", c.name, got, most[c.name])
		}
		op, _ := bridge.Lookup(kv.Service, &c.call)
		state := newOneKey(t)
		at := core.ApplyContext{Revision: 1, Time: 1e9}
		var tx quorate.Tx
		if got = testing.AllocsPerRun(1000, func() {
			if err := run(op, &tx, state, at, bridge.Raw(&c.call).Args); err != nil {
				t.Error(err)
			}
		}); got > most[c.name] {
			t.Errorf("%s is run with %v allocations, want at most %v", c.name, got, most[c.name])
		}
	}
}
