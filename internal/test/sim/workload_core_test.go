package sim_test

import (
	"math/rand/v2"
	"time"
)

// The workloads of core plans. simulation.run starts them, and they activate themselves.
var _ = []*feature{
	register(feature{name: "transactions", class: classWorkload}),
	register(feature{name: "ttls", class: classWorkload}),
	register(feature{name: "watches", class: classWorkload}),
	register(feature{name: "waiters", class: classWorkload, draw: func(p *plan, _ *rand.Rand) any {
		p.Queue = true
		return nil
	}}),
	register(feature{name: "elections", class: classWorkload, draw: func(p *plan, r *rand.Rand) any {
		p.Locks = pick(r, &lockPlan{1, true, 4 * time.Second}, &lockPlan{1, true, 8 * time.Second}, &lockPlan{2, false, 4 * time.Second})
		return *p.Locks
	}}),
}
