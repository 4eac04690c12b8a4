package sim_test

import (
	"errors"
	"maps"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/types/index"
)

// indexLookup compares the index of the ledger with its table, on one snapshot.
type indexLookup struct {
	ByIndex, ByRange map[string]LedgerRow
	Refused          bool
}

var lookupCheck = NewCheck(Check[indexLookup]{
	Name: "lookups", Promise: 10, Rule: "a node of any release that can read a small table finds the same rows through its index",
	Holds: func(e indexLookup) bool { return !e.Refused && maps.Equal(e.ByIndex, e.ByRange) }, Broken: indexLookup{Refused: true},
})

var _ = Register(Feature{
	Name: "lookups", Class: ClassChecker,
	Run: func(a *Actor) {
		for a.Plan.Has("releases") && a.Think(300*time.Millisecond) {
			if l := Pick(a.Random, a.Machines...).Running(); l != nil {
				checkLookup(a, l)
			}
		}
	},
})

// checkLookup uses View, which is neither retried nor forwarded.
func checkLookup(a *Actor, l *Process) {
	var e indexLookup
	err := l.Node.View(a.Quit, func(view *quorate.View) error {
		r := ReleaseOf(view)
		e.ByRange = maps.Collect(r.Table.Range(view))
		e.ByIndex = maps.Collect(r.Index.Range(view))
		return nil
	})
	_, e.Refused = errors.AsType[index.NotReady](err)
	if err == nil || e.Refused {
		lookupCheck.On(a.World, e)
	}
}
