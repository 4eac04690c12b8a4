package setting

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
)

var _ = feature.Register(feature.Feature{
	Name: "verification", Class: feature.ClassSetting,
	Draw: func(p *plan.Plan, r *rand.Rand) any {
		p.Verification = plan.Verification{
			Interval:       draw.Pick(r, 2*time.Second, 5*time.Second, 5*time.Second, 20*time.Second, 0),
			BytesPerSecond: draw.Pick[int64](r, 256<<10, 0, 0, 64<<20),
		}
		return p.Verification
	},
})
