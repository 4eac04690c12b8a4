package feature

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/server"
)

// Install adds the parts and the configuration of the features to the servers. It precedes their first start.
func Install(w *world.World) {
	for _, f := range All {
		w.Parts = append(w.Parts, f.Parts...)
		if w.Plan.Has(f.Name) {
			w.Parts = append(w.Parts, f.PartsIfDrawn...)
		}
	}
	w.Configure = func(l *world.Process, config *server.Config) {
		for _, f := range Of(w.Plan) {
			if f.Configure != nil {
				f.Configure(l, config)
			}
		}
	}
}

// Workloads is the actors that run until one context ends.
type Workloads struct {
	sim     *world.World
	end     context.CancelFunc
	running sync.WaitGroup
	// unfinished has the name of each feature that has not returned.
	unfinished sync.Map
}

// StartWorkloads starts either the lasting workloads of the plan or the others. A core plan has none.
func StartWorkloads(until context.Context, w *world.World, lasting bool, round int) *Workloads {
	quit, end := context.WithCancel(until)
	all := &Workloads{sim: w, end: end}
	for _, f := range Of(w.Plan) {
		if f.Run == nil || f.Lasting != lasting {
			continue
		}
		all.unfinished.Store(f.Name, nil)
		all.running.Go(func() {
			defer all.unfinished.Delete(f.Name)
			f.Run(NewActor(quit, w, f, round))
		})
	}
	return all
}

// Finish ends the workloads. No fault is active, so their last calls must be answered.
func (all *Workloads) Finish() {
	w := all.sim
	all.end()
	late := time.AfterFunc(2*time.Minute+w.Slack(), func() {
		for name := range all.unfinished.Range {
			w.Fail("progress", "without any fault, the calls of workload %s do not end: %q", name, w.Statuses())
		}
	})
	defer late.Stop()
	all.running.Wait()
}

// Prepare waits until the cluster of a product plan has formed, and creates its users and first rows.
func Prepare(w *world.World) {
	if w.Plan.Product == nil {
		return
	}
	w.CheckMembers()
	w.CreateUser()
	for _, f := range Of(w.Plan) {
		a := NewActor(w.Ctx, w, f, "prepare")
		if f.Class == ClassSetting {
			a.Activate()
		}
		if f.Prepare != nil {
			f.Prepare(a)
		}
	}
}

// Start starts a fault or action that a feature has registered.
func Start(w *world.World, of *Feature, f plan.Fault, target *world.Machine) {
	w.Faults.Go(func() { of.Inject(NewActor(w.FaultsDone, w, of, f.Name), f, target) })
}

// Verify runs the final checks of all features.
func Verify(w *world.World) {
	for _, f := range Of(w.Plan) {
		if f.Verify != nil && w.Ctx.Err() == nil {
			f.Verify(NewActor(w.Ctx, w, f, "verify"))
		}
	}
}

// Active returns the features that have had an effect.
func Active(w *world.World) (names []string) {
	for _, name := range w.Plan.Product.Features {
		if w.Stats.HasHappened(plan.Kind(name)) || slices.ContainsFunc(Named(name).Kinds, w.Stats.HasHappened) {
			names = append(names, name)
		}
	}
	return names
}
