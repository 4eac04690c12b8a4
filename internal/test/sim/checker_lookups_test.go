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
	ByIndex, ByRange map[string]ledgerRow
	Refused          bool
}

var lookupCheck = newCheck(check[indexLookup]{
	name: "lookups", promise: 10, rule: "a node of any release that can read a small table finds the same rows through its index",
	holds: func(e indexLookup) bool { return !e.Refused && maps.Equal(e.ByIndex, e.ByRange) }, broken: indexLookup{Refused: true},
})

var _ = register(feature{
	name: "lookups", class: classChecker,
	run: func(a *actor) {
		for a.plan.has("releases") && a.think(300*time.Millisecond) {
			if l := pick(a.random, a.machines...).running(); l != nil {
				checkLookup(a, l)
			}
		}
	},
})

// checkLookup uses View, which is neither retried nor forwarded.
func checkLookup(a *actor, l *process) {
	var e indexLookup
	err := l.node.View(a.quit, func(view *quorate.View) error {
		r := releaseOf(view)
		e.ByRange = maps.Collect(r.table.Range(view))
		e.ByIndex = maps.Collect(r.index.Range(view))
		return nil
	})
	_, e.Refused = errors.AsType[index.NotReady](err)
	if err == nil || e.Refused {
		lookupCheck.on(a.simulation, e)
	}
}
