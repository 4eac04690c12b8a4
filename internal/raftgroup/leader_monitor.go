package raftgroup

import (
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// office decides whether this node should go on leading. raft keeps a leader for as long as its heartbeats are
// answered. Here it must also commit:
//
//	a complaint    calls have been waiting for its disk or its links, or nothing is committed    office.go
//	a trial        another voter commits much faster, with a majority that does not need it       trial.go
//	a handover     it takes no more entries, and tells that voter to campaign                     handover.go
//
// A cluster that is slow everywhere fails the trial, and an overloaded one has no complaint. Safety depends on none
// of this: votes alone decide who leads.
type office struct {
	group *Group
	// yielding is true while this node takes no entries, because it hands over.
	yielding atomic.Bool
	// stuckLooks is how many looks in a row have found the same entry waiting to be merged.
	stuckLooks atomic.Int32
	// complaint is the result of the last look; nil if there is none.
	complaint atomic.Pointer[complaint]
	// looked receives a value after each look of a leader.
	looked chan struct{}

	// Only the goroutine of watch uses these. term is the last one that this node has led, and since when. applied is
	// the index at the last look, and pending whether an entry came after it. slowLinkLooks counts looks in a row.
	term          uint64
	since         time.Time
	applied       uint64
	pending       bool
	slowLinkLooks int

	// probing is held while the disk is probed for a trial. It guards probed, which is when that last ended.
	probing chanMutex
	probed  time.Time

	// mu guards the fields below.
	mu sync.Mutex
	// left is when this node last gave up leadership, and rest for how long its priority does not count after that.
	left time.Time
	rest time.Duration
}

const (
	// stuckTimeouts is after how many election timeouts without a commit a leader looks for a successor.
	stuckTimeouts = 2
	// schedulings is how often a goroutine waits for a processor in one sync or round trip, at most.
	schedulings = 4
	// After it has given up leadership, a node rests for restTimeoutsMin election timeouts. Each time that follows
	// within restTimeoutsMax of the end of a rest doubles it, up to restTimeoutsMax.
	restTimeoutsMin = 30
	restTimeoutsMax = 960
)

// complaint is a reason why this node should not lead.
type complaint struct {
	// cause completes "this node hands over, because".
	cause string
	// delay is how long calls wait.
	delay time.Duration
}

func newOffice(g *Group) *office {
	return &office{group: g, looked: make(chan struct{}, 1), probing: make(chanMutex, 1)}
}

// tolerated is the longest delay that is no reason to hand over: a quarter of the election timeout, which is also the
// time between two looks.
func (o *office) tolerated() time.Duration { return o.group.config.ElectionTimeout / looksPerTimeout }

// watch looks at the disk, and at the progress of a leader, until the group closes.
func (o *office) watch() {
	g := o.group
	ticker := time.NewTicker(o.tolerated())
	defer ticker.Stop()
	for {
		select {
		case due := <-ticker.C:
			// A goroutine that yields waits for a processor as long as one that returns from a system call.
			runtime.Gosched()
			explained := schedulings * time.Since(due)
			g.Stall.look(o.tolerated(), explained, g.config.Log)
			o.look(explained)
		case <-g.ctx.Done():
			return
		}
	}
}

// look brings the complaint up to date. A lack of processor time explains a part of each delay.
func (o *office) look(explained time.Duration) {
	g := o.group
	i := g.current.Load()
	if i == nil || i.raft.State() != raft.Leader {
		o.stuckLooks.Store(0)
		o.complaint.Store(nil)
		return
	}
	if term := i.raft.CurrentTerm(); term != o.term {
		o.term, o.since = term, time.Now()
		o.pending, o.slowLinkLooks = false, 0
	}
	worst := complaint{"its disk is slow", g.Stall.lasting(o.tolerated())}
	if delay := o.linkDelay(i, explained); delay > worst.delay {
		worst = complaint{"its connections to the other members are slow or broken", delay}
	}
	if delay := o.stuck(i) - explained; delay >= stuckTimeouts*g.config.ElectionTimeout && delay > worst.delay {
		worst = complaint{"its log entries are not being committed", delay}
	}
	if worst.delay > 0 {
		o.complaint.Store(&worst)
	} else {
		o.complaint.Store(nil)
	}
	select {
	case o.looked <- struct{}{}:
	default:
	}
}

// linkDelay returns how long it takes to hear from a majority, if that has been too long for an election timeout.
// Otherwise it returns 0.
func (o *office) linkDelay(i *instance, explained time.Duration) time.Duration {
	g := o.group
	delays := []time.Duration{0} // this node
	for _, f := range i.transport.followers.of(g.OtherVoters()) {
		delays = append(delays, f.linkDelay(time.Since(o.since), g.config.ElectionTimeout))
	}
	slices.Sort(delays)
	delay := delays[len(delays)/2] - explained
	if delay < o.tolerated() {
		o.slowLinkLooks = 0
		return 0
	}
	o.slowLinkLooks++
	if o.slowLinkLooks < looksPerTimeout {
		return 0
	}
	return delay
}

// stuck returns for how long the next entry has been waiting to be merged.
func (o *office) stuck(i *instance) time.Duration {
	applied := o.group.applied.Index()
	if o.pending && applied == o.applied {
		return time.Duration(o.stuckLooks.Add(1)) * o.tolerated()
	}
	o.applied, o.pending = applied, i.raft.LastIndex() > applied
	o.stuckLooks.Store(0)
	return 0
}

// noteLeft is called when this node has given up leadership for a reason of its own. The reason may only show while it
// leads, so its priority must not bring leadership back immediately.
func (o *office) noteLeft() {
	timeout := o.group.config.ElectionTimeout
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.left) > o.rest+restTimeoutsMax*timeout {
		o.rest = 0
	}
	o.left = time.Now()
	o.rest = min(max(2*o.rest, restTimeoutsMin*timeout), restTimeoutsMax*timeout)
}

// priority returns the priority with which this node asks for leadership: the lowest while it rests.
func (o *office) priority() int64 {
	priority := int64(o.group.config.Priority)
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.left) < o.rest {
		return math.MinInt64
	}
	return priority
}
