package sim_test

import (
	"math/rand/v2"
	"time"
)

// levelsOneIn is the share of plans with an upgrade.
const levelsOneIn = 3

// newLevelFaults returns the faults of an upgrade.
func newLevelFaults(r *rand.Rand, p Plan) (faults []Fault) {
	pause := Between(r, 300*time.Millisecond, 2*time.Second)
	for at := time.Second; at < p.Safety; at += pause/2 + time.Duration(r.Int64N(int64(pause))) {
		faults = append(faults, Fault{
			At: at, For: Between(r, 50*time.Millisecond, 2*time.Second), Kind: Pick(r, NewRelease, NewRelease, OldRelease, Finish, Finish),
			Target: r.IntN(p.Machines()), Dice: r.Uint64(),
		})
	}
	return faults
}
