package checker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/test/sim/fault"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// remainingDamage is what is left of the damage of a run, some time after the last fault.
type remainingDamage struct {
	Left         []string
	After, Limit time.Duration
}

var damageCheck = feature.NewCheck(feature.Check[remainingDamage]{
	Name: "repair", Promise: 11, Rule: "damage to a minority is found and repaired",
	Holds: func(e remainingDamage) bool { return len(e.Left) == 0 || e.After <= e.Limit },
	Sound: remainingDamage{After: 2, Limit: 1}, Broken: remainingDamage{Left: []string{"a flipped bit"}, After: 2, Limit: 1},
})

// finalArchive is the archive of a node after all repairs.
type finalArchive struct {
	Node int
	fault.ArchiveFaults
	// Spread means that the wrong rows may have been those of a majority; see injuries.
	Spread bool
}

var archiveCheck = feature.NewCheck(feature.Check[finalArchive]{
	Name: "right-contents", Promise: 11, Rule: "a repair ends with the right rows, and loses no acknowledged write",
	Holds:  func(e finalArchive) bool { return len(e.Appends) == 0 && (len(e.Rows) == 0 || e.Spread) },
	Broken: finalArchive{ArchiveFaults: fault.ArchiveFaults{Rows: []int{2}}},
})

// AwaitRepair waits until the damage of a run is gone, and checks the result. The faults have ended.
func AwaitRepair(w *world.World) {
	if !w.HasInjury(func(*world.Injury) bool { return true }) {
		return
	}
	// The log and the state each hold the work at most once, besides the rows of the archive.
	limit := w.Plan.Verification.DetectionMax(2*w.EntryBytes.Load()+1<<20) + plan.RecoverMax + w.Slack()
	w.Resting.Store(true)
	for began := w.Now(); w.Ctx.Err() == nil; w.Sleep(time.Second) {
		if left := findDamage(w); len(left) == 0 || !damageCheck.On(w, remainingDamage{left, w.Now() - began, limit}) {
			break
		}
	}
	w.Resting.Store(false)
	CheckRecovery(w)
	for _, p := range w.Survivors() {
		var faults fault.ArchiveFaults
		w.Insist("read the archive", func() (err error) {
			faults, err = fault.ReadArchive(p)
			return err
		})
		archiveCheck.On(w, finalArchive{p.Index, faults, w.HasSpread()})
	}
}

// findDamage describes the injuries that are not repaired, and the nodes that are not healthy or have other rows.
func findDamage(w *world.World) (left []string) {
	for _, i := range w.FindInjuries((*world.Injury).IsOpen) {
		if !isRolledBack(i) {
			left = append(left, i.String())
		}
	}
	var first fault.ArchiveFaults
	for n, p := range w.Survivors() {
		l := p.Running()
		if l == nil {
			left = append(left, fmt.Sprintf("n%d is down", p.Index))
			continue
		}
		if s := l.Status(); s.NotReady != "" || s.Integrity.Damage != nil {
			left = append(left, fmt.Sprintf("n%d is not healthy: %q, %+v", p.Index, s.NotReady, s.Integrity.Damage))
		}
		if !w.HasSpread() { // otherwise no injury tells where the wrong rows are
			continue
		}
		faults, err := fault.ReadArchive(p)
		if n == 0 {
			first = faults
		}
		if err != nil || !slices.Equal(faults.Rows, first.Rows) {
			left = append(left, fmt.Sprintf("n%d has the wrong rows %v (%v), and another node %v", p.Index, faults.Rows, err, first.Rows))
		}
	}
	return left
}

// isRolledBack reports whether later damage has undone wrong contents. Pebble takes a damaged end of its manifest for
// an unfinished write and opens an earlier state, to which the node applies its log again.
func isRolledBack(i *world.Injury) bool {
	inManifest := func(later *world.Injury) bool {
		return later.Disk == i.Disk && later.At >= i.At && later.Part == world.PartState && strings.Contains(later.Flip.Path, "MANIFEST-")
	}
	if !i.IsContents() || !i.Machine.World.HasInjury(inManifest) {
		return false
	}
	faults, err := fault.ReadArchive(i.Machine)
	return err == nil && len(faults.Rows) == 0
}
