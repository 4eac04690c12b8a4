package sim_test

import (
	"context"
	"time"
)

// The operator verifies the cluster through any node, again and again.
var _ = register(feature{
	name: "verify", class: classAction,
	inject: func(a *actor, f fault, target *machine) {
		for end, again := a.now()+f.For, true; again; again = a.think(2*time.Second) && a.now() < end {
			if l := target.running(); l != nil {
				verifyThrough(a, l)
			}
		}
	},
})

// verifyThrough calls Node.Verify, and checks that it blames only damaged machines.
func verifyThrough(a *actor, l *process) {
	ctx, cancel := context.WithTimeout(a.quit, time.Minute)
	defer cancel()
	v, err := l.node.Verify(ctx)
	if err != nil {
		return
	}
	a.activate()
	checkComparison(a.simulation, l, v.Comparison)
	for _, m := range v.Members {
		for _, found := range m.Found {
			p := a.machineOf(m.ID)
			// The text does not tell a suspicion from damage.
			alarmCheck.on(a.simulation, alarm{p.index, "Verify finds: " + found, p.mayHaveDamage() || maySuspect(a.simulation)})
		}
	}
}
