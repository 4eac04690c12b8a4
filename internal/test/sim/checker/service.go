package checker

import (
	"time"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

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

var commitsCheck = feature.NewCheck(feature.Check[unserved]{
	Name: "commits", Promise: 8, Rule: "a majority that can commit serves, however slowly",
	Holds: func(e unserved) bool { return e.For <= e.Limit }, Sound: unserved{For: 1, Limit: 2}, Broken: unserved{For: 3, Limit: 2},
})

// falseReadiness is a time in which a node has reported that it is ready, while one probe through it has waited.
type falseReadiness unserved

var readinessCheck = feature.NewCheck(feature.Check[falseReadiness]{
	Name: "readiness", Promise: 8, Rule: "a node that cannot serve says so",
	Holds: func(e falseReadiness) bool { return e.For <= e.Limit }, Sound: falseReadiness{For: 1, Limit: 2}, Broken: falseReadiness{For: 3, Limit: 2},
})

// serviceMonitor judges the probes.
type serviceMonitor struct {
	sim *world.World
	// led is when a node last led, and firstTerm the highest term when the faults last changed.
	led       time.Duration
	firstTerm uint64
	// unready is when each node last reported that it is not ready.
	unready [plan.MachinesMax]time.Duration
}

var _ = feature.Register(feature.Feature{Name: "commits", Class: feature.ClassChecker, Observe: func(w *world.World) func(*world.Observation) {
	return (&serviceMonitor{sim: w}).observe
}})

func (m *serviceMonitor) observe(o *world.Observation) {
	w := m.sim
	if o.Now < plan.FormingTime || w.FaultsDone.Err() != nil { // there are no probes
		return
	}
	e := m.describe(o)
	slow := o.Condition
	slow.Healthy = o.Able
	if slow.MustServe() != 0 {
		e.Node, e.For = -1, o.Now-max(o.Changed, plan.FormingTime, time.Duration(w.ProbeWritten.Load()))
		commitsCheck.On(w, e)
	}
	for l, s := range o.Statuses {
		i := l.Machine.Index
		if s.NotReady != "" {
			m.unready[i] = o.Now
		}
		_, since := l.OldestProbe()
		if since == 0 {
			continue
		}
		e.Node, e.For = i, o.Now-max(o.Changed, since)
		if o.MustServe().Has(i) {
			commitsCheck.On(w, e)
		}
		e.For = min(e.For, o.Now-m.unready[i])
		readinessCheck.On(w, falseReadiness(e))
	}
}

// describe returns the evidence that is the same for all nodes.
func (m *serviceMonitor) describe(o *world.Observation) unserved {
	term := m.firstTerm
	for _, s := range o.Statuses {
		term = max(term, s.Term)
	}
	if o.Changed == o.Now {
		m.firstTerm = term
	}
	if o.Leader != nil {
		m.led = o.Now
	}
	return unserved{
		Limit: plan.ServeMax + 20*o.Slowest + min(2*o.Busy, m.sim.BacklogTime()), Leaderless: o.Now - m.led, Terms: term - m.firstTerm,
		Slowest: o.Slowest, FullDisks: o.Full.Len(), StalledDisks: o.Stalled.Len(),
	}
}
