package setting

import (
	"math/rand/v2"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/server"
)

// The workload large-values then stores values just below the limit.
var _ = feature.Register(feature.Feature{
	Name: "size-limit", Class: feature.ClassSetting,
	Draw: func(p *plan.Plan, _ *rand.Rand) any { return p.SizeLimit() },
	Configure: func(l *world.Process, config *server.Config) {
		config.Node.ArgsBytesMax = l.Machine.World.Plan.SizeLimit()
	},
})
