package fault

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// injure calls damage with the disk of a machine, while its node runs or during a restart. If the budget does not allow
// the target, it takes a machine that is damaged already. damage returns nil if the disk has nothing that it can damage.
func injure(a *feature.Actor, target *world.Machine, running bool, damage func(*world.Machine, vfs.FS) (*world.Injury, error)) (done *world.Injury) {
	if !a.LockMembers() {
		return nil
	}
	defer a.UnlockMembers()
	for _, i := range a.FindInjuries((*world.Injury).IsOpen) {
		if !a.MayInjure(target) {
			target = i.Machine
		}
	}
	if !a.MayInjure(target) {
		return nil
	}
	inflict := func() {
		if !target.HasJoined() {
			return
		}
		var err error
		if done, err = damage(target, target.CurrentDisk()); err != nil {
			a.Fail("simulator", "%s on n%d: %v", a.Feature.Name, target.Index, err)
		} else if done != nil {
			recordInjury(a, target, done)
		}
	}
	if running {
		target.Exclusive(inflict)
	} else {
		target.RestartWith(inflict)
	}
	return done
}

func recordInjury(a *feature.Actor, p *world.Machine, i *world.Injury) {
	p.AddInjury(i)
	a.Activate()
	a.LogEvent("%s: %v, running %v", a.Feature.Name, i, p.Running() != nil)
	a.Background.Go(func() { watchInjury(a.World, i) })
}

// damagedSource is a backup that was requested from a node which knew of its damage before and afterwards.
type damagedSource struct {
	Node  int
	Cause string
	Made  bool
}

var sourceCheck = feature.NewCheck(feature.Check[damagedSource]{
	Name: "damaged-source", Promise: 11, Rule: "a node that knows of damage to its state makes no backup",
	Holds: func(e damagedSource) bool { return !e.Made }, Broken: damagedSource{Made: true},
})

// watchInterval is shorter than most refills.
const watchInterval = 20 * time.Millisecond

// watchInjury follows an injury until it is repaired, and is the operator for it.
func watchInjury(w *world.World, i *world.Injury) {
	p, nextRead, waitingSince := i.Machine, i.At, i.At
	for ; w.Ctx.Err() == nil && !w.Closing.Load(); w.Sleep(watchInterval) {
		if i.IsContents() {
			reported, disputes := findDisputes(i)
			if !reported {
				waitingSince = w.Now()
			} else if w.Now()-waitingSince > operatorDelay {
				endDispute(i, disputes)
				waitingSince = w.Now()
			}
			if reported {
				checkSource(w, p.Running(), i)
				continue
			}
		}
		l := p.Running()
		gone := (p.IsOut() || !i.IsOnDisk()) && !i.Sent.Load()
		if !gone && i.IsContents() && w.Now() > nextRead {
			gone, nextRead = isSettled(i), w.Now()+time.Second
		}
		if gone && (l != nil && l.Node.Integrity().Damage == nil || p.IsOut()) {
			w.LogEvent("repaired after %v: %v", w.Now()-i.At, i)
			i.NoteRepair()
			return
		}
		if i.IsContents() || i.Part == world.PartState {
			checkSource(w, l, i)
		}
	}
}

// isSettled reports whether all nodes that may have a wrong row have the right one, as after a client has written it. If the row
// was copied before any member could know, it is enough that they all have the same.
func isSettled(i *world.Injury) bool {
	wrong, asked := 0, 0
	for _, p := range i.Machine.World.Survivors() {
		if !i.MayAffect(p) {
			continue
		}
		faults, err := ReadArchive(p)
		if asked++; err != nil {
			return false
		} else if slices.Contains(faults.Rows, i.Row) {
			wrong++
		}
	}
	return wrong == 0 || wrong == asked && i.Copied.Load()
}

// checkSource requests a backup if a node knows of damage to its rows. l is nil if none runs.
func checkSource(w *world.World, l *world.Process, i *world.Injury) {
	if l == nil {
		return
	}
	before := l.StateDamage()
	if before == nil || strings.Contains(before.Cause, "MANIFEST-") { // a running node does not read its manifest
		return
	}
	ctx, cancel := context.WithTimeout(w.Ctx, time.Second)
	defer cancel()
	err := l.Node.Backup(ctx, io.Discard)
	if after := l.StateDamage(); after != nil && after.Found.Equal(before.Found) && i.IsOnDisk() {
		sourceCheck.On(w, damagedSource{l.Machine.Index, before.Cause, err == nil})
	}
}
