package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// remainingDamage is what is left of the damage of a run, some time after the last fault.
type remainingDamage struct {
	Left         []string
	After, Limit time.Duration
}

var damageCheck = newCheck(check[remainingDamage]{
	name: "repair", promise: 11, rule: "damage to a minority is found and repaired",
	holds: func(e remainingDamage) bool { return len(e.Left) == 0 || e.After <= e.Limit },
	sound: remainingDamage{After: 2, Limit: 1}, broken: remainingDamage{Left: []string{"a flipped bit"}, After: 2, Limit: 1},
})

// finalArchive is the archive of a node after all repairs.
type finalArchive struct {
	Node int
	archiveFaults
	// Spread means that the wrong rows may have been those of a majority; see injuries.
	Spread bool
}

var archiveCheck = newCheck(check[finalArchive]{
	name: "right-contents", promise: 11, rule: "a repair ends with the right rows, and loses no acknowledged write",
	holds:  func(e finalArchive) bool { return len(e.Appends) == 0 && (len(e.Rows) == 0 || e.Spread) },
	broken: finalArchive{archiveFaults: archiveFaults{Rows: []int{2}}},
})

// awaitRepair waits until the damage of a run is gone, and checks the result. The faults have ended.
func awaitRepair(w *simulation) {
	if !w.hasInjury(func(*injury) bool { return true }) {
		return
	}
	// The log and the state each hold the work at most once, besides the rows of the archive.
	limit := w.plan.Verification.detectionMax(2*w.entryBytes.Load()+1<<20) + recoverMax + w.slack()
	w.resting.Store(true)
	for began := w.now(); w.ctx.Err() == nil; w.sleep(time.Second) {
		if left := findDamage(w); len(left) == 0 || !damageCheck.on(w, remainingDamage{left, w.now() - began, limit}) {
			break
		}
	}
	w.resting.Store(false)
	checkRecovery(w)
	for _, p := range w.survivors() {
		var faults archiveFaults
		w.insist("read the archive", func() (err error) {
			faults, err = readArchive(p)
			return err
		})
		archiveCheck.on(w, finalArchive{p.index, faults, w.hasSpread()})
	}
}

// findDamage describes the injuries that are not repaired, and the nodes that are not healthy or have other rows.
func findDamage(w *simulation) (left []string) {
	for _, i := range w.findInjuries((*injury).isOpen) {
		if !isRolledBack(i) {
			left = append(left, i.String())
		}
	}
	var first archiveFaults
	for n, p := range w.survivors() {
		l := p.running()
		if l == nil {
			left = append(left, fmt.Sprintf("n%d is down", p.index))
			continue
		}
		if s := l.status(); s.NotReady != "" || s.Integrity.Damage != nil {
			left = append(left, fmt.Sprintf("n%d is not healthy: %q, %+v", p.index, s.NotReady, s.Integrity.Damage))
		}
		if !w.hasSpread() { // otherwise no injury tells where the wrong rows are
			continue
		}
		faults, err := readArchive(p)
		if n == 0 {
			first = faults
		}
		if err != nil || !slices.Equal(faults.Rows, first.Rows) {
			left = append(left, fmt.Sprintf("n%d has the wrong rows %v (%v), and another node %v", p.index, faults.Rows, err, first.Rows))
		}
	}
	return left
}

// isRolledBack reports whether later damage has undone wrong contents. Pebble takes a damaged end of its manifest for
// an unfinished write and opens an earlier state, to which the node applies its log again.
func isRolledBack(i *injury) bool {
	inManifest := func(later *injury) bool {
		return later.disk == i.disk && later.at >= i.at && later.part == partState && strings.Contains(later.flip.path, "MANIFEST-")
	}
	if !i.isContents() || !i.machine.sim.hasInjury(inManifest) {
		return false
	}
	faults, err := readArchive(i.machine)
	return err == nil && len(faults.Rows) == 0
}
