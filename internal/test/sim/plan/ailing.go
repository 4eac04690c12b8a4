package plan

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
)

// In an ailing plan one fault lasts for 15 s or more, on the leader or on a follower, perhaps beside a
// dead node. Nothing else disturbs the cluster, so the bounds of checker/liveness.go are tight.

// ailingOneIn is the share of ailing plans. Their kinds take turns, so that few seeds have all of them.
const ailingOneIn = 5

// newAilingPlan turns a plan into the ailing one with a number.
func newAilingPlan(r *rand.Rand, p Plan, number uint64) Plan {
	k := ailingKinds[number%uint64(len(ailingKinds))]
	p.Ailing, p.Kinds = true, []Kind{k}
	p.Nodes, p.ElectionTimeout = draw.Pick(r, 3, 3, 5), time.Second
	p.Clocks = newClocks(r, p.Nodes)
	p.Load.Clients, p.Load.Think, p.Load.Slow = min(p.Load.Clients, 3), 500*time.Millisecond, false
	// The run is long, and frequent flushes would take most of its real time.
	p.SnapshotEntries, p.SegmentBytes, p.MemtableBytes = max(p.SnapshotEntries, 100), 1<<20, 32<<20
	p.Links = Links{Delay: draw.Between(r, 50*time.Microsecond, 10*time.Millisecond)}
	p.Links.Jitter = p.Links.Delay * time.Duration(r.IntN(3)) / 2
	f := Fault{
		At: 6*time.Second + draw.Within(r, time.Second), For: 17*time.Second + draw.Within(r, 2*time.Second), Kind: k,
		Target: r.IntN(p.Nodes), Aim: draw.Pick(r, "leader", "leader", "follower"), Dice: r.Uint64(),
	}
	everywhere := k == AllDisksSlow || k == AllLinksSlow
	if r.IntN(3) == 0 && !everywhere {
		for range p.Nodes {
			p.Priorities = append(p.Priorities, r.IntN(3))
		}
		// The preferred node leads before the fault, and has time to return after it.
		f.At, f.For, p.Safety = f.At+PriorityTimeouts*p.ElectionTimeout, f.For+6*time.Second, (PriorityTimeouts+1)*p.ElectionTimeout
		if k == LargeLost {
			f.For += LostSnapshotTime
		}
	} else {
		p.Safety = 8 * time.Second
	}
	switch k {
	case HungReads:
		p.SnapshotEntries = 40 // each snapshot moves the rows to the disk
		// The leader checks the time of a command 200 times in this period, under a mutex that a read
		// holds. Waiting for a mutex stops virtual time, so no check may happen during the fault.
		p.CallTimeout = 200 * time.Minute
		p.Safety += 5 * time.Second // until the rows are on the disk
	case HigherTerm:
		f.Aim, f.For = "follower", f.For+8*time.Second
	}
	// One of three nodes leaves no healthy majority, but the rest must still be honest about it.
	if p.Nodes == 5 && r.IntN(2) == 0 || k != HigherTerm && k != FullDisk && r.IntN(8) == 0 {
		before := draw.Between(r, 100*time.Millisecond, 2*time.Second)
		p.Faults = append(p.Faults, Fault{
			At: f.At - before, For: f.For + before, Kind: draw.Pick(r, Crash, Kill), Target: r.IntN(p.Nodes), Aim: "follower", Dice: r.Uint64(),
		})
	}
	p.Faults = append(p.Faults, f)
	p.Safety += f.At + f.For
	return p
}

// PacketBytesMax is the largest write that passes a path that loses large ones.
const PacketBytesMax = 1400
