package action

import (
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/checker"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// The operator stops the cluster, and restores an earlier moment on new disks at the same addresses. All programs keep
// running. It is the last action of a run, because the checks of the log know only one cluster.
var restoreAction = feature.Register(feature.Feature{
	Name: "restore", Class: feature.ClassAction, Needs: "scheduled-backups",
	Parts: []quorate.Part{restoredAt},
	PartsIfDrawn: []quorate.Part{quorate.OnRestore("note", func(tx *quorate.Tx) error {
		restoredAt.Put(tx, "", tx.Revision())
		return nil
	})},
})

// restoredAt has the revision at which the function of OnRestore has run.
var restoredAt = quorate.NewTable[string, uint64]("restored")

// restoredTime is how long the workloads use the restored cluster.
const restoredTime = 45 * time.Second

// RestoreBackups stops a cluster with scheduled backups and checks some points of its window. If the plan has a
// restore, the run continues from one of them.
func RestoreBackups(w *world.World) {
	if !w.Plan.Has("scheduled-backups") || w.Ctx.Err() != nil {
		return
	}
	a := feature.NewActor(w.Ctx, w, restoreAction, "operator")
	var points []checker.RestorePoint
	for range 2 {
		if point, ok := checker.DrawRestorePoint(w, a.Random); ok {
			points = append(points, point)
		}
	}
	for _, p := range w.Machines {
		p.Exclusive(func() { p.CloseNode(5 * time.Second) })
	}
	checker.CheckMoments(w, a.Random)
	points = slices.DeleteFunc(points, func(point checker.RestorePoint) bool { return !checker.CheckPoint(w, point) || point.Release == nil })
	if !w.Plan.Has("restore") || len(points) == 0 {
		return
	}
	seen := w.ReplySeen(0)
	if err := restore(w, points[0]); err != nil {
		checker.RestoreCheck.On(w, checker.RestoredState{Source: fmt.Sprintf("%+v", points[0]), Err: err})
		return
	}
	a.Activate()
	w.MustView("read the restored state", func(view *quorate.View) error {
		at, _ := restoredAt.Get(view, "")
		checker.RestoreCheck.On(w, checker.RestoredState{Source: "the function of OnRestore", Revision: at, Least: seen + 1, Most: view.Revision()})
		return nil
	})
	w.CreateUser() // the backup may have an older password
	w.Insist("finish the upgrade", func() error { return w.OnNode(func(n *node.Node) error { return n.FinishUpgrade(w.Ctx) }) })
	again := feature.StartWorkloads(w.Ctx, w, false, 2)
	w.Sleep(restoredTime)
	again.Finish()
}

// restore starts a new cluster from a point.
func restore(w *world.World, point checker.RestorePoint) error {
	w.LogEvent("the cluster is restored to %+v", point)
	w.Restored.Store(true)
	world.StateOf[workload.Contenders](w).RevokeAll()
	r, err := checker.OpenAt(w, point)
	if err != nil {
		return err
	}
	defer r.Close()
	all := w.Survivors()
	for _, p := range all {
		p.Clock.Set(0)
		p.NeverVote.Store(w.Plan.IsObserver(p.Index))
		p.SetDisk(vfs.NewCrashableMem())
		w.Releases().Installed[p.Index].Store(int64(point.Release.Number))
	}
	if _, err := node.Restore(point.Release.Service, world.OnDisk(all[0].CurrentDisk()), r); err != nil {
		return err
	}
	for _, p := range all {
		p.Exclusive(p.Start)
	}
	return nil
}
