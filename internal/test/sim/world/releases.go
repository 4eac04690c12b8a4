package world

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/node"
)

// Deployment is which releases of the service run.
type Deployment struct {
	build sync.Once
	chain []*service.Release
	// Installed is the release for the next start on each machine.
	Installed [plan.MachinesMax]atomic.Int64
	// Base is the newest release whose migrations have finished, and Target the release that is being rolled out.
	Base, Target atomic.Int64
	// Irreversible is set when Base has been refused, and Refused when Target has.
	Irreversible, Refused atomic.Bool
	// Rolling is set while an operator works.
	Rolling atomic.Bool
	// Rollouts has each rollout that has begun.
	Rollouts sync.Map
}

// Rollout is the change from one release to another.
type Rollout struct{ From, To *service.Release }

// LacksDeclarations reports whether the rollout skips a release whose declarations the target has dropped.
func (r Rollout) LacksDeclarations() bool { return r.To.Since > r.From.Number }

// Releases returns the deployment of a product plan. The first call builds the services.
func (w *World) Releases() *Deployment {
	d := StateOf[Deployment](w)
	d.build.Do(func() { d.chain = service.NewChain(plan.SettingOf[[]service.ReleasePlan](w.Plan, "releases"), w.Parts) })
	return d
}

// Current returns the rollout that runs, or else the last rollout.
func (d *Deployment) Current() Rollout {
	return Rollout{d.chain[d.Base.Load()], d.chain[d.Target.Load()]}
}

// ForRestore returns a release that can open the current state, or nil if that is not known.
func (d *Deployment) ForRestore() *service.Release {
	if now := d.Current(); !now.LacksDeclarations() {
		return now.To
	}
	return nil
}

// ChangesSince returns the changes of the releases after one, up to the newest release that was ever rolled out.
func (d *Deployment) ChangesSince(number int64) (changes []service.Change) {
	for r := range d.Rollouts.Range {
		for i := int(number) + 1; i <= r.(Rollout).To.Number; i++ {
			changes = append(changes, d.chain[i].Changes...)
		}
	}
	return changes
}

// hasWrongRelease reports whether a node was refused for a reason that docs/build/migrations.md gives: a migration of the next
// release has begun, or a declaration is missing. The machine then gets the other release of the rollout.
func (l *Process) hasWrongRelease(err error) bool {
	w := l.Machine.World
	if !errors.Is(err, node.ErrShape) || w.Plan.Product == nil {
		return false
	}
	w.LogEvent("the release of n%d is refused: %v", l.Machine.Index, err)
	d := w.Releases()
	switch r := d.Current(); {
	case r.From == r.To:
		return false
	case l.Service == r.From.Service && !d.Refused.Load():
		d.Irreversible.Store(true)
		d.Installed[l.Machine.Index].Store(int64(r.To.Number))
	case l.Service == r.To.Service && r.LacksDeclarations():
		d.Refused.Store(true)
		d.Installed[l.Machine.Index].Store(int64(r.From.Number))
	default:
		return false
	}
	return true
}
