package sim_test

import (
	"math/bits"
	"slices"
	"time"
)

// machineSet has a bit for each machine.
type machineSet uint8

func (s machineSet) has(i int) bool { return s&(1<<i) != 0 }

func (s machineSet) len() int { return bits.OnesCount8(uint8(s)) }

// condition is the state of all faults at one moment. It comes from what the simulator has done, and from
// the configuration on the disks; no node is asked.
type condition struct {
	// processes holds the running nodes.
	processes [machinesMax]*process
	// majority is how many voters are one; 0 while the cluster forms or its members change.
	majority int
	// voters holds the running voters. healthy holds those whose disk is well and whose links are not slow.
	voters, healthy machineSet
	// able holds the voters that can commit, however slowly. full and stalled hold the running nodes whose disk is
	// nearly full, and whose disk hangs or fails.
	able, full, stalled machineSet
	// damaged holds the machines with an injury that is not repaired yet. They are able, but not healthy.
	damaged machineSet
	// reaches holds, for each machine, itself and those with which it has a link that works both ways.
	reaches [machinesMax]machineSet
	// slowest is the most that a fault adds to one sync and one round trip.
	slowest time.Duration
	// uniform means that all running voters are equally slow, and have no other fault.
	uniform bool
}

// condition returns the state of all faults now.
func (w *simulation) condition() (c condition) {
	members, changing := w.newestConfiguration()
	if !changing && len(members.voters) > 0 {
		c.majority = len(members.voters)/2 + 1
	}
	if w.restored.Load() {
		c.majority = (len(w.survivors()) + 1) / 2
	}
	c.damaged = w.damagedMachines()
	for i, p := range w.machines {
		l := p.running()
		if l == nil {
			continue
		}
		c.processes[i] = l
		syncTime, diskAils := l.disk.ailment()
		lag := time.Duration(p.lag.Load())
		if factor := p.slowdown.Load(); factor > 1 {
			lag += time.Duration(factor) * (w.plan.Links.Delay + w.plan.Links.Jitter)
		}
		c.slowest = max(c.slowest, syncTime+2*lag)
		if p.hardware.free.Load() > 0 {
			c.full |= 1 << i
		}
		if l.disk.isStalled() {
			c.stalled |= 1 << i
		}
		if slices.Contains(members.voters, l.id) && !l.removed.Load() || w.restored.Load() {
			c.voters |= 1 << i
			if !c.stalled.has(i) && syncTime <= syncTimeMax && lag < w.plan.ElectionTimeout/4 {
				c.able |= 1 << i
			}
			if !diskAils && lag == 0 && !c.damaged.has(i) {
				c.healthy |= 1 << i
			}
		}
	}
	c.uniform = c.healthy == 0 && (slices.Contains(w.plan.Kinds, allDisksSlow) || slices.Contains(w.plan.Kinds, allLinksSlow))
	w.mu.Lock()
	defer w.mu.Unlock()
	works := func(way link) bool { return w.cutCounts[way] == 0 && w.impaired[way] == 0 }
	for a := range w.machines {
		for b := range w.machines {
			if works(link{a, b}) && works(link{b, a}) {
				c.reaches[a] |= 1 << b
			}
		}
	}
	return c
}

// mustServe returns the nodes that belong to a majority of healthy voters that all reach each other. It
// leaves out a node that does not reach some voter which may lead, since calls are forwarded only once.
func (c condition) mustServe() (must machineSet) {
	if c.majority == 0 {
		return 0
	}
	if c.uniform {
		return c.voters
	}
	for set := c.healthy; set != 0; set = (set - 1) & c.healthy {
		if set.len() >= c.majority && c.isConnected(set) {
			must |= set
		}
	}
	for i, reached := range c.reaches {
		if c.voters.has(i) && (reached&c.voters).len() >= c.majority {
			must &= reached
		}
	}
	return must
}

// isConnected reports whether all machines of a set reach each other.
func (c condition) isConnected(set machineSet) bool {
	for i, reached := range c.reaches {
		if set.has(i) && reached&set != set {
			return false
		}
	}
	return true
}

// period is a time in which the faults do not change.
type period struct {
	condition
	// must holds the nodes that must serve since began.
	must  machineSet
	began time.Duration
	// leader is the node that was seen to lead the newest term.
	leader *process
	term   uint64
}

// disturb notes an event that may keep any call waiting for d, and is no part of a condition.
func (w *simulation) disturb(d time.Duration) {
	w.disturbedMu.Lock()
	defer w.disturbedMu.Unlock()
	w.disturbedUntil = max(w.disturbedUntil, w.now()+d)
}

// disturbanceEnd returns when the events that disturb has noted end, or have ended.
func (w *simulation) disturbanceEnd() time.Duration {
	w.disturbedMu.Lock()
	defer w.disturbedMu.Unlock()
	return w.disturbedUntil
}
