package world

import (
	"math/bits"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/test/sim/plan"
)

// MachineSet has a bit for each machine.
type MachineSet uint8

// Has reports whether the set has a machine.
func (s MachineSet) Has(i int) bool { return s&(1<<i) != 0 }

// Len returns the number of machines.
func (s MachineSet) Len() int { return bits.OnesCount8(uint8(s)) }

// Condition is the state of all faults at one moment. It comes from what the simulator has done, and from
// the configuration on the disks; no node is asked.
type Condition struct {
	// Processes holds the running nodes.
	Processes [plan.MachinesMax]*Process
	// majority is how many voters are one; 0 while the cluster forms or its members change.
	majority int
	// Voters holds the running voters. Healthy holds those whose disk is well and whose links are not slow.
	Voters, Healthy MachineSet
	// Able holds the voters that can commit, however slowly. Full and Stalled hold the running nodes whose disk is
	// nearly full, and whose disk hangs or fails.
	Able, Full, Stalled MachineSet
	// damaged holds the machines with an injury that is not repaired yet. They are able, but not healthy.
	damaged MachineSet
	// Reaches holds, for each machine, itself and those with which it has a link that works both ways.
	Reaches [plan.MachinesMax]MachineSet
	// Slowest is the most that a fault adds to one sync and one round trip.
	Slowest time.Duration
	// Uniform means that all running voters are equally slow, and have no other fault.
	Uniform bool
}

// Condition returns the state of all faults now.
func (w *World) Condition() (c Condition) {
	members, changing := w.NewestConfiguration()
	if !changing && len(members.Voters) > 0 {
		c.majority = len(members.Voters)/2 + 1
	}
	if w.Restored.Load() {
		c.majority = (len(slices.DeleteFunc(w.Survivors(), func(p *Machine) bool { return p.NeverVote.Load() })) + 1) / 2
	}
	c.damaged = w.DamagedMachines()
	for i, p := range w.Machines {
		l := p.Running()
		if l == nil {
			continue
		}
		c.Processes[i] = l
		syncTime, diskAils := l.Disk.Ailment()
		lag := time.Duration(p.Lag.Load())
		if factor := p.Slowdown.Load(); factor > 1 {
			lag += time.Duration(factor) * (w.Plan.Links.Delay + w.Plan.Links.Jitter)
		}
		c.Slowest = max(c.Slowest, syncTime+2*lag)
		if p.Hardware.Free.Load() > 0 {
			c.Full |= 1 << i
		}
		if l.Disk.IsStalled() {
			c.Stalled |= 1 << i
		}
		if slices.Contains(members.Voters, l.ID) && !l.Removed.Load() || w.Restored.Load() && !l.NeverVote {
			c.Voters |= 1 << i
			if !c.Stalled.Has(i) && syncTime <= plan.SyncTimeMax && lag < w.Plan.ElectionTimeout/4 {
				c.Able |= 1 << i
			}
			if !diskAils && lag == 0 && !c.damaged.Has(i) {
				c.Healthy |= 1 << i
			}
		}
	}
	c.Uniform = c.Healthy == 0 && (slices.Contains(w.Plan.Kinds, plan.AllDisksSlow) || slices.Contains(w.Plan.Kinds, plan.AllLinksSlow))
	w.mu.Lock()
	defer w.mu.Unlock()
	works := func(way Link) bool { return w.cutCounts[way] == 0 && w.impaired[way] == 0 }
	for a := range w.Machines {
		for b := range w.Machines {
			if works(Link{a, b}) && works(Link{b, a}) {
				c.Reaches[a] |= 1 << b
			}
		}
	}
	return c
}

// MustServe returns the nodes that belong to a majority of healthy voters that all reach each other. It
// leaves out a node that does not reach some voter which may lead, since calls are forwarded only once.
func (c Condition) MustServe() (must MachineSet) {
	if c.majority == 0 {
		return 0
	}
	if c.Uniform {
		return c.Voters
	}
	for set := c.Healthy; set != 0; set = (set - 1) & c.Healthy {
		if set.Len() >= c.majority && c.IsConnected(set) {
			must |= set
		}
	}
	for i, reached := range c.Reaches {
		if c.Voters.Has(i) && (reached&c.Voters).Len() >= c.majority {
			must &= reached
		}
	}
	return must
}

// IsConnected reports whether all machines of a set reach each other.
func (c Condition) IsConnected(set MachineSet) bool {
	for i, reached := range c.Reaches {
		if set.Has(i) && reached&set != set {
			return false
		}
	}
	return true
}

// Period is a time in which the faults do not change.
type Period struct {
	Condition
	// Must holds the nodes that must serve since Began.
	Must  MachineSet
	Began time.Duration
	// Leader is the node that was seen to lead the newest term.
	Leader *Process
	Term   uint64
}

// Disturb notes an event that may keep any call waiting for d, and is no part of a condition.
func (w *World) Disturb(d time.Duration) {
	w.disturbedMu.Lock()
	defer w.disturbedMu.Unlock()
	w.disturbedUntil = max(w.disturbedUntil, w.Now()+d)
}

// DisturbanceEnd returns when the events that Disturb has noted end, or have ended.
func (w *World) DisturbanceEnd() time.Duration {
	w.disturbedMu.Lock()
	defer w.disturbedMu.Unlock()
	return w.disturbedUntil
}
