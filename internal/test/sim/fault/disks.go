package fault

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// slowDownDisk makes the log of a node slow.
func slowDownDisk(w *world.World, f plan.Fault, p *world.Machine, dice *rand.Rand) {
	l := p.Running()
	if l == nil {
		return
	}
	w.Stats.CountFault(f.Kind)
	slow := draw.Between(dice, time.Millisecond, 2*w.Plan.ElectionTimeout)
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
func breakDisk(w *world.World, f plan.Fault, p *world.Machine, dice *rand.Rand) {
	l := p.Running()
	if l == nil {
		return
	}
	w.Stats.CountFault(f.Kind)
	how := disk.Failure{Once: dice.IntN(2) == 0}
	how.Syncs = dice.IntN(3) > 0
	how.Writes = !how.Syncs
	l.Disk.Fail(how)
	w.AfterFault(f.For, func() { l.Disk.Fail(disk.Failure{}) })
}

var _ = feature.Register(feature.Feature{
	Name: "slow-disks", Class: feature.ClassFault,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		each := draw.Pick(a.Random, 50*time.Millisecond, 150*time.Millisecond, 300*time.Millisecond, 600*time.Millisecond, plan.SyncTimeMax)
		degrade(a, f, target, int64(each), func(h *disk.Hardware) *atomic.Int64 { return &h.ExtraSync })
	},
})

var _ = feature.Register(feature.Feature{
	Name: "full-disks", Class: feature.ClassFault,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		degrade(a, f, target, draw.Pick[int64](a.Random, 100<<20, 200<<20), func(h *disk.Hardware) *atomic.Int64 { return &h.Free })
	},
})

// degrade sets a property of one disk, or of all disks, for the duration of a fault.
func degrade(a *feature.Actor, f plan.Fault, target *world.Machine, value int64, property func(*disk.Hardware) *atomic.Int64) {
	a.Activate()
	for _, p := range draw.Pick(a.Random, []*world.Machine{target}, []*world.Machine{target}, a.Machines) {
		a.LogEvent("%s: n%d has %d", f.Name, p.Index, value)
		property(&p.Hardware).Store(value)
		defer property(&p.Hardware).CompareAndSwap(value, 0)
	}
	a.Wait(f.For)
}

var _ = feature.Register(feature.Feature{
	Name: "hung-disk", Class: feature.ClassFault,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		if l := target.Running(); l != nil {
			a.Activate()
			defer l.Disk.Hang()()
			a.Wait(f.For)
		}
	},
})
