package sim_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/node"
)

// In some plans all machines begin with a release that supports only the first level. Among all other
// faults, nodes get the next release, go back, and someone finishes the upgrade. The checks:
//
//   - The level rises only through a finish that was not refused. Until then every node can go back.
//   - It does not rise while a member runs the old release.
//   - No node has a state from after the finish without having recorded the level.
//   - When the faults end and all nodes have the new release, the upgrade can be finished.

// levelKinds lists the kinds of faults that belong to an upgrade.
var levelKinds = []kind{newRelease, oldRelease, finish}

// levelsOneIn is the share of plans with an upgrade.
const levelsOneIn = 3

// upgradeState is what is known of the level of the cluster.
type upgradeState struct {
	// open counts the calls of FinishUpgrade that run, have succeeded, or have an unknown outcome.
	open int
	// revision is the revision of a write after the first success; 0 before it.
	revision uint64
}

// newLevelFaults returns the faults of an upgrade.
func newLevelFaults(r *rand.Rand, p plan) (faults []fault) {
	pause := between(r, 300*time.Millisecond, 2*time.Second)
	for at := time.Second; at < p.Safety; at += pause/2 + time.Duration(r.Int64N(int64(pause))) {
		faults = append(faults, fault{
			At: at, For: between(r, 50*time.Millisecond, 2*time.Second), Kind: pick(r, newRelease, newRelease, oldRelease, finish, finish),
			Target: r.IntN(p.machines()), Dice: r.Uint64(),
		})
	}
	return faults
}

// levelMax returns the highest level that the release on a machine supports.
func (p *machine) levelMax() int {
	if p.firstLevel.Load() {
		return level.First
	}
	return level.Max
}

func (w *simulation) injectLevelFault(f fault, p *machine, dice *rand.Rand) {
	if !w.hasFormed() {
		return // with the new release it would begin at the next level
	}
	w.stats.countFault(f.Kind)
	switch f.Kind {
	case newRelease:
		all := dice.IntN(2) == 0
		for _, q := range w.machines {
			if all || q == p {
				q.install(false)
			}
		}
	case oldRelease:
		p.install(true)
	case finish:
		// The entry is proposed after one to three round trips, and committed after another one.
		after, interrupt, percent := time.Duration(dice.Int64N(int64(10*w.plan.Links.Delay))), dice.IntN(3), dice.IntN(101)
		other := w.machines[dice.IntN(len(w.machines))]
		w.faults.Go(func() {
			sleep(w.faultsDone, after)
			if leader := w.leader(); interrupt == 0 && leader >= 0 {
				other = w.machines[leader]
			}
			if interrupt < 2 {
				other.exclusive(func() {
					other.crash(other.running(), percent)
					if interrupt == 1 {
						other.firstLevel.Store(true)
					}
					other.start()
				})
			}
		})
		_ = w.finishUpgrade(p, f.For) // it may fail during faults
	}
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

// checkLevel checks the level in the status of a node.
func (w *simulation) checkLevel(l *process, s node.Status) {
	switch u := w.upgradeNow(); {
	case s.Cluster == "":
	case !w.plan.Levels && s.Level != level.Wanted(w.plan.sizeLimit()):
		w.fail("level", "n%d of a new cluster is at level %d", l.machine.index, s.Level)
	case w.plan.Levels && u.open == 0 && s.Level != level.First:
		w.fail("level", "n%d is at level %d, although the upgrade was not finished", l.machine.index, s.Level)
	case u.revision > 0 && s.Revision >= u.revision && s.Level != level.Wanted(w.plan.sizeLimit()):
		w.fail("level", "n%d has revision %d at level %d, although the upgrade was finished before revision %d", l.machine.index, s.Revision, s.Level, u.revision)
	}
}

// checkUpgrade gives all nodes the new release, and finishes the upgrade.
func (w *simulation) checkUpgrade() {
	if !w.plan.Levels || w.ctx.Err() != nil {
		return
	}
	for _, p := range w.machines {
		p.install(false)
	}
	w.checkRecovery()
	if w.ctx.Err() != nil {
		return
	}
	if err := w.finishUpgrade(w.survivors()[0], 3*recoverMax+w.slack()); err != nil {
		w.fail("level", "the upgrade cannot be finished: %v: %+v", err, w.statuses())
	}
}

// hasFormed reports whether a node has been seen in a cluster.
func (w *simulation) hasFormed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cluster != ""
}
