package action

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/checker"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// The operator stops the cluster, and restores an earlier moment on new disks at the same addresses. All programs keep
// running, and some observers keep their directories. It follows all faults, because the checks of the log know only one cluster.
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
	stopAll(w.Machines)
	checker.CheckMoments(w, a.Random)
	points = slices.DeleteFunc(points, func(point checker.RestorePoint) bool { return !checker.CheckPoint(w, point) || point.Release == nil })
	if !w.Plan.Has("restore") || len(points) == 0 {
		return
	}
	seen, err := restore(a, points[0])
	if err != nil {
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

// restore starts a new cluster from a point. It returns the highest revision that the old cluster has reported.
func restore(a *feature.Actor, point checker.RestorePoint) (seen uint64, err error) {
	w, first := a.World, vfs.NewCrashableMem()
	r, err := checker.OpenAt(w, point)
	if err != nil {
		return 0, err
	}
	_, err = node.Restore(point.Release.Service, world.OnDisk(first), r)
	r.Close()
	if err != nil {
		return 0, err
	}
	old := w.FirstCluster()
	running, away, stale := drawRemains(a, point)
	if len(running) > 0 { // the checks of the backups have needed a stopped cluster
		resume(w)
		stopAll(without(w.Survivors(), running))
	}
	w.LogEvent("the cluster is restored to %+v; the observers %v keep running, and %v are away", point, numbers(running), numbers(away))
	seen = w.ReplySeen(0)
	w.Restored.Store(true)
	world.StateOf[workload.Contenders](w).RevokeAll()
	defer watchSuccessors(w, old)()
	observers := slices.Concat(running, away)
	empty := without(w.Survivors(), slices.Concat(observers, stale))
	wipe := func(p *world.Machine) {
		p.NeverVote.Store(w.Plan.IsObserver(p.Index))
		p.SetDisk(vfs.NewCrashableMem())
		w.Releases().Installed[p.Index].Store(int64(point.Release.Number))
	}
	for _, p := range w.Survivors() {
		p.Clock.Set(0)
	}
	for _, p := range empty {
		wipe(p)
	}
	empty[0].SetDisk(first)
	startAll(empty)
	awaitSuccessor(w, empty, old, 0)
	for _, p := range stale {
		checkOldVoter(p, old)
		wipe(p)
	}
	startAll(slices.Concat(stale, away))
	awaitSuccessor(w, w.Survivors(), old, 0)
	for _, p := range observers {
		names, _ := p.CurrentDisk().List(disk.DataDir) // without names, the check fails
		keptCheck.On(w, dataDirectory{p.Index, names})
	}
	return seen, nil
}

// drawRemains returns the machines that keep their directories: observers that run during the restore, observers that return
// after it, and at most one voter that the operator has overlooked.
func drawRemains(a *feature.Actor, point checker.RestorePoint) (running, away, stale []*world.Machine) {
	for _, p := range a.Survivors() {
		// An older release of the service may be unable to open the directory.
		if !a.Plan.IsObserver(p.Index) || a.Releases().Installed[p.Index].Load() != int64(point.Release.Number) {
			continue
		}
		switch a.Random.IntN(5) {
		case 0, 1:
			running = append(running, p)
		case 2, 3:
			away = append(away, p)
		}
	}
	// One node of another cluster stops nobody.
	if members, _ := a.NewestConfiguration(); len(members.Voters) >= 3 && a.Random.IntN(3) == 0 {
		if p := a.MachineOf(draw.Pick(a.Random, members.Voters...)); !p.NeverVote.Load() {
			stale = append(stale, p)
		}
	}
	return running, away, stale
}

// dataDirectory is the content of the directory of an observer that has joined the restored cluster.
type dataDirectory struct {
	Node  int
	Names []string
}

var keptCheck = feature.NewCheck(feature.Check[dataDirectory]{
	Name: "restore-keeps-data", Promise: 12, Rule: "an observer keeps the data that the backup may lack",
	Holds: func(e dataDirectory) bool {
		return slices.ContainsFunc(e.Names, func(name string) bool { return strings.HasPrefix(name, "kept-") })
	},
	Sound: dataDirectory{Names: []string{"kept-1"}}, Broken: dataDirectory{Names: []string{"removed-1"}},
})

// oldVoter is how a voter of the replaced cluster has ended beside the restored one.
type oldVoter struct {
	Node         int
	Cluster, Old string
	Err          error
}

var oldVoterCheck = feature.NewCheck(feature.Check[oldVoter]{
	Name: "restore-stops-voter", Promise: 12, Rule: "a voter of the replaced cluster keeps its data, stops and says why",
	Holds: func(e oldVoter) bool {
		return e.Cluster == e.Old && errors.Is(e.Err, node.ErrPermanent) && strings.Contains(e.Err.Error(), e.Old)
	},
	Sound: oldVoter{Err: node.ErrPermanent}, Broken: oldVoter{Err: node.ErrRestart},
})

// checkOldVoter starts a voter of the replaced cluster, and waits for its end.
func checkOldVoter(p *world.Machine, old string) {
	w := p.World
	n, host, err := p.StartGhost(p.CurrentDisk(), nil)
	if err != nil {
		oldVoterCheck.On(w, oldVoter{p.Index, old, old, err})
		return
	}
	defer host.PowerOff()
	defer n.Close(world.Canceled())
	select {
	case <-n.Done():
	case <-time.After(plan.RecoverMax + w.Slack()):
	}
	oldVoterCheck.On(w, oldVoter{p.Index, n.Cluster(), old, n.Err()})
}
