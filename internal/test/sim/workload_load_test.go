package sim_test

import (
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
)

// tally compares a counter with the outcomes of its increments.
type tally struct{ Value, Acknowledged, Unknown int64 }

var tallyCheck = newCheck(check[tally]{
	name: "tally", promise: 3, rule: "a counter has each acknowledged increment once, and no refused increment",
	holds: func(e tally) bool { return e.Acknowledged <= e.Value && e.Value <= e.Acknowledged+e.Unknown },
	sound: tally{8, 7, 1}, broken: tally{9, 7, 1},
})

// incrementFor increments one counter from several goroutines, each at most once in an interval, and checks the result.
func incrementFor(a *actor, length time.Duration, goroutines int, interval time.Duration) {
	var acknowledged, uncertain atomic.Int64
	key, end := kv.Key(a.name), a.now()+length
	a.logEvent("%s: %d goroutines write for %v", a.name, goroutines, length)
	a.parallel(goroutines, func(a *actor) {
		for next := a.now(); a.now() < end && a.wait(next-a.now()); {
			next = a.now() + interval
			_, err := quorate.Do(a.ctx, a.program().client, kv.Inc{Key: key})
			if err == nil {
				a.activate()
				acknowledged.Add(1)
				continue
			}
			if quorate.OutcomeUnknown(err) {
				uncertain.Add(1)
			}
			a.wait(retryPause / 5)
		}
	})
	a.awaitRecovery()
	a.mustView("read a counter", func(view *quorate.View) error {
		tallyCheck.on(a.simulation, tally{kv.Load(view, key).Int(), acknowledged.Load(), uncertain.Load()})
		return nil
	})
}

// Unless commits are very fast, some write is always in flight.
var _ = register(feature{name: "steady-writes", class: classWorkload, run: func(a *actor) {
	interval := 100 * time.Millisecond // without a time for syncs, a commit costs real time and hardly any virtual time
	if a.plan.has("unequal-disks") {
		interval = usualSyncMax / 4
	}
	if !a.restored.Load() && a.awaitMoment() {
		incrementFor(a, 45*time.Second, 2, interval)
	}
}})

var _ = register(feature{name: "bursts", class: classWorkload, run: func(a *actor) {
	if !a.restored.Load() && a.awaitMoment() {
		incrementFor(a, pick(a.random, 3*time.Second, 15*time.Second), pick(a.random, 30, 150, 400), time.Second)
	}
}})
