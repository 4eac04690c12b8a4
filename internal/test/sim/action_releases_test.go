package sim_test

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/node"
)

// deployment is which releases of the service run.
type deployment struct {
	build sync.Once
	chain []*release
	// installed is the release for the next start on each machine.
	installed [machinesMax]atomic.Int64
	// base is the newest release whose migrations have finished, and target the release that is being rolled out.
	base, target atomic.Int64
	// irreversible is set when base has been refused, and refused when target has.
	irreversible, refused atomic.Bool
	// rolling is set while an operator works.
	rolling atomic.Bool
	// rollouts has each rollout that has begun.
	rollouts sync.Map
}

// rollout is the change from one release to another.
type rollout struct{ from, to *release }

// lacksDeclarations reports whether the rollout skips a release whose declarations the target has dropped.
func (r rollout) lacksDeclarations() bool { return r.to.since > r.from.Number }

func (w *simulation) releases() *deployment {
	d := stateOf[deployment](w)
	d.build.Do(func() { d.chain = newChain(settingOf[[]releasePlan](w.plan, "releases"), w.parts) })
	return d
}

func (d *deployment) current() rollout {
	return rollout{d.chain[d.base.Load()], d.chain[d.target.Load()]}
}

// forRestore returns a release that can open the current state, or nil if that is not known.
func (d *deployment) forRestore() *release {
	if now := d.current(); !now.lacksDeclarations() {
		return now.to
	}
	return nil
}

// changesSince returns the changes of the releases after one, up to the newest release that was ever rolled out.
func (d *deployment) changesSince(number int64) (changes []change) {
	for r := range d.rollouts.Range {
		for i := int(number) + 1; i <= r.(rollout).to.Number; i++ {
			changes = append(changes, d.chain[i].Changes...)
		}
	}
	return changes
}

var _ = register(feature{
	name: "releases", class: classAction,
	draw: func(_ *plan, r *rand.Rand) any { return drawReleases(r) },
	inject: func(a *actor, f fault, _ *machine) {
		d := a.releases()
		for d.rolling.Swap(true) {
			if !a.wait(time.Second) {
				return
			}
		}
		defer d.rolling.Store(false)
		for len(a.unfinishedWork()) > 0 {
			if !a.wait(time.Second) {
				return
			}
		}
		a.rollOut(f)
	},
	run: callNewCommands,
})

// rollOut installs the next release or skips one. Halfway, it pauses for the duration of the fault, and may roll back.
func (a *actor) rollOut(f fault) {
	d := a.releases()
	if late := d.current(); d.refused.Load() && late.from != late.to { // without a leader, the refusal has followed the rollout
		a.deploy(late.from, a.random.Perm(len(a.machines)))
		d.target.Store(d.base.Load())
	}
	d.base.Store(d.target.Load())
	d.target.Store(min(d.base.Load()+pick[int64](a.random, 1, 1, 2), releasesMax))
	d.irreversible.Store(false)
	d.refused.Store(false)
	r := d.current()
	d.rollouts.Store(r, nil)
	a.logEvent("release %d replaces release %d", r.to.Number, r.from.Number)
	a.activate()
	r.to.broken.Store(r.to.Faulty)
	defer r.to.broken.Store(false)

	order := a.random.Perm(len(a.machines))
	first := order[:1+a.random.IntN(max(1, len(order)-1))]
	a.deploy(r.to, first)
	a.wait(f.For)
	if a.random.IntN(3) == 0 && !r.lacksDeclarations() {
		a.deploy(r.from, first)
	}
	a.deploy(r.to, order)
	if d.refused.Load() {
		a.deploy(r.from, order)
		d.target.Store(d.base.Load())
	} else if r.to.Faulty && !stateOf[faultyRow](a.simulation).repaired.Load() && a.wait(5*time.Second) {
		a.rollBackFaulty(r)
	}
}

// deploy restarts machines with a release, one after the other.
func (a *actor) deploy(r *release, order []int) {
	for _, i := range order {
		installed := &a.releases().installed[i]
		if installed.Load() != int64(r.Number) {
			a.logEvent("n%d gets release %d", i, r.Number)
			a.machines[i].restartWith(func() { installed.Store(int64(r.Number)) })
			a.wait(between(a.random, 200*time.Millisecond, 3*time.Second))
		}
	}
}

// faultyRollout is the result of going back from a release whose function panics for a row.
type faultyRollout struct {
	Migrations []node.MigrationStatus
	Refused    bool
}

var rollbackCheck = newCheck(check[faultyRollout]{
	name: "rollback", promise: 10, rule: "a release whose migration cannot finish can be rolled back",
	holds: func(e faultyRollout) bool { return !e.Refused }, broken: faultyRollout{Refused: true},
})

// rollBackFaulty tries the old release on the leader, if the faulty function has kept a migration from finishing.
func (a *actor) rollBackFaulty(r rollout) {
	o := a.observed()
	stuck := o.statuses[o.leader].Migrations
	if len(stuck) == 0 || o.calm() < 2*time.Second || o.full != 0 {
		return
	}
	leader := []int{o.leader.machine.index}
	a.deploy(r.from, leader)
	rollbackCheck.on(a.simulation, faultyRollout{stuck, a.releases().irreversible.Load()})
	a.deploy(r.to, leader)
	if a.plan.has("row-repairs") {
		a.repairFaultyRow(stuck)
	}
}

// hasWrongRelease reports whether a node was refused for a reason that docs/reference/types.md gives: a migration of the next
// release has begun, or a declaration is missing. The machine then gets the other release of the rollout.
func (l *process) hasWrongRelease(err error) bool {
	w := l.machine.sim
	if !errors.Is(err, node.ErrShape) || w.plan.Product == nil {
		return false
	}
	w.logEvent("the release of n%d is refused: %v", l.machine.index, err)
	d := w.releases()
	switch r := d.current(); {
	case r.from == r.to:
		return false
	case l.service == r.from.service && !d.refused.Load():
		d.irreversible.Store(true)
		d.installed[l.machine.index].Store(int64(r.to.Number))
	case l.service == r.to.service && r.lacksDeclarations():
		d.refused.Store(true)
		d.installed[l.machine.index].Store(int64(r.from.Number))
	default:
		return false
	}
	return true
}

// callNewCommands calls the newest command of each node through that node.
func callNewCommands(a *actor) {
	for a.wait(time.Second) {
		l := pick(a.random, a.machines...).running()
		if l == nil {
			continue
		}
		if added := bridge.Extensions[*release](l.service)[0].added; len(added) > 0 {
			_, _ = quorate.Do(a.quit, l.node, added[len(added)-1].command) // the check of elections judges the effect
		}
	}
}
