package raftgroup

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/stall"
)

// Heartbeats show only that the leader reaches a follower. Calls also need the other direction, a leader that
// commits, and a state that keeps up. So each follower checks in with its leader:
//
//	check-in  u8 1 | priority u64, as two's complement | flags u8 (1 healthy, 2 its state is distrusted, 4 unusable,
//	          8 its previous check-in got no answer, 16 it is comparing its indexes)
//	answer    u8 1 | commit index u64 | flags u8 (1 serves)
//
// Forwarded calls have their own connection, which a lost large message can block. So the follower pings it too. The
// result causes no handover: the leader cannot tell whose path is at fault, and a successor with that path would commit nothing.

const (
	// checkInsPerTimeout is how often a healthy follower checks in within an election timeout.
	checkInsPerTimeout = 2
	// contactTimeouts is for how many election timeouts a check-in counts. One that is lost changes nothing.
	contactTimeouts = 2
	// blockedTimeouts is for how many election timeouts forwarded calls count as blocked after their blocked connection has
	// ended. The next connection works until the large call is retried, and then takes time to be found blocked.
	blockedTimeouts = 4
	// dialRoundTrips is how many round trips a ping may wait for a new connection: TCP, TLS and the handshake.
	dialRoundTrips = 4
)

// contact is what a follower has learned from its check-ins.
type contact struct {
	// mu guards the fields below.
	mu sync.Mutex
	// leader is the last one that was asked. It last answered at answered, which is zero if it has not, and said
	// whether it serves. failure is the error of the last check-in, and roundTrip its duration.
	leader    transport.NodeID
	answered  time.Time
	serves    bool
	failure   error
	roundTrip time.Duration
	// pingWaited is how long a ping on the connection for calls had been unanswered at the last check-in. blocked is when
	// that was last too long, and zero if the same connection has answered since.
	pingWaited time.Duration
	blocked    time.Time
	// term is the last one in which the state was compared with a commit index, and termJoined the first such time.
	term       uint64
	termJoined time.Time
	// goal is a commit index that a leader named at goalSet; 0 before the first.
	goal    uint64
	goalSet time.Time
	// keepsUp is true from when the state reaches a goal within an election timeout until it misses one by stall.HangTimeouts.
	// overdue is true while the state misses the goal by more than toleratedLag.
	keepsUp, overdue bool
}

// health returns why a follower of a leader cannot serve, or nil.
func (c *contact) health(leader transport.Member, timeout time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	silent := c.leader != leader.ID || time.Since(c.answered) > contactTimeouts*timeout
	switch {
	case silent && c.leader == leader.ID && c.failure != nil:
		return fmt.Errorf("this node hears from the leader, but cannot reach it at %s: %w", leader.Addr, c.failure)
	case silent:
		return fmt.Errorf("the leader at %s has not answered this node yet", leader.Addr)
	case time.Since(c.blocked) <= blockedTimeouts*timeout:
		return errCallsBlocked
	case !c.serves:
		return errLeaderWaits
	case !c.keepsUp || c.overdue:
		return errNotCaughtUp
	}
	return nil
}

// lags reports whether the state did not keep up at the last check-in.
func (c *contact) lags() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.keepsUp || c.overdue
}

// notePing takes the result of a ping on the connection for calls. A delay that also failed a check-in is not counted twice.
func (c *contact) notePing(answered bool, waited, timeout time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case answered && c.pingWaited > 0:
		c.blocked = time.Time{}
	case waited >= timeout+dialRoundTrips*c.roundTrip && c.failure == nil:
		c.blocked = time.Now()
	}
	c.pingWaited = waited
}

// note takes the result of a check-in.
func (c *contact) note(leader transport.NodeID, serves bool, roundTrip time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader != leader {
		c.leader = leader
		c.answered = time.Time{}
		c.blocked = time.Time{}
	}
	c.failure = err
	c.roundTrip = roundTrip
	if err == nil {
		c.answered = time.Now()
		c.serves = serves
	}
}

// isUnanswered reports whether the last check-in was with a leader, and has failed.
func (c *contact) isUnanswered(leader transport.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leader == leader && c.failure != nil
}

// compare takes the commit index of a leader that serves in a term, and the index that the state reflects.
func (c *contact) compare(term, commit, applied uint64, timeout time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.term != term {
		c.term = term
		c.termJoined = time.Now()
	}
	waited := time.Since(c.goalSet)
	c.overdue = applied < min(commit, c.goal) && waited > c.toleratedLag(timeout)
	switch {
	case applied >= commit:
		c.keepsUp = true
	case applied >= c.goal:
		stillKeepsUp := c.keepsUp && waited <= stall.HangTimeouts*timeout
		c.keepsUp = c.goal > 0 && (waited <= timeout || stillKeepsUp)
	default:
		c.keepsUp = c.keepsUp && waited <= stall.HangTimeouts*timeout
		return
	}
	c.goal = commit
	c.goalSet = time.Now()
}

