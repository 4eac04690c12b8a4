package setting

import (
	"math/rand/v2"

	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// Either all machines have the same bandwidth, or one is slower than the others.
var _ = feature.Register(feature.Feature{
	Name: "bandwidth", Class: feature.ClassSetting,
	Draw: func(p *plan.Plan, r *rand.Rand) any {
		var all plan.Bandwidths
		slowest := draw.Pick[int64](r, 1, 2, 3, 5, 10, 20, 100, 1000)
		others := draw.Pick(r, slowest, 1000)
		for i := range all {
			all[i] = others
		}
		all[r.IntN(p.Nodes)] = slowest
		return all
	},
	Prepare: func(a *feature.Actor) {
		for i, rate := range plan.SettingOf[plan.Bandwidths](a.Plan, "bandwidth") {
			a.Net.LimitBandwidth(world.Host(i), rate*plan.Mbit)
		}
	},
})
