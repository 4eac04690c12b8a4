package action

import (
	"fmt"
	"math/rand/v2"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
)

// The faults of core plans that are actions of an operator.
var _ = []*feature.Feature{
	feature.Register(feature.Feature{Name: "restarts", Class: feature.ClassAction, Kinds: []plan.Kind{plan.Restart}}),
	feature.Register(feature.Feature{Name: "transfers", Class: feature.ClassAction, NodesMin: 2, Kinds: []plan.Kind{plan.TransferLeader, plan.TransferLeader, plan.StaleProposal, plan.HigherTerm}}),
	feature.Register(feature.Feature{
		Name: "membership", Class: feature.ClassAction, Kinds: []plan.Kind{plan.Join, plan.Remove, plan.Move},
		Draw: func(p *plan.Plan, r *rand.Rand) any {
			p.Members, p.Spares = true, 1+r.IntN(2)
			return fmt.Sprint(p.Spares, " spare machines")
		},
	}),
	feature.Register(feature.Feature{
		Name: "level-upgrade", Class: feature.ClassAction, Kinds: []plan.Kind{plan.NewRelease, plan.NewRelease, plan.OldRelease, plan.Finish},
		Draw: func(p *plan.Plan, _ *rand.Rand) any {
			p.Levels = true
			return nil
		},
	}),
}
