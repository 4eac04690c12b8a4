package sim_test

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/state/statemachine"
)

// The faults of core plans, in groups that a product plan draws together.
var _ = []*feature{
	register(feature{name: "partitions", class: classFault, nodesMin: 2, kinds: []kind{isolate, isolate, oneWay, split, partial, bridged, ring}}),
	register(feature{name: "broken-links", class: classFault, nodesMin: 2, kinds: []kind{reset, firewall, largeLost, refusedEntry}}),
	register(feature{name: "latency", class: classFault, nodesMin: 2, kinds: []kind{slowLink, ailingLinks, allLinksSlow}}),
	register(feature{name: "crashes", class: classFault, kinds: []kind{crash, crash, kill, kill, outage, failDisk}}),
	register(feature{name: "clocks", class: classFault, kinds: []kind{setClock, suspend}}),
	register(feature{name: "lost-logs", class: classFault, nodesMin: 3, kinds: []kind{replace, loseWAL, corrupt, rollback, loseDirectory}}),
	register(feature{
		name: "entries-in-flight", class: classFault, nodesMin: 3, kinds: windowKinds,
		draw: func(p *plan, r *rand.Rand) any {
			p.Window = pick(r, 2, statemachine.WindowMax)
			return p.Window
		},
	}),
}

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

// Long faults of other features then make a standby replace a voter.
var _ = register(feature{
	name: "quick-replacement", class: classSetting,
	draw: func(p *plan, r *rand.Rand) any {
		p.ReplaceAfter = pick(r, 5*time.Second, 15*time.Second)
		return p.ReplaceAfter
	},
})
