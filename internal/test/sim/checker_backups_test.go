package sim_test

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
	"github.com/quorate/quorate/node"
)

// downloadedBackup is a complete backup, and the revision that was acknowledged before it was requested.
type downloadedBackup struct {
	data  io.Reader
	floor uint64
}

// downloadedBackups has the newest downloadedBackup of each actor, by its name.
type downloadedBackups struct{ sync.Map }

// restorePoint is a state that a leader has had.
type restorePoint struct {
	At              time.Duration
	Index, Revision uint64
	// release can open that state.
	release *release
}

// restorePoints holds one point for each second with a commit.
type restorePoints struct {
	mu  sync.Mutex
	all []restorePoint
}

// restoredState compares a backup with the marks that the cluster had.
type restoredState struct {
	Source string
	Err    error
	// Revision is that of the backup. It must lie between Least and Most.
	Revision, Least, Most uint64
	// Wrong lists the tokens of marks that are missing, changed, or from a later revision.
	Wrong []int64
}

var restoreCheck = newCheck(check[restoredState]{
	name: "restorable", promise: 9, rule: "a backup restores exactly the state of its moment",
	holds: func(e restoredState) bool {
		return e.Err == nil && e.Least <= e.Revision && e.Revision <= e.Most && len(e.Wrong) == 0
	},
	sound: restoredState{Revision: 5, Least: 5, Most: 5}, broken: restoredState{Revision: 5, Least: 5, Most: 5, Wrong: []int64{3}},
})

var _ = register(feature{
	name: "restorable", class: classChecker,
	observe: func(w *simulation) func(*observation) {
		points, last := stateOf[restorePoints](w), restorePoint{At: formingTime}
		return func(o *observation) {
			stateOf[displacedEntries](w).observe(o)
			if s := o.statuses[o.leader]; s.AppliedIndex > last.Index && o.now > last.At+time.Second && !w.resting.Load() {
				last = restorePoint{o.now, s.AppliedIndex, s.Revision, w.releases().forRestore()}
				points.mu.Lock()
				defer points.mu.Unlock()
				points.all = append(points.all, last)
			}
		}
	},
	verify: func(a *actor) {
		backups, final := stateOf[downloadedBackups](a.simulation), new(bytes.Buffer)
		backups.Store(a.name, downloadedBackup{final, a.replySeen(0)})
		a.insist("make a backup", func() error {
			final.Reset()
			return a.onNode(func(n *node.Node) error { return n.Backup(a.ctx, final) })
		})
		for name, stored := range backups.Range {
			one := stored.(downloadedBackup)
			checkBackup(a.simulation, one.data, restoredState{Source: name.(string), Least: one.floor, Most: math.MaxUint64})
		}
	},
})

// drawRestorePoint returns a point of the run, or false if there is none. Recent points are more likely.
func drawRestorePoint(w *simulation, r *rand.Rand) (restorePoint, bool) {
	points := stateOf[restorePoints](w)
	points.mu.Lock()
	defer points.mu.Unlock()
	if len(points.all) == 0 {
		return restorePoint{}, false
	}
	return points.all[max(r.IntN(len(points.all)), r.IntN(len(points.all)))], true
}

func openAt(w *simulation, point restorePoint) (*backup.Reader, error) {
	return backup.OpenAt(w.ctx, w.backupLocation(), service.Name(), backup.Point{Index: point.Index + 1})
}

// checkPoint checks that a point of a stopped cluster can be restored, and reports whether it can.
func checkPoint(w *simulation, point restorePoint) bool {
	state := restoredState{Source: fmt.Sprintf("index %d, at %v", point.Index, point.At), Least: point.Revision, Most: point.Revision}
	r, err := openAt(w, point)
	if stateOf[displacedEntries](w).explain(err) {
		w.logEvent("full disks have left a gap before %s", state.Source)
		return false
	}
	if err != nil {
		state.Err = err
		return restoreCheck.on(w, state)
	}
	defer r.Close()
	return checkBackup(w, r, state)
}

// checkBackup compares the marks in a backup with the final marks up to its revision.
func checkBackup(w *simulation, from io.Reader, state restoredState) bool {
	var restored map[int64][]uint64
	restored, state.Revision, state.Err = exportMarks(from)
	for token, revisions := range w.effects {
		if revisions[0] > state.Revision {
			revisions = nil
		}
		if !slices.Equal(restored[token], revisions) {
			state.Wrong = append(state.Wrong, token)
		}
		delete(restored, token)
	}
	state.Wrong = slices.AppendSeq(state.Wrong, maps.Keys(restored))
	return restoreCheck.on(w, state)
}

// exportMarks returns the marks and the revision of a backup.
func exportMarks(from io.Reader) (marks map[int64][]uint64, revision uint64, err error) {
	var lines bytes.Buffer
	if err := node.ExportRows(service, onDisk(vfs.NewMem()), from, &lines); err != nil {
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
		case bytes.HasPrefix(text, []byte(`{"table":"`+markName+`"`)):
			err = errors.Join(err, json.Unmarshal(text, &line))
			marks[line.Key] = line.Row
		}
	}
	return marks, revision, err
}
