package raftgroup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/transport"
)

// raft's own transfer needs the leader's main goroutine, and first replicates the whole log to the target (raft.go:
// leadershipTransfer). A leader whose disk hangs, or whose entry is refused, can do neither. So a handover sends
// TimeoutNow itself. The target does not need the leader's vote, since the trial has shown a majority without it.

const (
	// fasterFactor is how many times faster than an ailing leader its successor must be.
	fasterFactor = 4
	// settledTimeouts is for how many election timeouts a member must be healthy before its priority counts.
	settledTimeouts = 10
	// retryTimeouts is the pause after a handover has found no successor, in election timeouts.
	retryTimeouts = 1
)

var errYielding = quorate.Errorf(quorate.CodeUnavailable, "this node is handing leadership over to another node")

// handover is the plan to let one of some voters lead.
type handover struct {
	complaint
	// ailing is true if this node does not commit in time. It then cannot wait for its entries.
	ailing     bool
	candidates []transport.Member
	// withSelf is true if this node may be a part of the successor's majority.
	withSelf bool
}

// run hands over whenever that is due, until the group closes.
func (o *office) run() {
	g := o.group
	for {
		select {
		case <-o.looked:
		case <-g.ctx.Done():
			return
		}
		i := g.current.Load()
		if i == nil || i.raft.State() != raft.Leader {
			continue
		}
		h, due := o.plan(i)
		if !due || o.handOver(i, h) {
			continue
		}
		pause := retryTimeouts * g.config.ElectionTimeout
		if h.withSelf {
			pause = settledTimeouts * g.config.ElectionTimeout // nothing is urgent
		}
		o.pause(pause, h.ailing)
	}
}

// pause waits for a time, or until a leader that was not ailing has a complaint.
func (o *office) pause(duration time.Duration, ailing bool) {
	over := time.After(duration)
	for ailing || o.complaint.Load() == nil {
		select {
		case <-o.looked:
		case <-over:
			return
		case <-o.group.ctx.Done():
			return
		}
	}
}

// plan returns the handover that is due, if there is one.
func (o *office) plan(i *instance) (h handover, due bool) {
	g := o.group
	voters := g.OtherVoters()
	if c := o.complaint.Load(); c != nil {
		return handover{complaint: *c, ailing: true, candidates: voters}, len(voters) > 1
	}
	if err := g.Aside.Err(); err != nil {
		return handover{complaint: complaint{cause: err.Error()}, candidates: voters}, len(voters) > 1
	}
	h = handover{complaint: complaint{cause: "another member has a higher priority"}, withSelf: true}
	timeout := g.config.ElectionTimeout
	for _, f := range i.transport.followers.of(voters) {
		// Members that became healthy together say so up to a check-in apart. The first must not win for that.
		healthy := time.Since(f.healthySince)
		if f.report.priority > int64(g.config.Priority) && f.healthy(timeout) && healthy >= (settledTimeouts-1)*timeout {
			h.candidates = append(h.candidates, f.Member)
			due = due || healthy >= settledTimeouts*timeout
		}
	}
	return h, due
}

// limit returns how long a successor may take for a commit.
func (o *office) limit(h handover) time.Duration {
	switch {
	case h.ailing:
		// The complaint may have ended, as when the whole network was down for a moment.
		if c := o.complaint.Load(); c != nil {
			return c.delay / fasterFactor
		}
		return -1
	case h.withSelf:
		return o.tolerated() // a slower one would hand over again
	}
	return trialTimeouts * o.group.config.ElectionTimeout
}

