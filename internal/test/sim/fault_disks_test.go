package sim_test

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// slowDownDisk makes the log of a node slow.
func slowDownDisk(w *simulation, f fault, p *machine, dice *rand.Rand) {
	l := p.running()
	if l == nil {
		return
	}
	w.stats.countFault(f.Kind)
	slow := between(dice, time.Millisecond, 2*w.plan.ElectionTimeout)
	if dice.IntN(4) == 0 {
		w.afterFault(hangTimeouts*w.plan.ElectionTimeout, l.disk.hang())
		return
	}
	l.disk.slowDown(slow)
	w.afterFault(f.For, func() { l.disk.slowDown(0) })
}

// hangTimeouts is for how many election timeouts a disk hangs: long enough that its node gives up.
const hangTimeouts = 8

// breakDisk makes the log of a node fail. The node must stop.
func breakDisk(w *simulation, f fault, p *machine, dice *rand.Rand) {
	l := p.running()
	if l == nil {
		return
	}
	w.stats.countFault(f.Kind)
	how := failure{once: dice.IntN(2) == 0}
	how.syncs = dice.IntN(3) > 0
	how.writes = !how.syncs
	l.disk.fail(how)
	w.afterFault(f.For, func() { l.disk.fail(failure{}) })
}

var _ = register(feature{
	name: "slow-disks", class: classFault,
	inject: func(a *actor, f fault, target *machine) {
		each := pick(a.random, 50*time.Millisecond, 150*time.Millisecond, 300*time.Millisecond, 600*time.Millisecond, syncTimeMax)
		degrade(a, f, target, int64(each), func(h *hardware) *atomic.Int64 { return &h.extraSync })
	},
})

var _ = register(feature{
	name: "full-disks", class: classFault,
	inject: func(a *actor, f fault, target *machine) {
		degrade(a, f, target, pick[int64](a.random, 100<<20, 200<<20), func(h *hardware) *atomic.Int64 { return &h.free })
	},
})

// degrade sets a property of one disk, or of all disks, for the duration of a fault.
func degrade(a *actor, f fault, target *machine, value int64, property func(*hardware) *atomic.Int64) {
	a.activate()
	for _, p := range pick(a.random, []*machine{target}, []*machine{target}, a.machines) {
		a.logEvent("%s: n%d has %d", f.Name, p.index, value)
		property(&p.hardware).Store(value)
		defer property(&p.hardware).CompareAndSwap(value, 0)
	}
	a.wait(f.For)
}

var _ = register(feature{
	name: "hung-disk", class: classFault,
	inject: func(a *actor, f fault, target *machine) {
		if l := target.running(); l != nil {
			a.activate()
			defer l.disk.hang()()
			a.wait(f.For)
		}
	},
})
