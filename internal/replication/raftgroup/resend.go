package raftgroup

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/raftgroup/spacegate"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file sends the appends to a member that has no pipeline: at the start of a term, and after any failure or refusal.
//
// hashicorp/raft pauses twice as long after each append or snapshot that fails, up to 10 s (replication.go: replicateTo). A member
// that has recovered would get no entries for that long, and writes would stop if another member failed meanwhile. So the
// transport retries by itself, and raft learns of few failures: one for a whole absence, and one for each resendTime in which a
// member that answers heartbeats fails to take an append. Sending an append twice is harmless, as always in Raft.
//
// The invariant is that every wait here ends soon after this node has stopped leading the term, or the member was removed. The
// waits block raft's goroutine for that one member, and no other goroutine.

const (
	// resendTime is for how long an append that fails is sent again before raft learns of it.
	resendTime = 10 * time.Second
	// guessBytesMax bounds the entries that are sent to a member before it is known where its log ends.
	guessBytesMax = 64 << 10
)

// sendAppend sends an append that is not pipelined, and sends it again for up to resendTime while it fails. A member
// without room would refuse it again: see awaitRoom. An attempt has no timeout, because its connection ends unless
// bytes advance.
func (t *raftTransport) sendAppend(id raft.ServerID, req *raft.AppendEntriesRequest) ([]byte, error) {
	if t.isCostlyGuess(id, req) {
		req.Entries = nil // raft sends them next if the member accepts this append
	}
	if err := t.prepareAppend(req); err != nil {
		return nil, err
	}
	if !t.awaitDemotion(id, req) {
		return nil, raft.ErrNotLeader
	}
	ctx, stop := t.whileReplicating(id, req.Term)
	defer stop()
	began := time.Now()
	timeout := t.config.ElectionTimeout
	pauses := backoff.Schedule{Min: timeout / 100, Max: timeout / 2}
	for failures := 1; ; failures++ {
		answer, err := t.call(ctx, id, transport.Log, transport.MethodAppend, wire.EncodeAppend(req, t.lastIndex()))
		if err == nil {
			return answer, nil
		}
		t.followers.update(transport.NodeID(id), func(f *follower) {
			f.failedTerm = req.Term
			f.rejects = wire.IsRejection(err)
		})
		if spacegate.IsRefusal(err) {
			return nil, err
		}
		replicating := t.pause(id, req.Term, pauses.After(failures)) && t.awaitContact(id, req.Term)
		if !replicating || time.Since(began) >= resendTime {
			return nil, err
		}
	}
}

// isCostlyGuess reports whether a member may refuse a large append because it lacks the previous entry. raft steps back
// through a conflicting log one entry at a time, and would send megabytes with each step (replication.go: replicateTo).
func (t *raftTransport) isCostlyGuess(id raft.ServerID, req *raft.AppendEntriesRequest) bool {
	known := t.followers.get(transport.NodeID(id))
	hasPrevious := known.storedTerm == req.Term && known.stored >= req.PrevLogEntry
	if req.PrevLogEntry == 0 || hasPrevious {
		return false
	}
	return t.config.WAL.BytesAfter(req.PrevLogEntry) > guessBytesMax
}

// whileReplicating returns a context that ends soon after this node has stopped replicating to a member in a term.
func (t *raftTransport) whileReplicating(id raft.ServerID, term uint64) (context.Context, context.CancelFunc) {
	return t.while(t.config.ElectionTimeout/2, func(context.Context) bool { return t.replicatesTo(id, term) })
}

// while returns a context that ends when a condition fails. The condition is checked after each interval.
func (t *raftTransport) while(interval time.Duration, holds func(context.Context) bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(t.ctx)
	t.start(func() {
		for backoff.Sleep(ctx, interval) {
			if !holds(ctx) {
				cancel()
			}
		}
	})
	return ctx, cancel
}

// lastProgress returns when bytes of a slow append last reached a member; zero if no append was slow.
func (c *Config) lastProgress(id raft.ServerID) time.Time {
	return c.RPC.transport.LastProgress(c.member(id), transport.Log)
}

// dropSlowAppends stops the appends of a deposed leader that are still in transit. They would be refused, and meanwhile
// occupy the links that the next leader needs.
func (g *Group) dropSlowAppends() {
	for _, server := range g.servers() {
		if time.Since(g.config.lastProgress(server.ID)) < g.config.ElectionTimeout {
			g.config.RPC.transport.Disconnect(g.config.member(server.ID), transport.Log)
		}
	}
}

// awaitContact waits while a member is silent. It returns false once this node does not replicate to it in a term.
func (t *raftTransport) awaitContact(id raft.ServerID, term uint64) bool {
	for t.isSilent(id) {
		if !t.pause(id, term, t.config.ElectionTimeout/10) {
			return false
		}
	}
	return true
}

// isSilent reports whether a member has accepted no heartbeat for an election timeout.
func (t *raftTransport) isSilent(id raft.ServerID) bool {
	return time.Since(t.configurations.LastContact(transport.NodeID(id))) > t.config.ElectionTimeout
}

// pause waits for a time, and reports whether this node replicates to a member in a term before and after it.
func (t *raftTransport) pause(id raft.ServerID, term uint64, duration time.Duration) bool {
	return t.replicatesTo(id, term) && backoff.Sleep(t.ctx, duration) && t.replicatesTo(id, term)
}

// replicatesTo reports whether this node leads a term, and a node is a member.
func (t *raftTransport) replicatesTo(id raft.ServerID, term uint64) bool {
	state := t.raft.Load()
	return state != nil && !t.hasSteppedDown(term) &&
		slices.ContainsFunc((*state).GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id })
}