// handOver reports whether it has ended the leadership of this node.
func (o *office) handOver(i *instance, h handover) bool {
	g := o.group
	term := i.raft.CurrentTerm()
	leads := func() bool { return i.raft.State() == raft.Leader && i.raft.CurrentTerm() == term }
	ctx, cancel := context.WithTimeout(i.transport.ctx, trialTimeouts*g.config.ElectionTimeout)
	defer cancel()
	timings := g.askAll(ctx, i, h.candidates, trial{index: g.Committed(), asCandidate: true, withSender: h.withSelf})
	passed := o.collect(timings, h)
	if len(passed) == 0 || !leads() || !g.transfer.inProgress.CompareAndSwap(false, true) {
		return false
	}
	defer g.transfer.inProgress.Store(false)

	o.yielding.Store(true)
	defer o.yielding.Store(false)
	to, ok := o.drain(i, h, passed)
	if !ok || !leads() {
		return false
	}
	if h.ailing {
		g.config.Log.Warn("handing over leadership", "reason", h.cause, "ms", h.delay.Milliseconds(), "member", to.ID)
	} else {
		g.config.Log.Info("handing over leadership", "reason", h.cause, "member", to.ID)
	}
	g.config.Counters.Handovers.Add(1)
	if !h.withSelf {
		o.noteLeft()
	}
	// Not through the raftTransport, which is silent while the disk hangs. The answer may be lost or late.
	ctx, cancel = context.WithTimeout(i.transport.ctx, contactTimeouts*g.config.ElectionTimeout)
	defer cancel()
	_, err := g.config.RPC.transport.Call(ctx, to, transport.Control, methodTimeoutNow, encode(0).body)
	if err != nil && ctx.Err() == nil {
		return !leads()
	}
	for changed := g.Changed(); leads() && ctx.Err() == nil; changed = g.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return !leads()
}

// collect returns the candidates that pass their trial. After the first, it waits for the others only briefly,
// since one of them may be down.
func (o *office) collect(timings <-chan timing, h handover) (passed []timing) {
	var enough <-chan time.Time
	for range h.candidates {
		select {
		case t := <-timings:
			if t.err != nil || t.took > o.limit(h) {
				continue
			}
			passed = append(passed, t)
			if enough == nil {
				enough = time.After(o.tolerated())
			}
		case <-enough:
			return passed
		}
	}
	return passed
}

// drain waits for the entries in flight, and returns the successor.
//
// An ailing leader waits for two looks instead. They confirm the complaint, and give the voters time to store the
// entries that can reach them: one that lacks an entry of another would not get its vote.
func (o *office) drain(i *instance, h handover, passed []timing) (to transport.Member, ok bool) {
	g := o.group
	best := func() (follower, bool) {
		var members []transport.Member
		for _, t := range passed {
			if t.took <= o.limit(h) {
				members = append(members, t.member)
			}
		}
		if len(members) == 0 {
			return follower{}, false
		}
		return slices.MaxFunc(i.transport.followers.of(members), func(a, b follower) int {
			stored, priority := cmp.Compare(a.stored, b.stored), cmp.Compare(a.report.priority, b.report.priority)
			if h.withSelf {
				return cmp.Or(priority, stored) // a more distant member catches up while this node waits
			}
			return cmp.Or(stored, priority)
		}), true
	}
	const pollsPerLook = 50
	ticker := time.NewTicker(o.tolerated() / pollsPerLook)
	defer ticker.Stop()
	for range 2 * pollsPerLook {
		select {
		case <-ticker.C:
		case <-i.transport.ctx.Done():
			return to, false
		}
		if h.ailing {
			continue
		}
		last := i.raft.LastIndex()
		if f, found := best(); found && f.stored >= last && g.applied.Index() >= last {
			return f.Member, true
		}
	}
	f, found := best()
	return f.Member, found && h.ailing
}

// preferred returns the voter with the highest priority among those that are healthy and have all committed entries;
// "" if none is known.
func (g *Group) preferred(i *instance) transport.NodeID {
	committed := g.Committed()
	fit := slices.DeleteFunc(i.transport.followers.of(g.OtherVoters()), func(f follower) bool {
		return !f.healthy(g.config.ElectionTimeout) || f.stored < committed
	})
	if len(fit) == 0 {
		return ""
	}
	return slices.MaxFunc(fit, func(a, b follower) int {
		return cmp.Or(cmp.Compare(a.report.priority, b.report.priority), cmp.Compare(a.stored, b.stored))
	}).ID
}
