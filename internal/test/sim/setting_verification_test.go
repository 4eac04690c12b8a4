package sim_test

import (
	"math/rand/v2"
	"time"
)

var _ = register(feature{
	name: "verification", class: classSetting,
	draw: func(p *plan, r *rand.Rand) any {
		p.Verification = verificationPlan{
			Interval:       pick(r, 2*time.Second, 5*time.Second, 5*time.Second, 20*time.Second, 0),
			BytesPerSecond: pick[int64](r, 256<<10, 0, 0, 64<<20),
		}
		return p.Verification
	},
})
