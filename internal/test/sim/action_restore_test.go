package sim_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// The operator stops the cluster, and restores an earlier moment on new disks at the same addresses. All programs keep
// running. It is the last action of a run, because the checks of the log know only one cluster.
var restoreAction = register(feature{
	name: "restore", class: classAction, needs: "scheduled-backups",
	parts: []quorate.Part{restoredAt},
	partsIfDrawn: []quorate.Part{quorate.OnRestore("note", func(tx *quorate.Tx) error {
		restoredAt.Put(tx, "", tx.Revision())
		return nil
	})},
})

// restoredAt has the revision at which the function of OnRestore has run.
var restoredAt = quorate.NewTable[string, uint64]("restored")

// restoredTime is how long the workloads use the restored cluster.
const restoredTime = 45 * time.Second

// restoreBackups stops a cluster with scheduled backups and checks some points of its window. If the plan has a
// restore, the run continues from one of them.
func restoreBackups(w *simulation) {
	if !w.plan.has("scheduled-backups") || w.ctx.Err() != nil {
		return
	}
	a := newActor(w.ctx, w, restoreAction, "operator")
	var points []restorePoint
	for range 2 {
		if point, ok := drawRestorePoint(w, a.random); ok {
			points = append(points, point)
		}
	}
	for _, p := range w.machines {
		p.exclusive(func() { p.closeNode(5 * time.Second) })
	}
	points = slices.DeleteFunc(points, func(point restorePoint) bool { return !checkPoint(w, point) || point.release == nil })
	if !w.plan.has("restore") || len(points) == 0 {
		return
	}
	seen := w.replySeen(0)
	if err := restore(w, points[0]); err != nil {
		restoreCheck.on(w, restoredState{Source: fmt.Sprintf("%+v", points[0]), Err: err})
		return
	}
	a.activate()
	w.mustView("read the restored state", func(view *quorate.View) error {
		at, _ := restoredAt.Get(view, "")
		restoreCheck.on(w, restoredState{Source: "the function of OnRestore", Revision: at, Least: seen + 1, Most: view.Revision()})
		return nil
	})
	w.createUser() // the backup may have an older password
	w.insist("finish the upgrade", func() error { return w.onNode(func(n *node.Node) error { return n.FinishUpgrade(w.ctx) }) })
	again := startWorkloads(w.ctx, w, false, 2)
	w.sleep(restoredTime)
	again.finish()
}

// restore starts a new cluster from a point.
func restore(w *simulation, point restorePoint) error {
	w.logEvent("the cluster is restored to %+v", point)
	w.restored.Store(true)
	stateOf[contenders](w).revokeAll()
	r, err := openAt(w, point)
	if err != nil {
		return err
	}
	defer r.Close()
	all := w.survivors()
	for _, p := range all {
		p.clock.set(0)
		p.setDisk(vfs.NewCrashableMem())
		w.releases().installed[p.index].Store(int64(point.release.Number))
	}
	if _, err := node.Restore(point.release.service, onDisk(all[0].currentDisk()), r); err != nil {
		return err
	}
	for _, p := range all {
		p.exclusive(p.start)
	}
	return nil
}
