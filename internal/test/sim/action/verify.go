package action

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/test/sim/checker"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// The operator verifies the cluster through any node, again and again.
var _ = feature.Register(feature.Feature{
	Name: "verify", Class: feature.ClassAction,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		for end, again := a.Now()+f.For, true; again; again = a.Think(2*time.Second) && a.Now() < end {
			if l := target.Running(); l != nil {
				verifyThrough(a, l)
			}
		}
	},
})

// verifyThrough calls Node.Verify, and checks that it blames only damaged machines.
func verifyThrough(a *feature.Actor, l *world.Process) {
	ctx, cancel := context.WithTimeout(a.Quit, time.Minute)
	defer cancel()
	v, err := l.Node.Verify(ctx)
	if err != nil {
		return
	}
	a.Activate()
	checker.CheckComparison(a.World, l, v.Comparison)
	for _, m := range v.Members {
		for _, found := range m.Found {
			p := a.MachineOf(m.ID)
			// The text does not tell a suspicion from damage.
			checker.AlarmCheck.On(a.World, checker.Alarm{Node: p.Index, Report: "Verify finds: " + found, Justified: p.MayHaveDamage() || checker.MaySuspect(a.World)})
		}
	}
}
