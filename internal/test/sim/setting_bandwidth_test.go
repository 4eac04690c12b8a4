package sim_test

import "math/rand/v2"

// Either all machines have the same bandwidth, or one is slower than the others.
var _ = Register(Feature{
	Name: "bandwidth", Class: ClassSetting,
	Draw: func(p *Plan, r *rand.Rand) any {
		var all Bandwidths
		slowest := Pick[int64](r, 1, 2, 3, 5, 10, 20, 100, 1000)
		others := Pick(r, slowest, 1000)
		for i := range all {
			all[i] = others
		}
		all[r.IntN(p.Nodes)] = slowest
		return all
	},
	Prepare: func(a *Actor) {
		for i, rate := range SettingOf[Bandwidths](a.Plan, "bandwidth") {
			a.Net.LimitBandwidth(Host(i), rate*Mbit)
		}
	},
})
