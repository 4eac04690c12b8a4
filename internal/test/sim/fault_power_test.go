package sim_test

import (
	"math/rand/v2"
	"time"
)

// restartNode stops a node and starts another one on its disk.
func restartNode(w *World, f Fault, p *Machine, dice *rand.Rand) {
	percent := dice.IntN(101)
	p.Exclusive(func() {
		l := p.Running()
		if l == nil {
			return
		}
		w.Stats.CountFault(f.Kind)
		switch f.Kind {
		case Crash:
			p.Crash(l, percent)
		case Kill:
			p.Crash(l, 100)
			for _, q := range w.Machines {
				w.Net.Break(Host(p.Index), Host(q.Index))
			}
		case Restart:
			p.CloseNode(2 * time.Second)
		}
	})
	Sleep(w.FaultsDone, f.For)
	p.Exclusive(p.Start)
}

// powerOutage cuts the power of all nodes at once.
func powerOutage(w *World, f Fault, dice *rand.Rand) {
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
	Sleep(w.FaultsDone, f.For)
	for _, p := range w.Machines {
		wait := time.Duration(dice.Int64N(int64(time.Second)))
		w.Faults.Go(func() {
			Sleep(w.FaultsDone, wait)
			p.Exclusive(p.Start)
		})
	}
}

// suspendMachine stops the boot clock of a machine, unless it counts suspension.
func suspendMachine(w *World, f Fault, p *Machine) {
	w.Stats.CountFault(f.Kind)
	p.Clock.Suspend(false)
	w.Disturb(f.For)
	w.SuspendedTime.Add(int64(f.For))
	w.AfterFault(f.For, p.Clock.Resume)
}
