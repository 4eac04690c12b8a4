package sim_test

import (
	"sync/atomic"
	"time"
)

// flappers counts, for each machine, the faults that make it come and go.
type flappers [machinesMax]atomic.Int32

// A machine loses its network periodically, until all faults end.
var _ = register(feature{
	name: "flapping", class: classFault, nodesMin: 2,
	inject: func(a *actor, _ fault, target *machine) {
		count := &stateOf[flappers](a.simulation)[target.index]
		defer count.Add(-1)
		if count.Add(1) > 1 {
			return
		}
		a.activate()
		away, present := 4*time.Second+within(a.random, 2*time.Second), pick(a.random, 3*time.Second, 15*time.Second, 25*time.Second)
		a.logEvent("n%d is away for %v, and present for %v", target.index, away, present)
		ways := cutLinks(a.simulation, isolate, target.index, a.random)
		for again := true; again; again = a.wait(present) {
			a.cut(ways, 1)
			a.wait(away)
			a.cut(ways, -1)
		}
	},
})

// flappingMachines returns the machines that come and go.
func flappingMachines(w *simulation) (set machineSet) {
	for i := range w.machines {
		if stateOf[flappers](w)[i].Load() > 0 {
			set |= 1 << i
		}
	}
	return set
}
