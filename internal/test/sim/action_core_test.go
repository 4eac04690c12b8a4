package sim_test

import (
	"fmt"
	"math/rand/v2"
)

// The faults of core plans that are actions of an operator.
var _ = []*feature{
	register(feature{name: "restarts", class: classAction, kinds: []kind{restart}}),
	register(feature{name: "transfers", class: classAction, nodesMin: 2, kinds: []kind{transferLeader, transferLeader, staleProposal, higherTerm}}),
	register(feature{
		name: "membership", class: classAction, kinds: []kind{join, remove, move},
		draw: func(p *plan, r *rand.Rand) any {
			p.Members, p.Spares = true, 1+r.IntN(2)
			return fmt.Sprint(p.Spares, " spare machines")
		},
	}),
	register(feature{
		name: "level-upgrade", class: classAction, kinds: []kind{newRelease, newRelease, oldRelease, finish},
		draw: func(p *plan, _ *rand.Rand) any {
			p.Levels = true
			return nil
		},
	}),
}
