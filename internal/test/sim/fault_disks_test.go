package sim_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
)

// hardware is the properties of a machine's disk that outlast a process.
type hardware struct {
	// usualSync is how long a sync takes without a fault, and extraSync how much a fault adds.
	usualSync, extraSync atomic.Int64
	// free is the free space in bytes while other programs have nearly filled the disk; otherwise 0.
	free atomic.Int64
	// damaged is set once the state has been damaged.
	damaged atomic.Bool
}

// syncTimeMax is the slowest sync with which a majority must still serve.
const syncTimeMax = time.Second

var _ = register(feature{
	name: "slow-disks", class: classFault,
	inject: func(a *actor, f fault, target *machine) {
		each := pick(a.random, 50*time.Millisecond, 150*time.Millisecond, 300*time.Millisecond, 600*time.Millisecond, syncTimeMax)
		a.degrade(f, target, int64(each), func(h *hardware) *atomic.Int64 { return &h.extraSync })
	},
})

var _ = register(feature{
	name: "full-disks", class: classFault,
	inject: func(a *actor, f fault, target *machine) {
		a.degrade(f, target, pick[int64](a.random, 100<<20, 200<<20), func(h *hardware) *atomic.Int64 { return &h.free })
	},
})

// degrade sets a property of one disk, or of all disks, for the duration of a fault.
func (a *actor) degrade(f fault, target *machine, value int64, property func(*hardware) *atomic.Int64) {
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

// A machine is switched off, and returns later with an empty disk.
var _ = register(feature{
	name: "new-disk", class: classAction, nodesMin: 3,
	inject: func(a *actor, f fault, target *machine) {
		if !a.lockMembers() {
			return
		}
		defer a.unlockMembers()
		target.exclusive(func() {
			l := target.running()
			if l == nil || !a.mayLose(l.id) {
				return
			}
			a.activate()
			target.crash(l, 0)
			target.loseDisk(l.id)
			a.wait(min(f.For, 20*time.Second+within(a.random, 5*time.Second)))
			target.replaceDisk()
		})
		a.untilSilent()
	},
})

// While the disk is full, a compaction waits for space. That wait must not delay the next compaction.
func TestSpace_IsFreedAfterTheDiskWasFull(t *testing.T) {
	testkit.Long(t)
	p := newBarePlan(1)
	p.Nodes, p.Clocks, p.Safety = 1, make([]clockPlan, 1), formingTime
	synctest.Test(t, func(t *testing.T) {
		w := newSimulation(p)
		w.installFeatures()
		m := w.machines[0]
		m.exclusive(m.start)
		defer w.closeAll()
		do := func(command quorate.Command[bool]) {
			if _, err := quorate.Do(t.Context(), m.running().node, command); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 { // two tables with the same keys, so that a compaction must write
			do(storeLarge{Count: 20, Sent: randomBytes(0, 500<<10)})
			m.restartWith(func() {})
		}
		do(storeLarge{Count: 20, Sent: randomBytes(0, 500<<10)})
		m.hardware.free.Store(100 << 20)
		time.Sleep(20 * time.Second)
		m.hardware.free.Store(0)
		time.Sleep(5 * time.Second)
		stateOf[largeValues](w).deleted = true
		do(deleteLarge{20})
		verifySpace(&actor{simulation: w})
		for _, finding := range w.findings() {
			t.Error(finding)
		}
	})
}
