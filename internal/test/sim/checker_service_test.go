package sim_test

import "time"

// unserved is a time without a successful probe, although a majority could commit.
type unserved struct {
	// Node is the healthy node through which the probe waits, or -1 if no write has succeeded through any node.
	Node       int
	For, Limit time.Duration
	// Leaderless is for how long no node has led, and Terms how many terms have begun since the faults changed.
	Leaderless time.Duration
	Terms      uint64
	// Slowest is the most that a fault adds to a sync and a round trip.
	Slowest                 time.Duration
	FullDisks, StalledDisks int
}

var commitsCheck = newCheck(check[unserved]{
	name: "commits", promise: 8, rule: "a majority that can commit serves, however slowly",
	holds: func(e unserved) bool { return e.For <= e.Limit }, sound: unserved{For: 1, Limit: 2}, broken: unserved{For: 3, Limit: 2},
})

// falseReadiness is a time in which a node has reported that it is ready, while one probe through it has waited.
type falseReadiness unserved

var readinessCheck = newCheck(check[falseReadiness]{
	name: "readiness", promise: 8, rule: "a node that cannot serve says so",
	holds: func(e falseReadiness) bool { return e.For <= e.Limit }, sound: falseReadiness{For: 1, Limit: 2}, broken: falseReadiness{For: 3, Limit: 2},
})

// serviceMonitor judges the probes.
type serviceMonitor struct {
	sim *simulation
	// led is when a node last led, and firstTerm the highest term when the faults last changed.
	led       time.Duration
	firstTerm uint64
	// unready is when each node last reported that it is not ready.
	unready [machinesMax]time.Duration
}

var _ = register(feature{name: "commits", class: classChecker, observe: func(w *simulation) func(*observation) {
	return (&serviceMonitor{sim: w}).observe
}})

func (m *serviceMonitor) observe(o *observation) {
	w := m.sim
	if o.now < formingTime || w.faultsDone.Err() != nil { // there are no probes
		return
	}
	e := m.describe(o)
	slow := o.condition
	slow.healthy = o.able
	if slow.mustServe() != 0 {
		e.Node, e.For = -1, o.now-max(o.changed, formingTime, time.Duration(w.probeWritten.Load()))
		commitsCheck.on(w, e)
	}
	for l, s := range o.statuses {
		i := l.machine.index
		if s.NotReady != "" {
			m.unready[i] = o.now
		}
		_, since := l.oldestProbe()
		if since == 0 {
			continue
		}
		e.Node, e.For = i, o.now-max(o.changed, since)
		if o.mustServe().has(i) {
			commitsCheck.on(w, e)
		}
		e.For = min(e.For, o.now-m.unready[i])
		readinessCheck.on(w, falseReadiness(e))
	}
}

// describe returns the evidence that is the same for all nodes.
func (m *serviceMonitor) describe(o *observation) unserved {
	term := m.firstTerm
	for _, s := range o.statuses {
		term = max(term, s.Term)
	}
	if o.changed == o.now {
		m.firstTerm = term
	}
	if o.leader != nil {
		m.led = o.now
	}
	return unserved{
		Limit: serveMax + 20*o.slowest + min(2*o.busy, m.sim.backlogTime()), Leaderless: o.now - m.led, Terms: term - m.firstTerm,
		Slowest: o.slowest, FullDisks: o.full.len(), StalledDisks: o.stalled.len(),
	}
}
