package sim_test

import (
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

// checkLevel checks the level in the status of a node.
func checkLevel(w *simulation, l *process, s node.Status) {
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
func checkUpgrade(w *simulation) {
	if !w.plan.Levels || w.ctx.Err() != nil {
		return
	}
	for _, p := range w.machines {
		p.install(false)
	}
	checkRecovery(w)
	if w.ctx.Err() != nil {
		return
	}
	if err := w.finishUpgrade(w.survivors()[0], 3*recoverMax+w.slack()); err != nil {
		w.fail("level", "the upgrade cannot be finished: %v: %+v", err, w.statuses())
	}
}
