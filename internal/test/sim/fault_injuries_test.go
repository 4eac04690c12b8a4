package sim_test

import (
	"context"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// injure calls damage with the disk of a machine, while its node runs or during a restart. If the budget does not allow
// the target, it takes a machine that is damaged already. damage returns nil if the disk has nothing that it can damage.
func injure(a *actor, target *machine, running bool, damage func(*machine, vfs.FS) (*injury, error)) (done *injury) {
	if !a.lockMembers() {
		return nil
	}
	defer a.unlockMembers()
	for _, i := range a.findInjuries((*injury).isOpen) {
		if !a.mayInjure(target) {
			target = i.machine
		}
	}
	if !a.mayInjure(target) {
		return nil
	}
	inflict := func() {
		if !target.hasJoined() {
			return
		}
		var err error
		if done, err = damage(target, target.currentDisk()); err != nil {
			a.fail("simulator", "%s on n%d: %v", a.feature.name, target.index, err)
		} else if done != nil {
			recordInjury(a, target, done)
		}
	}
	if running {
		target.exclusive(inflict)
	} else {
		target.restartWith(inflict)
	}
	return done
}

func recordInjury(a *actor, p *machine, i *injury) {
	p.addInjury(i)
	a.activate()
	a.logEvent("%s: %v, running %v", a.feature.name, i, p.running() != nil)
	a.background.Go(func() { watchInjury(a.simulation, i) })
}

// damagedSource is a backup that was requested from a node which knew of its damage before and afterwards.
type damagedSource struct {
	Node  int
	Cause string
	Made  bool
}

var sourceCheck = newCheck(check[damagedSource]{
	name: "damaged-source", promise: 11, rule: "a node that knows of damage to its state makes no backup",
	holds: func(e damagedSource) bool { return !e.Made }, broken: damagedSource{Made: true},
})

// watchInterval is shorter than most refills.
const watchInterval = 20 * time.Millisecond

// watchInjury follows an injury until it is repaired.
func watchInjury(w *simulation, i *injury) {
	p := i.machine
	for ; w.ctx.Err() == nil && !w.closing.Load(); w.sleep(watchInterval) {
		l := p.running()
		if l == nil && p.isOut() || l != nil && !i.isOnDisk() && l.node.Integrity().Damage == nil {
			w.logEvent("repaired after %v: %v", w.now()-i.at, i)
			i.repaired.Store(true)
			return
		}
		if l != nil && (i.isContents() || i.part == partState) {
			checkSource(w, l, i)
		}
	}
}

// checkSource requests a backup if a node knows of damage to its state.
func checkSource(w *simulation, l *process, i *injury) {
	before := l.stateDamage()
	if before == nil {
		return
	}
	ctx, cancel := context.WithTimeout(w.ctx, time.Second)
	defer cancel()
	err := l.node.Backup(ctx, io.Discard)
	if after := l.stateDamage(); after != nil && after.Found.Equal(before.Found) && i.isOnDisk() {
		sourceCheck.on(w, damagedSource{l.machine.index, before.Cause, err == nil})
	}
}
