package sim_test

import (
	"math/rand/v2"
	"time"
)

func injectLevelFault(w *simulation, f fault, p *machine, dice *rand.Rand) {
	if !w.hasFormed() {
		return // with the new release it would begin at the next level
	}
	w.stats.countFault(f.Kind)
	switch f.Kind {
	case newRelease:
		all := dice.IntN(2) == 0
		for _, q := range w.machines {
			if all || q == p {
				q.install(false)
			}
		}
	case oldRelease:
		p.install(true)
	case finish:
		// The entry is proposed after one to three round trips, and committed after another one.
		after, interrupt, percent := time.Duration(dice.Int64N(int64(10*w.plan.Links.Delay))), dice.IntN(3), dice.IntN(101)
		other := w.machines[dice.IntN(len(w.machines))]
		w.faults.Go(func() {
			sleep(w.faultsDone, after)
			if leader := w.leader(); interrupt == 0 && leader >= 0 {
				other = w.machines[leader]
			}
			if interrupt < 2 {
				other.exclusive(func() {
					other.crash(other.running(), percent)
					if interrupt == 1 {
						other.firstLevel.Store(true)
					}
					other.start()
				})
			}
		})
		_ = w.finishUpgrade(p, f.For) // it may fail during faults
	}
}
