package sim_test

import (
	"context"
	"time"
)

// The operator verifies the cluster through any node, again and again.
var _ = Register(Feature{
	Name: "verify", Class: ClassAction,
	Inject: func(a *Actor, f Fault, target *Machine) {
		for end, again := a.Now()+f.For, true; again; again = a.Think(2*time.Second) && a.Now() < end {
			if l := target.Running(); l != nil {
				verifyThrough(a, l)
			}
		}
	},
})

// verifyThrough calls Node.Verify, and checks that it blames only damaged machines.
func verifyThrough(a *Actor, l *Process) {
	ctx, cancel := context.WithTimeout(a.Quit, time.Minute)
	defer cancel()
	v, err := l.Node.Verify(ctx)
	if err != nil {
		return
	}
	a.Activate()
	CheckComparison(a.World, l, v.Comparison)
	for _, m := range v.Members {
		for _, found := range m.Found {
			p := a.MachineOf(m.ID)
			// The text does not tell a suspicion from damage.
			AlarmCheck.On(a.World, Alarm{Node: p.Index, Report: "Verify finds: " + found, Justified: p.MayHaveDamage() || MaySuspect(a.World)})
		}
	}
}
