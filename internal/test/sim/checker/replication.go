package checker

import (
	"time"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// stuckFollower is a follower that stores nothing new, although its leader has more, and the two reach each other.
type stuckFollower struct {
	Node       int
	For, Limit time.Duration
	// Received is the MiB that were sent to its machine during that time.
	Received float64
}

var catchUpCheck = feature.NewCheck(feature.Check[stuckFollower]{
	Name: "catch-up", Promise: 8, Rule: "a follower makes progress on any link",
	Holds: func(e stuckFollower) bool { return e.For <= e.Limit }, Sound: stuckFollower{For: 1, Limit: 2}, Broken: stuckFollower{For: 3, Limit: 2},
})

// followerProgress is the last moment at which a follower advanced, or did not have to.
type followerProgress struct {
	at          time.Duration
	term, index uint64
	received    int64
}

var _ = feature.Register(feature.Feature{Name: "catch-up", Class: feature.ClassChecker, Observe: func(w *world.World) func(*world.Observation) {
	var progress [plan.MachinesMax]followerProgress
	return func(o *world.Observation) {
		for l, s := range o.Statuses {
			i := l.Machine.Index
			_, received := w.Net.Traffic(world.Host(i))
			last := &progress[i]
			if !mustCatchUp(o, l) || s.LastIndex != last.index || o.Term != last.term || o.Changed == o.Now {
				*last = followerProgress{o.Now, o.Term, s.LastIndex, received}
			}
			// One append or snapshot may also consist of small values, but has no more bytes than the whole log.
			receiving := time.Duration(min(received-last.received, w.EntryBytes.Load())) * time.Second / time.Duration(w.Plan.SlowestRate())
			// The leader's link also carries its replies, which take up to a third of it while blocked clients retry.
			sending := w.Plan.TransferTime(world.StateOf[world.LargeValues](w).Offered.Load()) * 3 / 2
			limit := plan.ServeMax + 20*o.Slowest + max(receiving, sending)
			catchUpCheck.On(w, stuckFollower{i, o.Now - last.at, limit, mebibytes(received - last.received)})
		}
	}
}})

// mustCatchUp reports whether a node lags behind its leader, and no fault excuses that.
func mustCatchUp(o *world.Observation, l *world.Process) bool {
	if o.Leader == nil {
		return false
	}
	s, both := o.Statuses[l], world.MachineSet(1<<l.Machine.Index|1<<o.Leader.Machine.Index)
	return s.Leader == o.Leader.ID && s.LastIndex < o.Statuses[o.Leader].LastIndex && o.IsConnected(both) && (o.Full|o.Stalled|o.Unsourced)&both == 0
}
