package checker

import (
	"context"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// SampleNodes checks the status of all nodes until quit ends.
func SampleNodes(quit context.Context, w *world.World) {
	observe := newObserver(w)
	for quit.Err() == nil {
		interval := w.Plan.SampleStep()
		if w.Plan.IdlePeriods != nil || w.Resting.Load() {
			interval = time.Second // most of the time nothing happens
		}
		world.Sleep(quit, interval)
		// All other goroutines are idle, so nothing changes between two samples of one node.
		synctest.Wait()
		statuses := make(map[*world.Process]node.Status)
		for _, p := range w.Machines {
			if l := p.Running(); l != nil {
				statuses[l] = l.Status()
				sample(w, p, l, statuses[l])
			}
		}
		if w.Plan.IdlePeriods != nil {
			continue
		}
		w.Timeline.NoteCommits(w.Now(), statuses)
		if w.Plan.Product != nil {
			observe(statuses)
		} else if w.FaultsDone.Err() == nil {
			checkLiveness(w, statuses)
		}
		if w.FaultsDone.Err() == nil {
			w.Timeline.NoteSteadiness(w.Now(), &world.StateOf[liveness](w).Period, statuses)
		}
	}
}

// sample checks the status of one node.
func sample(w *world.World, p *world.Machine, l *world.Process, s node.Status) {
	checkAlarms(w, l, s.Integrity)
	if w.Restored.Load() {
		return
	}
	w.Stats.CountSample()
	w.CheckCluster(p, s.Cluster)
	checkLevel(w, l, s)
	w.RecordStatus(p, s)
}

// newObserver returns a function that turns each sample into an observation, and passes it to the features.
func newObserver(w *world.World) func(map[*world.Process]node.Status) {
	var observers []func(*world.Observation)
	for _, f := range feature.Of(w.Plan) {
		if f.Observe != nil {
			observers = append(observers, f.Observe(w))
		}
	}
	return func(statuses map[*world.Process]node.Status) {
		o, p := w.Observe(statuses), world.StateOf[liveness](w)
		// The checks of waiters, sessions and TTLs take their bounds from the period.
		p.Period = world.Period{Condition: o.Condition, Began: max(o.Changed, o.CalmSince), Leader: o.Leader, Term: o.Term}
		if o.Calm() > 0 && o.Full == 0 {
			p.Must = o.MustServe()
		} else {
			w.ServingSince.Store(int64(o.Now))
		}
		for _, observe := range observers {
			observe(o)
		}
	}
}
