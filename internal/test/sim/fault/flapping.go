package fault

import (
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// flappers counts, for each machine, the faults that make it come and go.
type flappers [plan.MachinesMax]atomic.Int32

// A machine loses its network periodically, until all faults end.
var _ = feature.Register(feature.Feature{
	Name: "flapping", Class: feature.ClassFault, NodesMin: 2,
	Inject: func(a *feature.Actor, _ plan.Fault, target *world.Machine) {
		count := &world.StateOf[flappers](a.World)[target.Index]
		defer count.Add(-1)
		if count.Add(1) > 1 {
			return
		}
		a.Activate()
		away, present := 4*time.Second+draw.Within(a.Random, 2*time.Second), draw.Pick(a.Random, 3*time.Second, 15*time.Second, 25*time.Second)
		a.LogEvent("n%d is away for %v, and present for %v", target.Index, away, present)
		ways := cutLinks(a.World, plan.Isolate, target.Index, a.Random)
		for again := true; again; again = a.Wait(present) {
			a.Cut(ways, 1)
			a.Wait(away)
			a.Cut(ways, -1)
		}
	},
})

// FlappingMachines returns the machines that come and go.
func FlappingMachines(w *world.World) (set world.MachineSet) {
	for i := range w.Machines {
		if world.StateOf[flappers](w)[i].Load() > 0 {
			set |= 1 << i
		}
	}
	return set
}
