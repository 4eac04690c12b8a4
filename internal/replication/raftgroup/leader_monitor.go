package raftgroup

import (
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/storage/stall"
)

// leaderMonitor finds out whether this node is degraded as the leader. raft keeps a leader for as long as its
// heartbeats are answered, but a leader must also commit. Delays that any leader would have do not count: a lack of
// processor time, and large messages that are still in transit.
type leaderMonitor struct {
	group *Group
	// waitingChecks is how many checks in a row have found the same entry waiting to be merged, and not in transit.
	waitingChecks atomic.Int32
	// failedReads is how many reads in a row have failed while this node has led; see Group.NoteRead.
	failedReads atomic.Int32
	// degradation is the result of the last check; nil if there is none.
	degradation atomic.Pointer[degradation]
	saturation  saturation

	// Only the goroutine of run uses these. term is the last one that this node has led, and since when. applied is
	// the index at the last check, and pending whether an entry came after it.
	term    uint64
	since   time.Time
	applied uint64
	pending bool
	// stuckChecks and slowLinkChecks count checks in a row.
	stuckChecks, slowLinkChecks int
}

const (
	// stuckTimeouts is after how many election timeouts without progress a leader looks for a successor.
	stuckTimeouts = 2
	// schedulings is how often a goroutine waits for a processor in one sync or round trip, at most.
	schedulings = 4
)

// degradation is a reason why this node should not lead, and how long calls wait because of it.
type degradation struct {
	reason leaderpolicy.Reason
	delay  time.Duration
}

// run checks the disk, and the progress of a leader, until the group closes.
func (m *leaderMonitor) run() {
	g := m.group
	for {
		select {
		case due := <-cadence.After(g.config.slowThreshold()):
			// A goroutine that yields waits for a processor as long as one that returns from a system call.
			runtime.Gosched()
			explained := schedulings * time.Since(due)
			g.Stall.Check(g.config.slowThreshold(), explained, g.config.WAL.LastIndex(), g.config.Log)
			m.check(explained)
		case <-g.ctx.Done():
			return
		}
	}
}

// check brings the degradation up to date. A lack of processor time explains a part of each delay.
func (m *leaderMonitor) check(explained time.Duration) {
	g := m.group
	i := g.current.Load()
	if i == nil || i.raft.State() != raft.Leader {
		m.waitingChecks.Store(0)
		m.failedReads.Store(0)
		m.degradation.Store(nil)
		m.saturation.restart(0)
		return
	}
	if term := i.raft.CurrentTerm(); term != m.term {
		m.term = term
		m.since = time.Now()
		m.pending = false
		m.slowLinkChecks = 0
	}
	m.saturation.check(g, i)
	worst := degradation{leaderpolicy.ReasonSlowDisk, g.Stall.Sustained(g.config.slowThreshold())}
	if delay := m.linkDelay(i, explained); delay > worst.delay {
		worst = degradation{leaderpolicy.ReasonSlowLinks, delay}
	}
	if delay := m.stuck(i) - explained; delay >= stuckTimeouts*g.config.ElectionTimeout && delay > worst.delay {
		worst = degradation{leaderpolicy.ReasonNotCommitting, delay}
	}
	if worst.delay > 0 {
		m.degradation.Store(&worst)
	} else {
		m.degradation.Store(nil)
	}
	g.placement.wake()
}

// linkDelay returns how long it takes to hear from a majority, if that has been too long for an election timeout.
// Otherwise it returns 0.
func (m *leaderMonitor) linkDelay(i *instance, explained time.Duration) time.Duration {
	g := m.group
	timeout := g.config.ElectionTimeout
	congested := g.isCongested()
	delays := []time.Duration{0} // this node
	for _, f := range i.transport.followers.of(g.OtherVoters()) {
		delays = append(delays, f.linkDelay(time.Since(m.since), timeout, congested))
	}
	slices.Sort(delays)
	delay := delays[len(delays)/2] - explained
	if delay < g.config.slowThreshold() {
		m.slowLinkChecks = 0
		return 0
	}
	m.slowLinkChecks++
	if m.slowLinkChecks < stall.ChecksPerTimeout {
		return 0
	}
	return delay
}

// isCongested reports whether the small messages of this node may be queued behind its large ones.
func (g *Group) isCongested() bool {
	return time.Since(g.config.RPC.transport.LastCongestion()) < g.config.ElectionTimeout
}

// stuck returns for how long the next entry has been waiting to be merged, without getting closer to a majority.
func (m *leaderMonitor) stuck(i *instance) time.Duration {
	applied := m.group.applied.Index()
	if !m.pending || applied != m.applied {
		m.applied = applied
		m.pending = i.raft.LastIndex() > applied
		m.waitingChecks.Store(0)
		m.stuckChecks = 0
		return 0
	}
	m.waitingChecks.Add(1)
	m.stuckChecks++
	if m.isReplicating(i, 0) {
		m.stuckChecks = 0
	}
	if m.isReplicating(i, applied) { // not while a needed voter catches up: calls wait for more than their own bytes then
		m.waitingChecks.Store(0)
	}
	return time.Duration(m.stuckChecks) * m.group.config.slowThreshold()
}

// isReplicating reports whether the log is on its way to the voters that a majority still lacks, counting those that have
// the entry at an index.
func (m *leaderMonitor) isReplicating(i *instance, from uint64) bool {
	g := m.group
	voters := g.OtherVoters()
	last := i.raft.LastIndex()
	recent := time.Now().Add(-g.config.slowThreshold())
	missing := (len(voters) + 1) / 2
	receiving := 0
	for _, f := range i.transport.followers.of(voters) {
		id := raft.ServerID(f.ID)
		switch {
		case f.storedTerm == m.term && f.stored >= last:
			missing--
		case f.rejects || f.stored < from:
		case f.advanced.After(recent) || g.config.lastProgress(id).After(recent) || i.transport.holds.Receiving(id):
			receiving++
		}
	}
	return missing > 0 && receiving >= missing
}
