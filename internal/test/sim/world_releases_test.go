package sim_test

import (
	"errors"
	"sync"
	"sync/atomic"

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
