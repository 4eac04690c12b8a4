package sim_test

import (
	"sync/atomic"
	"time"
)

// flappers counts, for each machine, the faults that make it come and go.
type flappers [MachinesMax]atomic.Int32

// A machine loses its network periodically, until all faults end.
var _ = Register(Feature{
	Name: "flapping", Class: ClassFault, NodesMin: 2,
	Inject: func(a *Actor, _ Fault, target *Machine) {
		count := &StateOf[flappers](a.World)[target.Index]
		defer count.Add(-1)
		if count.Add(1) > 1 {
			return
		}
		a.Activate()
		away, present := 4*time.Second+Within(a.Random, 2*time.Second), Pick(a.Random, 3*time.Second, 15*time.Second, 25*time.Second)
		a.LogEvent("n%d is away for %v, and present for %v", target.Index, away, present)
		ways := cutLinks(a.World, Isolate, target.Index, a.Random)
		for again := true; again; again = a.Wait(present) {
			a.Cut(ways, 1)
			a.Wait(away)
			a.Cut(ways, -1)
		}
	},
})

// FlappingMachines returns the machines that come and go.
func FlappingMachines(w *World) (set MachineSet) {
	for i := range w.Machines {
		if StateOf[flappers](w)[i].Load() > 0 {
			set |= 1 << i
		}
	}
	return set
}
