package sim_test

import "math/rand/v2"

// Either all machines have the same bandwidth, or one is slower than the others.
var _ = register(feature{
	name: "bandwidth", class: classSetting,
	draw: func(p *plan, r *rand.Rand) any {
		var all bandwidths
		slowest := pick[int64](r, 1, 2, 3, 5, 10, 20, 100, 1000)
		others := pick(r, slowest, 1000)
		for i := range all {
			all[i] = others
		}
		all[r.IntN(p.Nodes)] = slowest
		return all
	},
	prepare: func(a *actor) {
		for i, rate := range settingOf[bandwidths](a.plan, "bandwidth") {
			a.net.LimitBandwidth(host(i), rate*mbit)
		}
	},
})
