package fault

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

func injectLevelFault(w *world.World, f plan.Fault, p *world.Machine, dice *rand.Rand) {
	if !w.HasFormed() {
		return // with the new release it would begin at the next level
	}
	w.LeaveStoredLevel()
	w.Stats.CountFault(f.Kind)
	switch f.Kind {
	case plan.NewRelease:
		all := dice.IntN(2) == 0
		for _, q := range w.Machines {
			if all || q == p {
				q.Install(false)
			}
		}
	case plan.OldRelease:
		p.Install(true)
	case plan.Finish:
		// The entry is proposed after one to three round trips, and committed after another one.
		after, interrupt, percent := time.Duration(dice.Int64N(int64(10*w.Plan.Links.Delay))), dice.IntN(3), dice.IntN(101)
		other := w.Machines[dice.IntN(len(w.Machines))]
		w.Faults.Go(func() {
			world.Sleep(w.FaultsDone, after)
			if leader := w.Leader(); interrupt == 0 && leader >= 0 {
				other = w.Machines[leader]
			}
			if interrupt < 2 {
				other.Exclusive(func() {
					other.Crash(other.Running(), percent)
					if interrupt == 1 {
						other.OldLevel.Store(true)
					}
					other.Start()
				})
			}
		})
		_ = w.FinishUpgrade(p, f.For) // it may fail during faults
	}
}
