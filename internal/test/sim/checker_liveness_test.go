package sim_test

import (
	"slices"
	"time"

	"github.com/quorate/quorate/node"
)

// The bounds of liveness, in election timeouts. docs/internals/testing.md has the checks.
const (
	// serveTimeouts is how long after the last change of the faults a healthy majority serves.
	serveTimeouts = 5
	// campaignTimeouts is how much an election may add. raft draws its timeouts, and votes can split.
	campaignTimeouts = 6
	// callTimeouts is how long a call takes in an ailing plan, once the cluster has had time to react. It is
	// more than a handover by priority takes, and less than a forwarded write on links of 400 ms.
	callTimeouts = 1.5
	// detectTimeouts is how long a node may say that it is ready while a call through it waits.
	detectTimeouts = 7
	// unreadyTimeouts is how long a node that must serve may say that it is not ready, after serveTimeouts.
	unreadyTimeouts = 2
	// cooldownTimeouts is how long a preferred node may wait after it has lost leadership, with the time to notice that.
	cooldownTimeouts = 30 + 4
	// observeTimeouts is how long a new leader observes a preferred node, with the time to hand over.
	observeTimeouts = 10 + 2
)

// liveness is what the samples have shown in the current period. Only sampleNodes uses it.
type liveness struct {
	period
	// campaigning is for how long a node that must serve has been a candidate.
	campaigning time.Duration
	// misleading is for how long each node has said that it is ready, while the probe that began at waitingSince waits.
	misleading, waitingSince [machinesMax]time.Duration
	// unready is for how long each node has said that it is not ready, although it must be.
	unready [machinesMax]time.Duration
	// electedAt is when the leader was first seen to lead. elected holds the nodes that took over in this period.
	electedAt time.Duration
	elected   machineSet
}

// checkLiveness checks that nodes serve while there are faults. statuses holds the sample of each running node.
func checkLiveness(w *simulation, statuses map[*process]node.Status) {
	disturbed := w.disturbanceEnd()
	p := stateOf[liveness](w)
	if c := w.condition(); c != p.condition || disturbed > p.began {
		*p = liveness{period: period{condition: c, must: c.mustServe(), began: w.now(), leader: p.leader, term: p.term}, electedAt: p.electedAt}
	}
	if w.plan.Ailing && p.must == 0 {
		w.servingSince.Store(int64(w.now())) // a leader may confirm reads, and yet commit nothing
	}
	campaigns := false
	for l, s := range statuses {
		campaigns = campaigns || s.Role == node.Candidate && p.must.has(l.machine.index)
		if s.Role == node.Leader {
			l.machine.led = w.now()
		}
		if s.Role == node.Leader && s.Term > p.term {
			checkElection(w, l, s.Term)
		}
	}
	if campaigns {
		p.campaigning = min(p.campaigning+sampleInterval, campaignTimeouts*w.plan.ElectionTimeout)
	}
	for l := range statuses {
		checkHonesty(w, l)
		if p.must.has(l.machine.index) {
			checkServes(w, l)
			checkPreferred(w, l)
		}
	}
}

// bound returns a number of election timeouts, plus the time that calls need in this period.
func bound(w *simulation, timeouts float64) time.Duration {
	d := time.Duration(timeouts * float64(w.plan.ElectionTimeout))
	if p := stateOf[liveness](w); p.uniform {
		d += callSteps * p.slowest
	}
	if !w.plan.Ailing {
		d += pausesMax + 2*callSteps*(w.plan.Links.Delay+w.plan.Links.Jitter)
	}
	return d
}

// checkServes checks that a node of a healthy majority answers its probes, and says that it is ready.
func checkServes(w *simulation, l *process) {
	p, i := stateOf[liveness](w), l.machine.index
	settled := p.began + p.campaigning + bound(w, serveTimeouts)
	if w.now() <= settled {
		return
	}
	w.stats.countLiveness(sampleInterval)
	// In other plans a leader may stay that is slow at times.
	limit := bound(w, serveTimeouts) + p.campaigning
	if w.plan.Ailing {
		limit = bound(w, callTimeouts)
	}
	if name, since := l.oldestProbe(); since > 0 && w.now()-since > limit {
		w.fail("serves", "n%d has belonged to a healthy majority since %v, and a %s through it has not succeeded since %v: %q", i, p.began, name, since, w.statuses())
	}
	if err := l.node.Health(); err != nil {
		p.unready[i] += sampleInterval
		if p.unready[i] > bound(w, unreadyTimeouts) {
			w.fail("ready", "n%d has belonged to a healthy majority since %v, and was not ready for %v after %v: %v: %q", i, p.began, p.unready[i], settled, err, w.statuses())
		}
	}
}

// checkHonesty checks that a node which says that it is ready answers its probes.
func checkHonesty(w *simulation, l *process) {
	p, i := stateOf[liveness](w), l.machine.index
	name, since := l.oldestProbe()
	if since != p.waitingSince[i] {
		p.waitingSince[i], p.misleading[i] = since, 0
	}
	if since == 0 || l.node.Health() != nil {
		return
	}
	p.misleading[i] += sampleInterval
	limit := bound(w, detectTimeouts)
	if p.must == 0 {
		limit += callSteps * p.slowest // a slow node may be needed
	}
	if p.misleading[i] > limit {
		w.fail("honest", "n%d has said for %v that it is ready, and a %s through it has not succeeded since %v: %q", i, p.misleading[i], name, since, w.statuses())
	}
}

// checkElection checks that the election of a node had a reason.
func checkElection(w *simulation, l *process, term uint64) {
	p, i := stateOf[liveness](w), l.machine.index
	w.logEvent("n%d leads term %d", i, term)
	switch {
	case p.uniform && p.leader != nil && p.processes[p.leader.machine.index] == p.leader:
		w.fail("stable", "n%d is elected in term %d, although all nodes have been equally slow since %v", i, term, p.began)
	case w.plan.Ailing && p.must != 0 && p.elected.has(i):
		w.fail("stable", "n%d is elected again in term %d, although no fault has begun or ended since %v", i, term, p.began)
	}
	p.leader, p.term, p.electedAt = l, term, w.now()
	p.elected |= 1 << i
}

// preferredBy returns the time from which the priority of a machine must have taken effect.
func preferredBy(w *simulation, m *machine) time.Duration {
	p := stateOf[liveness](w)
	due := p.began + p.campaigning + bound(w, priorityTimeouts)
	if m.led > 0 {
		cooled := m.led + bound(w, cooldownTimeouts)
		due = max(due, cooled)
		if p.electedAt <= cooled { // a node with a lower priority may have taken over meanwhile
			due = max(due, p.electedAt+bound(w, observeTimeouts))
		}
	}
	if slices.Contains(w.plan.Kinds, largeLost) && p.must != p.voters {
		due += lostSnapshotTime // the leader waits for one attempt
	}
	return due
}

// checkPreferred checks that a node of a healthy majority has no higher priority than the leader.
func checkPreferred(w *simulation, l *process) {
	p, priorities := stateOf[liveness](w), w.plan.Priorities
	if priorities == nil || p.leader == nil || w.now() <= preferredBy(w, l.machine) {
		return
	}
	if i, leader := l.machine.index, p.leader.machine.index; priorities[i] > priorities[leader] {
		w.fail("priority", "n%d has belonged to a healthy majority since %v, and n%d leads; the priorities are %d", i, p.began, leader, priorities)
	}
}
