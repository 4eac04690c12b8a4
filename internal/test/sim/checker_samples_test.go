package sim_test

import (
	"context"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/node"
)

// sampleNodes checks the status of all nodes until quit ends.
func sampleNodes(quit context.Context, w *simulation) {
	observe := newObserver(w)
	for quit.Err() == nil {
		interval := w.plan.sampleStep()
		if w.plan.IdlePeriods != nil || w.resting.Load() {
			interval = time.Second // most of the time nothing happens
		}
		sleep(quit, interval)
		// All other goroutines are idle, so nothing changes between two samples of one node.
		synctest.Wait()
		statuses := make(map[*process]node.Status)
		for _, p := range w.machines {
			if l := p.running(); l != nil {
				statuses[l] = l.status()
				sample(w, p, l, statuses[l])
			}
		}
		if w.plan.IdlePeriods != nil {
			continue
		}
		w.timeline.noteCommits(w.now(), statuses)
		if w.plan.Product != nil {
			observe(statuses)
		} else if w.faultsDone.Err() == nil {
			checkLiveness(w, statuses)
		}
		if w.faultsDone.Err() == nil {
			w.timeline.noteSteadiness(w.now(), &stateOf[liveness](w).period, statuses)
		}
	}
}

// sample checks the status of one node.
func sample(w *simulation, p *machine, l *process, s node.Status) {
	checkAlarms(w, l, s.Integrity)
	if w.restored.Load() {
		return
	}
	w.stats.countSample()
	w.checkCluster(p, s.Cluster)
	checkLevel(w, l, s)
	w.recordStatus(p, s)
}

// newObserver returns a function that turns each sample into an observation, and passes it to the features.
func newObserver(w *simulation) func(map[*process]node.Status) {
	var observers []func(*observation)
	for _, f := range featuresOf(w.plan) {
		if f.observe != nil {
			observers = append(observers, f.observe(w))
		}
	}
	return func(statuses map[*process]node.Status) {
		o, p := w.observe(statuses), stateOf[liveness](w)
		// The checks of waiters, sessions and TTLs take their bounds from the period.
		p.period = period{condition: o.condition, began: max(o.changed, o.calmSince), leader: o.leader, term: o.term}
		if o.calm() > 0 && o.full == 0 {
			p.must = o.mustServe()
		} else {
			w.servingSince.Store(int64(o.now))
		}
		for _, observe := range observers {
			observe(o)
		}
	}
}
