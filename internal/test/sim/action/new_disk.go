package action

import (
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/fault"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// A machine is switched off, and returns later with an empty disk.
var _ = feature.Register(feature.Feature{
	Name: "new-disk", Class: feature.ClassAction, NodesMin: 3,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		if !a.LockMembers() {
			return
		}
		defer a.UnlockMembers()
		target.Exclusive(func() {
			l := target.Running()
			if l == nil || !a.MayLose(l.ID) {
				return
			}
			a.Activate()
			target.Crash(l, 0)
			target.LoseDisk(l.ID)
			a.Wait(min(f.For, 20*time.Second+draw.Within(a.Random, 5*time.Second)))
			target.ReplaceDisk()
		})
		fault.UntilSilent(a.World)
	},
})
