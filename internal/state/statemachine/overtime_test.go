package statemachine_test

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/index"
)

var (
	crates       = quorate.NewTable[int, []byte]("crates")
	cratesBySize = quorate.NewIndex(crates, "by_size", sizeOfCrate)
	depot        = quorate.Define("depot", crates, cratesBySize, quorate.Write[stockCrates]("STOCK", ""),
		quorate.Write[shipCrates]("SHIP", ""), quorate.Read[firstCrate]("FIRST", ""))
)

// cratesSized counts the calls of sizeOfCrate.
var cratesSized atomic.Int64

func sizeOfCrate(_ int, crate []byte) (int, bool) {
	cratesSized.Add(1)
	return len(crate), true
}

// crateCount makes the deletions a burst, so that nothing is compacted before the restart.
const crateCount = 9000

type (
	stockCrates struct{}
	// shipCrates deletes all crates but the one in the middle.
	shipCrates struct{}
	firstCrate struct{ Backward bool }
)

func (stockCrates) Apply(tx *quorate.Tx) (bool, error) {
	random := rand.NewChaCha8([32]byte{})
	for key := range crateCount {
		crate := make([]byte, 300)
		_, _ = random.Read(crate) // never fails
		crates.Put(tx, key, crate)
	}
	return true, nil
}

func (shipCrates) Apply(tx *quorate.Tx) (bool, error) {
	for key := range crateCount {
		if key != crateCount/2 {
			crates.Delete(tx, key)
		}
	}
	return true, nil
}

func (f firstCrate) Read(view *quorate.View) (int, error) {
	scan := crates.Range
	if f.Backward {
		scan = crates.Backward
	}
	for key := range scan(view) {
		return key, nil
	}
	return -1, nil
}

// After a restart, the first scan of a range passes its deleted rows in one move of Pebble. That is reading, and no fault of the query.
func TestOvertime_PassingDeletedRowsIsReading(t *testing.T) {
	first := func(query firstCrate) func(*testing.T, *statemachine.Machine) {
		return func(t *testing.T, m *statemachine.Machine) {
			call, err := depot.Call(query)
			must(t, err)
			replies, _ := m.ReadFor(statemachine.Asker{Context: t.Context()}, []quorate.Call{call}, 0)
			must(t, replies[0].Err)
			if got := replies[0].Value.Int(); got != crateCount/2 {
				t.Errorf("the first crate is %d, want %d", got, crateCount/2)
			}
		}
	}
	compare := func(t *testing.T, m *statemachine.Machine) {
		view := m.View()
		defer view.Release()
		for c := core.NewComparison(bridge.Service(depot), []index.ID{{Table: "crates", Name: "by_size"}}); !c.Done(); {
			must(t, m.Compare(c, view))
		}
	}
	for name, read := range map[string]func(*testing.T, *statemachine.Machine){
		"a query": first(firstCrate{}), "a query backward": first(firstCrate{Backward: true}), "a comparison of an index": compare,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReplica(t, depot, statemachine.DefaultLimits)
				must(t, r.apply(t, callOf("STOCK"))[0].Err)
				must(t, r.machine.Flush())
				must(t, r.apply(t, callOf("SHIP"))[0].Err)
				r.config.Timeout = time.Second
				r.cool(t, 20*time.Millisecond)
				defer time.Sleep(time.Minute) // lets an abandoned read end, before Close waits for its lock

				began := time.Now()
				read(t, r.machine)
				if took := time.Since(began); took < 2*r.config.Timeout {
					t.Errorf("the read took only %v, so it has not passed the deleted rows", took)
				}
			})
		})
	}
}

// A step of a comparison whose seek alone takes longer than a step must still read many rows, or the pass would seek once for each.
func TestCompare_SlowSeekLeavesTimeForRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, depot, statemachine.DefaultLimits)
		must(t, r.apply(t, callOf("STOCK"))[0].Err)
		r.cool(t, 20*time.Millisecond)
		view := r.machine.View()
		defer view.Release()
		before := cratesSized.Load()
		must(t, r.machine.Compare(core.NewComparison(bridge.Service(depot), []index.ID{{Table: "crates", Name: "by_size"}}), view))
		if rows := cratesSized.Load() - before; rows < 4 {
			t.Errorf("the first step has read %d rows", rows)
		}
	})
}
