package sim_test

import (
	"math/rand/v2"
	"time"
)

// restartNode stops a node and starts another one on its disk.
func restartNode(w *simulation, f fault, p *machine, dice *rand.Rand) {
	percent := dice.IntN(101)
	p.exclusive(func() {
		l := p.running()
		if l == nil {
			return
		}
		w.stats.countFault(f.Kind)
		switch f.Kind {
		case crash:
			p.crash(l, percent)
		case kill:
			p.crash(l, 100)
			for _, q := range w.machines {
				w.net.Break(host(p.index), host(q.index))
			}
		case restart:
			p.closeNode(2 * time.Second)
		}
	})
	sleep(w.faultsDone, f.For)
	p.exclusive(p.start)
}

// powerOutage cuts the power of all nodes at once.
func powerOutage(w *simulation, f fault, dice *rand.Rand) {
	for _, p := range w.machines {
		p.startStop <- struct{}{}
	}
	w.stats.countFault(f.Kind)
	for _, p := range w.machines {
		if l := p.running(); l != nil {
			l.ended.Store(true)
		}
	}
	for _, p := range w.machines {
		p.crash(p.running(), dice.IntN(101))
		<-p.startStop
	}
	if w.plan.IdlePeriods == nil {
		// Some nodes may lack a note of the newest stamp.
		w.outageTime.Add(int64(f.For + time.Minute))
	}
	sleep(w.faultsDone, f.For)
	for _, p := range w.machines {
		wait := time.Duration(dice.Int64N(int64(time.Second)))
		w.faults.Go(func() {
			sleep(w.faultsDone, wait)
			p.exclusive(p.start)
		})
	}
}

// suspendMachine stops the boot clock of a machine, unless it counts suspension.
func suspendMachine(w *simulation, f fault, p *machine) {
	w.stats.countFault(f.Kind)
	p.clock.suspend(false)
	w.disturb(f.For)
	w.suspendedTime.Add(int64(f.For))
	w.afterFault(f.For, p.clock.resume)
}
