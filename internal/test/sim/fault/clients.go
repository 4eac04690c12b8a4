package fault

import (
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// Again and again, the replies of a node are lost for a moment, and then the connections of all programs to it break.
var _ = feature.Register(feature.Feature{
	Name: "lost-replies", Class: feature.ClassFault,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		a.Activate()
		from := world.Host(target.Index)
		for end := a.Now() + min(f.For, 20*time.Second); a.Now() < end && a.Wait(draw.Between(a.Random, 50*time.Millisecond, time.Second)); {
			names, lost := a.ProgramNames(), draw.Between(a.Random, 100*time.Millisecond, 2*time.Second)
			a.Disturb(lost)
			for _, name := range names {
				a.Net.CutOneWay(from, name)
			}
			a.Wait(lost)
			for _, name := range names {
				a.Net.Break(from, name)
				a.Net.HealOneWay(from, name)
			}
		}
	},
})
