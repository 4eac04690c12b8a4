package sim_test

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/server"
)

// installFeatures adds the parts and the configuration of the features to the servers. It precedes their first start.
func installFeatures(w *simulation) {
	for _, f := range features {
		w.parts = append(w.parts, f.parts...)
		if w.plan.has(f.name) {
			w.parts = append(w.parts, f.partsIfDrawn...)
		}
	}
	w.configure = func(l *process, config *server.Config) {
		for _, f := range featuresOf(w.plan) {
			if f.configure != nil {
				f.configure(l, config)
			}
		}
	}
}

// workloads is the actors that run until one context ends.
type workloads struct {
	sim     *simulation
	end     context.CancelFunc
	running sync.WaitGroup
	// unfinished has the name of each feature that has not returned.
	unfinished sync.Map
}

// startWorkloads starts either the lasting workloads of the plan or the others. A core plan has none.
func startWorkloads(until context.Context, w *simulation, lasting bool, round int) *workloads {
	quit, end := context.WithCancel(until)
	all := &workloads{sim: w, end: end}
	for _, f := range featuresOf(w.plan) {
		if f.run == nil || f.lasting != lasting {
			continue
		}
		all.unfinished.Store(f.name, nil)
		all.running.Go(func() {
			defer all.unfinished.Delete(f.name)
			f.run(newActor(quit, w, f, round))
		})
	}
	return all
}

// finish ends the workloads. No fault is active, so their last calls must be answered.
func (all *workloads) finish() {
	w := all.sim
	all.end()
	late := time.AfterFunc(2*time.Minute+w.slack(), func() {
		for name := range all.unfinished.Range {
			w.fail("progress", "without any fault, the calls of workload %s do not end: %q", name, w.statuses())
		}
	})
	defer late.Stop()
	all.running.Wait()
}

// prepareProduct waits until the cluster of a product plan has formed, and creates its users and first rows.
func prepareProduct(w *simulation) {
	if w.plan.Product == nil {
		return
	}
	w.checkMembers()
	w.createUser()
	for _, f := range featuresOf(w.plan) {
		a := newActor(w.ctx, w, f, "prepare")
		if f.class == classSetting {
			a.activate()
		}
		if f.prepare != nil {
			f.prepare(a)
		}
	}
}

// injectFeature starts a fault or action that a feature has registered.
func injectFeature(w *simulation, of *feature, f fault, target *machine) {
	w.faults.Go(func() { of.inject(newActor(w.faultsDone, w, of, f.Name), f, target) })
}

// verifyProduct runs the final checks of all features.
func verifyProduct(w *simulation) {
	for _, f := range featuresOf(w.plan) {
		if f.verify != nil && w.ctx.Err() == nil {
			f.verify(newActor(w.ctx, w, f, "verify"))
		}
	}
}

// activeFeatures returns the features that have had an effect.
func activeFeatures(w *simulation) (names []string) {
	for _, name := range w.plan.Product.Features {
		if w.stats.hasHappened(kind(name)) || slices.ContainsFunc(featureNamed(name).kinds, w.stats.hasHappened) {
			names = append(names, name)
		}
	}
	return names
}
