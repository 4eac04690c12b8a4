package checker

import (
	"fmt"
	"slices"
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
	// Copied has the wrong rows that a node has sent before any member could know of them.
	Copied []int
}

var archiveCheck = feature.NewCheck(feature.Check[finalArchive]{
	Name: "right-contents", Promise: 11, Rule: "a repair ends with the right rows, and loses no acknowledged write",
	Holds: func(e finalArchive) bool {
		return len(e.Appends) == 0 && !slices.ContainsFunc(e.Rows, func(row int) bool { return !slices.Contains(e.Copied, row) })
	},
	Broken: finalArchive{ArchiveFaults: fault.ArchiveFaults{Rows: []int{2}}, Copied: []int{4}},
})

// AwaitRepair waits until the damage of a run is gone, and checks the result. The faults have ended.
func AwaitRepair(w *world.World) {
	if !w.HasInjury(func(*world.Injury) bool { return true }) {
		return
	}
	// The log and the state each hold the work at most once, besides the rows of the archive.
	limit := w.Plan.Verification.DetectionMax(2*w.EntryBytes.Load()+1<<20) + plan.RecoverMax + w.Slack()
	if w.HasInjury((*world.Injury).IsContents) {
		limit += fault.OperatorTime
	}
	w.Resting.Store(true)
	for began := w.Now(); w.Ctx.Err() == nil; w.Sleep(time.Second) {
		if left := findDamage(w); len(left) == 0 || !damageCheck.On(w, remainingDamage{left, w.Now() - began, limit}) {
			break
		}
	}
	w.Resting.Store(false)
	CheckRecovery(w)
	var copied []int
	for _, i := range w.FindInjuries(func(i *world.Injury) bool { return i.Copied.Load() }) {
		copied = append(copied, i.Row)
	}
	for _, p := range w.Survivors() {
		var faults fault.ArchiveFaults
		w.Insist("read the archive", func() (err error) {
			faults, err = fault.ReadArchive(p)
			return err
		})
		archiveCheck.On(w, finalArchive{p.Index, faults, copied})
	}
}

// findDamage describes the injuries that are not repaired, and the nodes that are not healthy.
func findDamage(w *world.World) (left []string) {
	for _, i := range w.FindInjuries((*world.Injury).IsOpen) {
		left = append(left, i.String())
	}
	for _, p := range w.Survivors() {
		if l := p.Running(); l == nil {
			left = append(left, fmt.Sprintf("n%d is down", p.Index))
		} else if s := l.Status(); s.NotReady != "" || s.Integrity.Damage != nil {
			left = append(left, fmt.Sprintf("n%d is not healthy: %q, %+v", p.Index, s.NotReady, s.Integrity.Damage))
		}
	}
	return left
}
