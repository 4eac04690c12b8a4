package sim_test

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/node"
)

// upgradeState is what is known of the level of the cluster.
type upgradeState struct {
	// open counts the calls of FinishUpgrade that run, have succeeded, or have an unknown outcome.
	open int
	// revision is the revision of a write after the first success; 0 before it.
	revision uint64
}

// levelMax returns the highest level that the release on a machine supports.
func (p *machine) levelMax() int {
	if p.firstLevel.Load() {
		return level.First
	}
	return level.Max
}

// install restarts the node of a machine with the old or the new release. A stopped node stays stopped.
func (p *machine) install(old bool) {
	p.exclusive(func() {
		if p.firstLevel.Load() == old {
			return
		}
		runs := p.running() != nil
		p.closeNode(2 * time.Second)
		p.firstLevel.Store(old)
		p.sim.logEvent("n%d gets the release of level %d", p.index, p.levelMax())
		if runs {
			p.start()
		}
	})
}

// isTooOld reports whether a node was refused or has stopped because of its release. The machine then gets
// the new release.
func (p *machine) isTooOld(err error) bool {
	if !errors.Is(err, level.ErrNewer) || !p.firstLevel.Swap(false) {
		return false
	}
	w := p.sim
	w.logEvent("n%d needs the new release: %v", p.index, err)
	if w.upgradeNow().open == 0 || !errors.Is(err, node.ErrPermanent) {
		w.fail("level", "n%d cannot run the old release, although the upgrade was not finished, or it would be restarted: %v", p.index, err)
	}
	return true
}

func (w *simulation) upgradeNow() upgradeState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.upgrade
}

// finishUpgrade finishes the upgrade through a machine.
func (w *simulation) finishUpgrade(p *machine, timeout time.Duration) error {
	l := p.running()
	if l == nil {
		return errors.New("the node is down")
	}
	w.mu.Lock()
	w.upgrade.open++
	first := w.upgrade.open == 1
	w.mu.Unlock()
	old := w.oldMembers()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := l.node.FinishUpgrade(ctx)
	w.logEvent("the upgrade is finished through n%d: %v", p.index, err)
	switch {
	case l.ended.Load() || quorate.OutcomeUnknown(err):
	case err != nil || l.levelMax == level.First: // an old release has no higher level to offer
		w.mu.Lock()
		w.upgrade.open--
		w.mu.Unlock()
	default:
		c, _ := w.newestConfiguration()
		for _, member := range old {
			ran := !member.ended.Load() && !member.closing.Load() || errors.Is(member.node.Err(), level.ErrNewer)
			if first && ran && c.has(member.id) {
				w.fail("level", "the upgrade was finished while member n%d ran the old release", member.machine.index)
			}
		}
		reply := l.node.Execute(ctx, []quorate.Call{mustCall(hold{"sign of life", time.Second})})[0]
		w.mu.Lock()
		if reply.Err == nil && w.upgrade.revision == 0 {
			w.upgrade.revision = reply.Revision
		}
		w.mu.Unlock()
	}
	return err
}

// oldMembers returns the members that run the old release.
func (w *simulation) oldMembers() (old []*process) {
	c, _ := w.newestConfiguration()
	for _, p := range w.machines {
		if l := p.running(); l != nil && l.levelMax == level.First && c.has(l.id) {
			old = append(old, l)
		}
	}
	return old
}
