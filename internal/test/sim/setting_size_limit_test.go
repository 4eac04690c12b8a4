package sim_test

import (
	"math/rand/v2"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/server"
)

// The workload large-values then stores values just below the limit. The old release of an upgrade has the default.
var _ = register(feature{
	name: "size-limit", class: classSetting,
	draw: func(p *plan, _ *rand.Rand) any { return p.sizeLimit() },
	configure: func(l *process, config *server.Config) {
		if l.levelMax >= level.LargeRows {
			config.Node.ArgsBytesMax = l.machine.sim.plan.sizeLimit()
		}
	},
})
