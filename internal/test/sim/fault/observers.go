package fault

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// churning is set for each machine whose observer a fault has taken.
type churning [plan.MachinesMax]atomic.Bool

// An observer goes away and returns, again and again until all faults end. No operator changes the members.
var _ = feature.Register(feature.Feature{
	Name: "observer-churn", Class: feature.ClassFault, Needs: "observers",
	Draw: func(p *plan.Plan, r *rand.Rand) any {
		if r.IntN(2) == 0 { // so that it returns to a truncated log
			p.SnapshotEntries, p.TrailingEntries = 20, 10
		}
		p.ReplaceAfter = draw.Pick(r, 5*time.Second, 15*time.Second, p.ReplaceAfter)
		return nil
	},
	Inject: func(a *feature.Actor, f plan.Fault, _ *world.Machine) {
		p := a.Machines[anyObserver(a.World, f)]
		if world.StateOf[churning](a.World)[p.Index].Swap(true) {
			return
		}
		for again := true; again; again = a.Wait(draw.Between(a.Random, time.Second, 16*time.Second)) {
			if l := p.Running(); l != nil {
				a.Activate()
				away := draw.Pick(a.Random, draw.Between(a.Random, 200*time.Millisecond, 8*time.Second), f.For, time.Minute)
				draw.Pick(a.Random, endObserver, endObserver, endObserver, freezeObserver, cutOffObserver, fillObserver)(a, l, away)
			}
		}
	},
})

// anyObserver returns the machine of the observer that a fault hits.
func anyObserver(w *world.World, f plan.Fault) int {
	return len(w.Machines) - 1 - int(f.Dice%uint64(w.Plan.Observers))
}

// endObserver stops an observer, and starts another one on the old directory or on an empty one.
func endObserver(a *feature.Actor, l *world.Process, away time.Duration) {
	p, how := l.Machine, draw.Pick(a.Random, plan.Crash, plan.Kill, plan.Restart)
	a.LogEvent("the observer n%d is away for %v: %s", p.Index, away, how)
	stopNode(a.World, how, p, a.Random)
	a.Wait(away)
	p.Exclusive(func() {
		if a.Random.IntN(2) == 0 || p.Running() != nil || p.IsOut() {
			p.Start()
			return
		}
		a.LogEvent("the observer n%d returns with an empty directory", p.Index)
		p.LoseDisk(l.ID)
		p.Pod.Add(a.Random.Int64N(2))
		p.ReplaceDisk()
	})
}

// freezeObserver stands in for SIGSTOP: the connections stay open, and nothing is sent or stored.
func freezeObserver(a *feature.Actor, l *world.Process, away time.Duration) {
	a.LogEvent("the disk of the observer n%d hangs", l.Machine.Index)
	defer l.Disk.Hang()()
	cutOffObserver(a, l, away)
}

// cutOffObserver cuts an observer off from the other nodes. The programs still reach it.
func cutOffObserver(a *feature.Actor, l *world.Process, away time.Duration) {
	a.LogEvent("the observer n%d is cut off for %v", l.Machine.Index, away)
	ways := cutLinks(a.World, plan.Isolate, l.Machine.Index, a.Random)
	a.Cut(ways, 1)
	defer a.Cut(ways, -1)
	hasServed := l.Node.Health() == nil && readStale(a, l) == nil
	if a.Wait(away) && hasServed {
		err := readStale(a, l)
		if _, ails := l.Disk.Ailment(); l.Machine.Running() == l && l.Node.Err() == nil && !ails && !l.Disk.IsStalled() && a.DamagedMachines() == 0 {
			staleReadCheck.On(a.World, isolatedRead{l.Machine.Index, away, err})
		}
	}
}

// isolatedRead is a stale read through an observer that has been cut off for some time.
type isolatedRead struct {
	Node int
	For  time.Duration
	Err  error
}

var staleReadCheck = feature.NewCheck(feature.Check[isolatedRead]{
	Name: "observer-stale", Promise: 2, Rule: "an observer that is cut off answers stale reads",
	Holds: func(e isolatedRead) bool { return e.Err == nil }, Broken: isolatedRead{Err: context.DeadlineExceeded},
})

func readStale(a *feature.Actor, l *world.Process) error {
	ctx, cancel := context.WithTimeout(a.Ctx, 2*time.Second)
	defer cancel()
	_, err := quorate.Ask(ctx, l.Node, service.ReadProbe{}, quorate.Stale(time.Hour))
	return err
}

// fillObserver leaves an observer less disk space than it reserves.
func fillObserver(a *feature.Actor, l *world.Process, away time.Duration) {
	const free = 10 << 20
	a.LogEvent("the observer n%d is out of disk space for %v", l.Machine.Index, away)
	l.Machine.Hardware.Free.Store(free)
	defer l.Machine.Hardware.Free.CompareAndSwap(free, 0)
	a.Wait(away)
}
