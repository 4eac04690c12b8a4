package plan

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
)

// Log time is hard to keep when nothing is written for long and the leader then changes. A plan with
// idle periods has one event at the end of each, followed at once by locks and calls with ids. There
// are no other faults, so keys must expire on time.

// idleOneIn is the share of plans with idle periods: one in five.
const idleOneIn = 5

// IdlePeriod is a time without writes, with the event at its end.
type IdlePeriod struct {
	// Idle is how long nothing is written, Down how long nodes are down.
	Idle, Down time.Duration
	// End is a kind of fault: restart or crash of the leader, restart or outage of all nodes,
	// transfer of leadership, setting all wall clocks, or suspension of all machines.
	End Kind
	// All makes a restart one of all nodes. With a suspension it means that only the leader is
	// suspended, does not count that, and dies right after the next lock: its time was behind what
	// the others know.
	All bool
	// TTL is that of the lock before the period, After that of the lock after it.
	TTL, After time.Duration
	Dice       uint64
}

func newIdlePlan(r *rand.Rand, p Plan) Plan {
	p.ElectionTimeout, p.Load.Slow = time.Second, false
	p.Links.Stalls = 0
	if r.IntN(2) == 0 {
		p.Nodes, p.Clocks = 3, newClocks(r, 3)
	}
	for range 2 + r.IntN(4) {
		n := IdlePeriod{
			Idle: draw.Pick(r, 0, 12*time.Second, 20*time.Second, 20*time.Second, time.Minute, 5*time.Minute), Down: draw.Pick(r, time.Millisecond, 10*time.Second, time.Hour),
			End: draw.Pick(r, Restart, Restart, Crash, Outage, TransferLeader, SetClock, Suspend, Suspend), All: r.IntN(3) == 0,
			After: draw.Between(r, time.Second, time.Minute), Dice: r.Uint64(),
		}
		if n.End == Suspend {
			n.Down = draw.Pick(r, 10*time.Second, time.Minute) // its goroutines continue, which takes real time
			n.All = r.IntN(2) == 0
		}
		switch r.IntN(30) {
		case 0:
			n.Idle = time.Hour
		case 1, 2, 3, 4, 5, 6:
			// The others have the newest entry, but do not know yet that it is committed.
			n.Idle, n.End, n.All = 0, Crash, false
		}
		// The key expires during the period or soon after: running nodes cost real time.
		night := n.Idle + n.Down + time.Second
		n.TTL = draw.Pick(r, time.Duration(r.Int64N(int64(night)))+time.Second, night+draw.Between(r, time.Second, time.Minute))
		p.IdlePeriods = append(p.IdlePeriods, n)
	}
	return p
}
