package sim_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// class groups features that a seed draws with the same probability.
type class string

const (
	classSetting  class = "setting"
	classWorkload class = "workload"
	classFault    class = "fault"
	classAction   class = "action"
	classChecker  class = "checker" // part of every product plan
)

// feature is one setting, workload, fault, operator action or checker of product plans. Its file registers it, and
// sets only the fields that it needs.
type feature struct {
	name  string
	class class
	// needs is another feature that is always drawn with this feature.
	needs string
	// nodesMin is the smallest cluster to which it applies.
	nodesMin int
	// parts are added to the service of every plan, and partsIfDrawn only if the plan has the feature.
	parts, partsIfDrawn []quorate.Part

	// draw returns the feature's own setting, for settingOf. It may change the plan.
	draw func(p *plan, r *rand.Rand) any
	// configure is called before each start of a server.
	configure func(l *process, config *server.Config)
	// prepare is called when the cluster has formed, before the first fault.
	prepare func(a *actor)
	// run is a workload. It returns soon after a.quit has ended, and is called again after a restore. If lasting is
	// set, it is called once, and continues through the restore.
	run     func(a *actor)
	lasting bool
	// inject runs one fault or action from start to end. Instead, kinds may list faults that core plans have too.
	inject func(a *actor, f fault, target *machine)
	kinds  []kind
	// observe returns a function that receives each observation of a run.
	observe func(w *simulation) func(*observation)
	// verify is called when the faults have ended and the cluster has recovered.
	verify func(a *actor)
}

// features holds all features, sorted by name.
var features []*feature

func register(f feature) *feature {
	if f.inject != nil {
		f.kinds = []kind{kind(f.name)}
	}
	at, _ := slices.BinarySearchFunc(features, f.name, func(other *feature, name string) int { return cmp.Compare(other.name, name) })
	features = slices.Insert(features, at, &f)
	return &f
}

// featureNamed returns a feature, or nil.
func featureNamed(name string) *feature {
	at := slices.IndexFunc(features, func(f *feature) bool { return f.name == name })
	if at < 0 {
		return nil
	}
	return features[at]
}

// stateOf returns the one value of a type that belongs to a run, so that a feature needs no field in simulation.
func stateOf[T any](w *simulation) *T {
	state, _ := w.states.LoadOrStore(reflect.TypeFor[T](), new(T))
	return state.(*T)
}

// actor is one goroutine of a feature.
type actor struct {
	*simulation
	feature *feature
	// name is unique in a run, and is the prefix of the actor's keys and call ids.
	name   string
	random *rand.Rand
	quit   context.Context
	// calls counts the ids that newID has returned.
	calls int
}

func (w *simulation) newActor(quit context.Context, f *feature, role any) *actor {
	name := fmt.Sprint(f.name, "/", role)
	return &actor{simulation: w, feature: f, name: name, random: source(w.plan.Seed, name), quit: quit}
}

// parallel runs several actors of the same feature, and waits for them.
func (a *actor) parallel(count int, run func(a *actor)) {
	var all sync.WaitGroup
	for i := range count {
		one := a.newActor(a.quit, a.feature, fmt.Sprint(a.newID(), "/", i))
		all.Go(func() { run(one) })
	}
	all.Wait()
}

// activate records that the feature has had an effect in this run.
func (a *actor) activate() { a.activateFeature(a.feature.name) }

func (w *simulation) activateFeature(name string) { w.stats.countFault(kind(name)) }

// wait sleeps, and reports whether the actor should continue.
func (a *actor) wait(d time.Duration) bool {
	sleep(a.quit, d)
	return a.quit.Err() == nil
}

// think waits for a random time. The mean is for a short plan; it grows so that a long plan costs no more calls.
func (a *actor) think(mean time.Duration) bool {
	return a.wait(time.Millisecond + a.plan.pace()*(mean+within(a.random, mean)))
}

// awaitMoment waits for a random moment of the plan.
func (a *actor) awaitMoment() bool { return a.wait(a.plan.drawMoment(a.random) - a.now()) }

func (a *actor) newID() quorate.CallID {
	a.calls++
	return quorate.CallID(fmt.Sprint(a.name, "#", a.calls))
}

// retryPause is the pause of an actor after a failed call.
const retryPause = 500 * time.Millisecond

// settle sends a command until its outcome is known, even after quit. Unless the run has failed, an error means that
// the command was not applied.
func settle[R any](a *actor, command quorate.Command[R]) (R, error) {
	once := quorate.Once(a.newID())
	result, err := quorate.Do(a.ctx, a.program().client, command, once)
	for uncertain := quorate.OutcomeUnknown(err); uncertain && err != nil && a.ctx.Err() == nil; {
		a.sleep(retryPause)
		result, err = quorate.Do(a.ctx, a.program().client, command, once)
		if errors.Is(err, lease.ErrEnded) && !quorate.OutcomeUnknown(err) { // the command's own answer, which each retry gets
			a.logEvent("a command of unknown outcome was refused: %v", err)
			break
		}
	}
	return result, err
}

// insist repeats a step that must succeed because no fault is active. It reports whether the step did.
func (w *simulation) insist(what string, step func() error) bool {
	for began := w.now(); w.ctx.Err() == nil; w.sleep(retryPause) {
		err := step()
		if err == nil {
			return true
		}
		if w.now()-began > recoverMax+w.slack() {
			w.fail("progress", "without any fault, it is impossible to %s: %v: %q", what, err, w.statuses())
		}
	}
	return false
}

// onNode calls a function with the leader, or else with any running node. Its calls bypass all limits of clients.
func (w *simulation) onNode(do func(n *node.Node) error) error {
	first := 0
	if leader := w.observed().leader; leader != nil {
		first = leader.machine.index
	}
	if l := w.newerNode(first); l != nil {
		return do(l.node)
	}
	return errors.New("no node runs")
}

// mustView reads the state while no fault is active.
func (w *simulation) mustView(what string, read func(view *quorate.View) error) bool {
	return w.insist(what, func() error { return w.onNode(func(n *node.Node) error { return n.View(w.ctx, read) }) })
}

// mustUpdate changes the state while no fault is active. The change may be applied more than once.
func (w *simulation) mustUpdate(what string, change func(tx *quorate.Tx) error) bool {
	return w.insist(what, func() error { return w.onNode(func(n *node.Node) error { return n.Update(w.ctx, change) }) })
}
