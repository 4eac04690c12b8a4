package sim_test

import (
	"math/rand/v2"
	"time"
)

var _ = Register(Feature{
	Name: "verification", Class: ClassSetting,
	Draw: func(p *Plan, r *rand.Rand) any {
		p.Verification = Verification{
			Interval:       Pick(r, 2*time.Second, 5*time.Second, 5*time.Second, 20*time.Second, 0),
			BytesPerSecond: Pick[int64](r, 256<<10, 0, 0, 64<<20),
		}
		return p.Verification
	},
})
