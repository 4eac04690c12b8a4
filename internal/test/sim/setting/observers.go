package setting

import (
	"math/rand/v2"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
)

// Further machines run observers. The programs call them like all other servers, and a third of all faults and actions aim at them.
var _ = feature.Register(feature.Feature{
	Name: "observers", Class: feature.ClassSetting,
	Draw: func(p *plan.Plan, r *rand.Rand) any {
		p.Observers = min(1+r.IntN(3), plan.MachinesMax-p.Machines()) // the feature membership has drawn its spares
		return p.Observers
	},
})
