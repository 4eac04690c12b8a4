package fault

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// restartNode stops a node and starts another one on its disk.
func restartNode(w *world.World, f plan.Fault, p *world.Machine, dice *rand.Rand) {
	stopNode(w, f.Kind, p, dice)
	world.Sleep(w.FaultsDone, f.For)
	p.Exclusive(p.Start)
}

// stopNode cuts the power of a node, kills it or closes it.
func stopNode(w *world.World, how plan.Kind, p *world.Machine, dice *rand.Rand) {
	percent := dice.IntN(101)
	p.Exclusive(func() {
		l := p.Running()
		if l == nil {
			return
		}
		w.Stats.CountFault(how)
		switch how {
		case plan.Crash:
			p.Crash(l, percent)
		case plan.Kill:
			p.Crash(l, 100)
			for _, q := range w.Machines {
				w.Net.Break(world.Host(p.Index), world.Host(q.Index))
			}
		case plan.Restart:
			p.CloseNode(2 * time.Second)
		}
	})
}

// powerOutage cuts the power of all nodes at once.
func powerOutage(w *world.World, f plan.Fault, dice *rand.Rand) {
	for _, p := range w.Machines {
		p.StartStop <- struct{}{}
	}
	w.Stats.CountFault(f.Kind)
	for _, p := range w.Machines {
		if l := p.Running(); l != nil {
			l.Ended.Store(true)
		}
	}
	for _, p := range w.Machines {
		p.Crash(p.Running(), dice.IntN(101))
		<-p.StartStop
	}
	if w.Plan.IdlePeriods == nil {
		// Some nodes may lack a note of the newest stamp.
		w.OutageTime.Add(int64(f.For + time.Minute))
	}
	world.Sleep(w.FaultsDone, f.For)
	for _, p := range w.Machines {
		wait := time.Duration(dice.Int64N(int64(time.Second)))
		w.Faults.Go(func() {
			world.Sleep(w.FaultsDone, wait)
			p.Exclusive(p.Start)
		})
	}
}

// suspendMachine stops the boot clock of a machine, unless it counts suspension.
func suspendMachine(w *world.World, f plan.Fault, p *world.Machine) {
	w.Stats.CountFault(f.Kind)
	p.Clock.Suspend(false)
	w.Disturb(f.For)
	w.SuspendedTime.Add(int64(f.For))
	w.AfterFault(f.For, p.Clock.Resume)
}
