package workload

import (
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
)

// tally compares a counter with the outcomes of its increments.
type tally struct{ Value, Acknowledged, Unknown int64 }

var tallyCheck = feature.NewCheck(feature.Check[tally]{
	Name: "tally", Promise: 3, Rule: "a counter has each acknowledged increment once, and no refused increment",
	Holds: func(e tally) bool { return e.Acknowledged <= e.Value && e.Value <= e.Acknowledged+e.Unknown },
	Sound: tally{8, 7, 1}, Broken: tally{9, 7, 1},
})

// incrementFor increments one counter from several goroutines, each at most once in an interval, and checks the result.
func incrementFor(a *feature.Actor, length time.Duration, goroutines int, interval time.Duration) {
	var acknowledged, uncertain atomic.Int64
	key, end := kv.Key(a.Name), a.Now()+length
	a.LogEvent("%s: %d goroutines write for %v", a.Name, goroutines, length)
	a.Parallel(goroutines, func(a *feature.Actor) {
		for next := a.Now(); a.Now() < end && a.Wait(next-a.Now()); {
			next = a.Now() + interval
			_, err := quorate.Do(a.Ctx, a.Program().Client, kv.Inc{Key: key})
			if err == nil {
				a.Activate()
				acknowledged.Add(1)
				continue
			}
			if quorate.OutcomeUnknown(err) {
				uncertain.Add(1)
			}
			a.Wait(world.RetryPause / 5)
		}
	})
	a.AwaitRecovery()
	a.MustView("read a counter", func(view *quorate.View) error {
		value, err := kv.Get{Key: key}.Read(view)
		if err != nil && quorate.CodeOf(err) != quorate.CodeNotFound {
			return err
		}
		tallyCheck.On(a.World, tally{value.Int(), acknowledged.Load(), uncertain.Load()})
		return nil
	})
}

// Unless commits are very fast, some write is always in flight.
var _ = feature.Register(feature.Feature{Name: "steady-writes", Class: feature.ClassWorkload, Run: func(a *feature.Actor) {
	interval := 100 * time.Millisecond // without a time for syncs, a commit costs real time and hardly any virtual time
	if a.Plan.Has("unequal-disks") {
		interval = plan.UsualSyncMax / 4
	}
	if !a.Restored.Load() && a.AwaitMoment() {
		incrementFor(a, 45*time.Second, 2, interval)
	}
}})

var _ = feature.Register(feature.Feature{Name: "bursts", Class: feature.ClassWorkload, Run: func(a *feature.Actor) {
	if !a.Restored.Load() && a.AwaitMoment() {
		incrementFor(a, draw.Pick(a.Random, 3*time.Second, 15*time.Second), draw.Pick(a.Random, 30, 150, 400), time.Second)
	}
}})
