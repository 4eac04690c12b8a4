package sim_test

import "time"

// stuckFollower is a follower that stores nothing new, although its leader has more, and the two reach each other.
type stuckFollower struct {
	Node       int
	For, Limit time.Duration
	// Received is the MiB that were sent to its machine during that time.
	Received float64
}

var catchUpCheck = newCheck(check[stuckFollower]{
	name: "catch-up", promise: 8, rule: "a follower makes progress on any link",
	holds: func(e stuckFollower) bool { return e.For <= e.Limit }, sound: stuckFollower{For: 1, Limit: 2}, broken: stuckFollower{For: 3, Limit: 2},
})

// followerProgress is the last moment at which a follower advanced, or did not have to.
type followerProgress struct {
	at          time.Duration
	term, index uint64
	received    int64
}

var _ = register(feature{name: "catch-up", class: classChecker, observe: func(w *simulation) func(*observation) {
	var progress [machinesMax]followerProgress
	return func(o *observation) {
		for l, s := range o.statuses {
			i := l.machine.index
			_, received := w.net.Traffic(host(i))
			last := &progress[i]
			if !mustCatchUp(o, l) || s.LastIndex != last.index || o.term != last.term || o.changed == o.now {
				*last = followerProgress{o.now, o.term, s.LastIndex, received}
			}
			// One append or snapshot may also consist of small values, but has no more bytes than the whole log.
			receiving := time.Duration(min(received-last.received, w.entryBytes.Load())) * time.Second / time.Duration(w.plan.slowestRate())
			limit := serveMax + 20*o.slowest + max(receiving, w.plan.transferTime(stateOf[largeValues](w).offered.Load()))
			catchUpCheck.on(w, stuckFollower{i, o.now - last.at, limit, mebibytes(received - last.received)})
		}
	}
}})

// mustCatchUp reports whether a node lags behind its leader, and no fault excuses that.
func mustCatchUp(o *observation, l *process) bool {
	if o.leader == nil {
		return false
	}
	s, both := o.statuses[l], machineSet(1<<l.machine.index|1<<o.leader.machine.index)
	return s.Leader == o.leader.id && s.LastIndex < o.statuses[o.leader].LastIndex && o.isConnected(both) && (o.full|o.stalled|o.unsourced)&both == 0
}
