package sim_test

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// slowDownDisk makes the log of a node slow.
func slowDownDisk(w *World, f Fault, p *Machine, dice *rand.Rand) {
	l := p.Running()
	if l == nil {
		return
	}
	w.Stats.CountFault(f.Kind)
	slow := Between(dice, time.Millisecond, 2*w.Plan.ElectionTimeout)
	if dice.IntN(4) == 0 {
		w.AfterFault(hangTimeouts*w.Plan.ElectionTimeout, l.Disk.Hang())
		return
	}
	l.Disk.SlowDown(slow)
	w.AfterFault(f.For, func() { l.Disk.SlowDown(0) })
}

// hangTimeouts is for how many election timeouts a disk hangs: long enough that its node gives up.
const hangTimeouts = 8

// breakDisk makes the log of a node fail. The node must stop.
func breakDisk(w *World, f Fault, p *Machine, dice *rand.Rand) {
	l := p.Running()
	if l == nil {
		return
	}
	w.Stats.CountFault(f.Kind)
	how := Failure{Once: dice.IntN(2) == 0}
	how.Syncs = dice.IntN(3) > 0
	how.Writes = !how.Syncs
	l.Disk.Fail(how)
	w.AfterFault(f.For, func() { l.Disk.Fail(Failure{}) })
}

var _ = Register(Feature{
	Name: "slow-disks", Class: ClassFault,
	Inject: func(a *Actor, f Fault, target *Machine) {
		each := Pick(a.Random, 50*time.Millisecond, 150*time.Millisecond, 300*time.Millisecond, 600*time.Millisecond, SyncTimeMax)
		degrade(a, f, target, int64(each), func(h *Hardware) *atomic.Int64 { return &h.ExtraSync })
	},
})

var _ = Register(Feature{
	Name: "full-disks", Class: ClassFault,
	Inject: func(a *Actor, f Fault, target *Machine) {
		degrade(a, f, target, Pick[int64](a.Random, 100<<20, 200<<20), func(h *Hardware) *atomic.Int64 { return &h.Free })
	},
})

// degrade sets a property of one disk, or of all disks, for the duration of a fault.
func degrade(a *Actor, f Fault, target *Machine, value int64, property func(*Hardware) *atomic.Int64) {
	a.Activate()
	for _, p := range Pick(a.Random, []*Machine{target}, []*Machine{target}, a.Machines) {
		a.LogEvent("%s: n%d has %d", f.Name, p.Index, value)
		property(&p.Hardware).Store(value)
		defer property(&p.Hardware).CompareAndSwap(value, 0)
	}
	a.Wait(f.For)
}

var _ = Register(Feature{
	Name: "hung-disk", Class: ClassFault,
	Inject: func(a *Actor, f Fault, target *Machine) {
		if l := target.Running(); l != nil {
			a.Activate()
			defer l.Disk.Hang()()
			a.Wait(f.For)
		}
	},
})
