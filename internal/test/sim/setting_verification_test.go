package sim_test

import (
	"cmp"
	"math/rand/v2"
	"time"
)

// verificationPlan is the fields VerifyInterval and VerifyBytesPerSecond of node.Config. Zero selects the default.
type verificationPlan struct {
	Interval       time.Duration
	BytesPerSecond int64
}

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

// newCoreVerification returns the setting of a core plan, which is short and must see many verifications.
func newCoreVerification(r *rand.Rand) verificationPlan {
	return verificationPlan{Interval: pick(r, 500*time.Millisecond, 2*time.Second, 5*time.Second)}
}

// detectionMax returns how long damage may stay unnoticed, in data of some size. A pass may have just gone by the damage,
// the next one follows after a pause, and a clock that was set back may double that pause.
func (v verificationPlan) detectionMax(bytes int64) time.Duration {
	pass := time.Duration(bytes) * time.Second / time.Duration(cmp.Or(v.BytesPerSecond, 2<<20))
	return 2*pass + cmp.Or(v.Interval, 2*time.Minute)*9/4
}
