package checker

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// DownloadedBackup is a complete backup, and the revision that was acknowledged before it was requested.
type DownloadedBackup struct {
	Data  io.Reader
	Floor uint64
}

// DownloadedBackups has the newest DownloadedBackup of each actor, by its name.
type DownloadedBackups struct{ sync.Map }

// RestorePoint is a state that a leader has had.
type RestorePoint struct {
	At              time.Duration
	Index, Revision uint64
	// Release can open that state.
	Release *service.Release
}

// restorePoints holds one point for each second with a commit.
type restorePoints struct {
	mu  sync.Mutex
	all []RestorePoint
}

// RestoredState compares a backup with the marks that the cluster had.
type RestoredState struct {
	Source string
	Err    error
	// Revision is that of the backup. It must lie between Least and Most.
	Revision, Least, Most uint64
	// Wrong lists the tokens of marks that are missing, changed, or from a later revision.
	Wrong []int64
}

// RestoreCheck judges each backup that is opened or restored.
var RestoreCheck = feature.NewCheck(feature.Check[RestoredState]{
	Name: "restorable", Promise: 9, Rule: "a backup restores exactly the state of its moment",
	Holds: func(e RestoredState) bool {
		return e.Err == nil && e.Least <= e.Revision && e.Revision <= e.Most && len(e.Wrong) == 0
	},
	Sound: RestoredState{Revision: 5, Least: 5, Most: 5}, Broken: RestoredState{Revision: 5, Least: 5, Most: 5, Wrong: []int64{3}},
})

var _ = feature.Register(feature.Feature{
	Name: "restorable", Class: feature.ClassChecker,
	Observe: func(w *world.World) func(*world.Observation) {
		points, last := world.StateOf[restorePoints](w), RestorePoint{At: plan.FormingTime}
		return func(o *world.Observation) {
			world.StateOf[DisplacedEntries](w).observe(o)
			if s := o.Statuses[o.Leader]; s.AppliedIndex > last.Index && o.Now > last.At+time.Second && !w.Resting.Load() {
				last = RestorePoint{o.Now, s.AppliedIndex, s.Revision, w.Releases().ForRestore()}
				points.mu.Lock()
				defer points.mu.Unlock()
				points.all = append(points.all, last)
			}
		}
	},
	Verify: func(a *feature.Actor) {
		backups, final := world.StateOf[DownloadedBackups](a.World), new(bytes.Buffer)
		backups.Store(a.Name, DownloadedBackup{final, a.ReplySeen(0)})
		a.Insist("make a backup", func() error {
			final.Reset()
			return a.OnNode(func(n *node.Node) error { return n.Backup(a.Ctx, final) })
		})
		for name, stored := range backups.Range {
			one := stored.(DownloadedBackup)
			checkBackup(a.World, one.Data, RestoredState{Source: name.(string), Least: one.Floor, Most: math.MaxUint64})
		}
	},
})

// DrawRestorePoint returns a point of the run, or false if there is none. Recent points are more likely.
func DrawRestorePoint(w *world.World, r *rand.Rand) (RestorePoint, bool) {
	points := world.StateOf[restorePoints](w)
	points.mu.Lock()
	defer points.mu.Unlock()
	if len(points.all) == 0 {
		return RestorePoint{}, false
	}
	return points.all[max(r.IntN(len(points.all)), r.IntN(len(points.all)))], true
}

// OpenAt opens the scheduled backups at a point.
func OpenAt(w *world.World, point RestorePoint) (*backup.Reader, error) {
	return backup.OpenAt(w.Ctx, w.BackupLocation(), service.Newer.Name(), backup.Point{Index: point.Index + 1})
}

// CheckPoint checks that a point of a stopped cluster can be restored, and reports whether it can.
func CheckPoint(w *world.World, point RestorePoint) bool {
	state := RestoredState{Source: fmt.Sprintf("index %d, at %v", point.Index, point.At), Least: point.Revision, Most: point.Revision}
	r, err := OpenAt(w, point)
	if world.StateOf[DisplacedEntries](w).Explain(err) {
		w.LogEvent("full disks have left a gap before %s", state.Source)
		return false
	}
	if err != nil {
		state.Err = err
		return RestoreCheck.On(w, state)
	}
	defer r.Close()
	return checkBackup(w, r, state)
}

// checkBackup compares the marks in a backup with the final marks up to its revision.
func checkBackup(w *world.World, from io.Reader, state RestoredState) bool {
	var restored map[int64][]uint64
	restored, state.Revision, state.Err = exportMarks(from)
	for token, revisions := range w.Effects {
		if revisions[0] > state.Revision {
			revisions = nil
		}
		if !slices.Equal(restored[token], revisions) {
			state.Wrong = append(state.Wrong, token)
		}
		delete(restored, token)
	}
	state.Wrong = slices.AppendSeq(state.Wrong, maps.Keys(restored))
	return RestoreCheck.On(w, state)
}

// exportMarks returns the marks and the revision of a backup.
func exportMarks(from io.Reader) (marks map[int64][]uint64, revision uint64, err error) {
	var lines bytes.Buffer
	if err := node.ExportRows(service.Newer, world.OnDisk(vfs.NewMem()), from, &lines); err != nil {
		return nil, 0, err
	}
	marks = make(map[int64][]uint64)
	for text := range bytes.Lines(lines.Bytes()) {
		var line struct {
			Revision uint64
			Key      int64
			Row      []uint64
		}
		switch {
		case bytes.HasPrefix(text, []byte(`{"revision":`)):
			err = errors.Join(err, json.Unmarshal(text, &line))
			revision = line.Revision
		case bytes.HasPrefix(text, []byte(`{"table":"`+service.MarkName+`"`)):
			err = errors.Join(err, json.Unmarshal(text, &line))
			marks[line.Key] = line.Row
		}
	}
	return marks, revision, err
}
