package sim_test

import (
	"fmt"
	"math/rand/v2"
)

// The faults of core plans that are actions of an operator.
var _ = []*Feature{
	Register(Feature{Name: "restarts", Class: ClassAction, Kinds: []Kind{Restart}}),
	Register(Feature{Name: "transfers", Class: ClassAction, NodesMin: 2, Kinds: []Kind{TransferLeader, TransferLeader, StaleProposal, HigherTerm}}),
	Register(Feature{
		Name: "membership", Class: ClassAction, Kinds: []Kind{Join, Remove, Move},
		Draw: func(p *Plan, r *rand.Rand) any {
			p.Members, p.Spares = true, 1+r.IntN(2)
			return fmt.Sprint(p.Spares, " spare machines")
		},
	}),
	Register(Feature{
		Name: "level-upgrade", Class: ClassAction, Kinds: []Kind{NewRelease, NewRelease, OldRelease, Finish},
		Draw: func(p *Plan, _ *rand.Rand) any {
			p.Levels = true
			return nil
		},
	}),
}
