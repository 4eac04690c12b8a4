package sim_test

import (
	"math/rand/v2"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/server"
)

// The workload large-values then stores values just below the limit. The old release of an upgrade has the default.
var _ = Register(Feature{
	Name: "size-limit", Class: ClassSetting,
	Draw: func(p *Plan, _ *rand.Rand) any { return p.SizeLimit() },
	Configure: func(l *Process, config *server.Config) {
		if l.LevelMax >= level.LargeRows {
			config.Node.ArgsBytesMax = l.Machine.World.Plan.SizeLimit()
		}
	},
})
