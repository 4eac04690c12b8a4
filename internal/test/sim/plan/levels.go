package plan

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
)

// levelsOneIn is the share of plans with an upgrade.
const levelsOneIn = 3

// newLevelFaults returns the faults of an upgrade.
func newLevelFaults(r *rand.Rand, p Plan) (faults []Fault) {
	pause := draw.Between(r, 300*time.Millisecond, 2*time.Second)
	for at := time.Second; at < p.Safety; at += pause/2 + time.Duration(r.Int64N(int64(pause))) {
		faults = append(faults, Fault{
			At: at, For: draw.Between(r, 50*time.Millisecond, 2*time.Second), Kind: draw.Pick(r, NewRelease, NewRelease, OldRelease, Finish, Finish),
			Target: r.IntN(p.Machines()), Dice: r.Uint64(),
		})
	}
	return faults
}