// toleratedLag returns a limit that is lower than stall.HangTimeouts early in a term: the link to the new leader is untried, and
// calls may already have waited for the previous leader. The caller holds mu.
func (c *contact) toleratedLag(timeout time.Duration) time.Duration {
	return max(c.goalSet.Sub(c.termJoined), contactTimeouts*timeout)
}

// keepContact checks in with each leader until the group closes. A node that cannot serve tries again sooner.
func (g *Group) keepContact() {
	pauses := backoff.Schedule{Min: g.config.ElectionTimeout / 100, Max: g.config.ElectionTimeout / checkInsPerTimeout}
	for failures := 1; ; failures++ {
		changed := g.Changed()
		healthy := g.isFit()
		if leader := g.Leader(); leader.ID != "" && leader.ID != g.config.Self {
			g.checkIn(leader, healthy, changed)
		}
		pause := pauses.After(failures)
		switch {
		case healthy:
			pause = cadence.Until(pauses.Max)
		case g.isFit():
			pause = pauses.Min // the leader does not know yet
		}
		select {
		case <-time.After(pause):
		case <-changed:
			failures = 0
		case <-g.ctx.Done():
			return
		}
	}
}

// isFit reports whether this node is ready to lead, as far as the group is concerned.
func (g *Group) isFit() bool { return g.Health() == nil && g.fitness() != leaderpolicy.Comparing }

// checkIn is what a follower tells its leader.
type checkIn struct {
	priority  int64
	healthy   bool
	condition leaderpolicy.Condition
	// unanswered is true if the answer to its previous check-in has not arrived in time.
	unanswered bool
}

// checkIn checks in once. It does not wait for the answer after changed is closed.
func (g *Group) checkIn(leader transport.Member, healthy bool, changed <-chan struct{}) {
	timeout := g.config.ElectionTimeout
	ctx, cancel := context.WithTimeout(g.ctx, timeout)
	defer cancel()
	answered, waited := g.config.RPC.transport.Ping(leader, transport.Calls)
	g.contact.notePing(answered, waited, timeout)
	own := g.fitness()
	request := wire.Encode(9).U64(uint64(g.reportedPriority())).
		Flags(healthy, own == leaderpolicy.Distrusted, own == leaderpolicy.Unusable, g.contact.isUnanswered(leader.ID), own == leaderpolicy.Comparing)
	sent := time.Now()
	answer, err := g.config.RPC.transport.CallUntil(ctx, changed, leader, transport.Control, transport.MethodCheckIn, request.Body)
	var commit uint64
	var serves bool
	if err == nil {
		d := wire.Decode(answer)
		commit = d.U64()
		serves = wire.Flag(d.U8(), 0)
		err = d.End()
	}
	if err == nil && serves && commit > 0 {
		g.contact.compare(g.Term.Index(), commit, g.appliedOrCovered(), timeout)
	}
	// Last, or a node that returns after an absence would be healthy for a moment with its old state.
	g.contact.note(leader.ID, serves, time.Since(sent), err)
}

// handleCheckIn answers a follower.
func (r *RPC) handleCheckIn(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	d := wire.Decode(body)
	priority := d.U64()
	flags := d.U8()
	report := checkIn{priority: int64(priority), healthy: wire.Flag(flags, 0), unanswered: wire.Flag(flags, 3)}
	if wire.Flag(flags, 2) {
		report.condition = leaderpolicy.Unusable
	} else if wire.Flag(flags, 1) {
		report.condition = leaderpolicy.Distrusted
	} else if wire.Flag(flags, 4) {
		report.condition = leaderpolicy.Comparing
	}
	var commit uint64
	serves := false
	if g := r.group.Load(); g != nil && d.End() == nil {
		g.noteCheckIn(from.ID, report)
		// A leader that stands aside still commits the calls of the others.
		serves = g.leaderHealth() == nil
		commit = g.Committed()
	}
	reply(wire.Encode(9).U64(commit).Flags(serves).Body, nil)
}

func (g *Group) noteCheckIn(from transport.NodeID, report checkIn) {
	i := g.current.Load()
	if i != nil {
		i.transport.wakePipelineTo(from)
	}
	if i == nil || i.raft.State() != raft.Leader || !isVoter(g.servers(), from) {
		return
	}
	i.transport.followers.update(from, func(f *follower) {
		if !f.healthy(g.config.ElectionTimeout) {
			f.healthySince = time.Now()
		}
		f.checkedIn = time.Now()
		f.report = report
		if !report.unanswered {
			f.answered = f.checkedIn
		}
	})
}
