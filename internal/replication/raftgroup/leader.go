package raftgroup

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file says whether this node leads, which a linearizable read must know. There are three degrees of certainty:
//
//	IsLeader    hashicorp/raft has the role of the leader. The node may still lack writes of earlier terms in its state.
//	LeaderTerm  The node is also ready to serve: it has committed and applied a no-op entry in its term (noop.go), and so
//	            all writes that earlier leaders have acknowledged. A successor may have been elected without its knowledge.
//	Confirm     Another voter knows no later term. If a majority, with this node, says so after a read has arrived, no
//	            successor had acknowledged a write before that read. Package readindex asks the voters and counts.
//
// A read needs LeaderTerm and a majority of confirmations. There are no leases, so no clock decides whether it is correct.
//
// Any goroutine may call these methods. They take no lock on raft, so its role and term can change between two lines.

// IsLeader reports whether raft on this node believes that it leads. Another node may lead a later
// term already, and this one may not be ready to serve yet: see Confirm and LeaderTerm.
func (g *Group) IsLeader() bool {
	i := g.current.Load()
	return i != nil && i.raft.State() == raft.Leader
}

// Leader returns the leader that this node knows, or an empty Member.
func (g *Group) Leader() transport.Member {
	i := g.current.Load()
	if i == nil {
		return transport.Member{}
	}
	_, id := i.raft.LeaderWithID()
	if id == "" {
		return transport.Member{}
	}
	// raft keeps the leader's id apart from its own role. This node names itself only while it has the role.
	if transport.NodeID(id) == g.config.Self && i.raft.State() != raft.Leader {
		return transport.Member{}
	}
	return g.config.member(id)
}

// LeaderTerm returns the term that this node leads, once it is ready to serve. noOpLoop marks that in noOpTerm, after the no-op
// entry of the term was applied and Config.PrepareTerm has succeeded. LeaderTerm implements readindex.Quorum.
func (g *Group) LeaderTerm() (uint64, error) {
	i := g.current.Load()
	if i == nil {
		return 0, errNotParticipating()
	}
	// A node that has failed may lead for a moment longer, but applies no more entries.
	if err := g.Err(); err != nil {
		return 0, errStopping(err)
	}
	// The order of the reads matters: the term of readiness, then the role, then the current term. Terms never decrease. So if
	// the two terms are equal, the role was read in that term, and not in a later term in which this node is not ready yet.
	term := g.noOpTerm.Load()
	if i.raft.State() != raft.Leader {
		return 0, quorate.Errorf(quorate.CodeUnavailable, "this node is not the leader")
	}
	// The state is too damaged to apply entries, so it may lack acknowledged writes.
	if g.condition() == leaderpolicy.Unusable {
		return 0, ErrDamaged
	}
	if i.raft.CurrentTerm() != term {
		return 0, quorate.Errorf(quorate.CodeUnavailable, "this node has just become the leader and is not ready yet")
	}
	return term, nil
}

// AwaitTerm returns immediately, unless this node has just become the leader. Then it waits until the node is ready to serve,
// or no longer leads, or ctx ends. It spares calls a refusal and a retry; the caller must still check LeaderTerm.
func (g *Group) AwaitTerm(ctx context.Context) {
	for g.isPreparingTerm() && ctx.Err() == nil {
		// The first check keeps the lock in Changed off the common path. The second finds a change that came before Changed.
		changed := g.Changed()
		if !g.isPreparingTerm() {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// isPreparingTerm reports whether this node leads, is not ready to serve yet, and can still become ready.
func (g *Group) isPreparingTerm() bool {
	i := g.current.Load()
	if i == nil || i.raft.State() != raft.Leader || i.raft.CurrentTerm() == g.noOpTerm.Load() {
		return false
	}
	return g.Err() == nil && g.condition() != leaderpolicy.Unusable
}

// Confirm asks a voter whether it knows no later term than term, and does not wait. It calls answer once, with nil if that is so,
// or with an error at the latest when the connection ends. answer must not block. Confirm implements readindex.Quorum.
//
// The voter answers with the term on its disk, and raft stores a term before it votes or accepts an entry in it. So the voter
// had not helped a later leader when it answered.
//
// raft's own VerifyLeader is not used, because it allows stale reads. It counts responses to requests that were sent before
// it was called (replication.go: notifyAll), and a leader that was paused may receive those long after it was replaced. It
// also counts members without a vote (raft.go: verifyLeader), although the voters can elect a successor without them.
func (g *Group) Confirm(voter string, term uint64, answer func(error)) {
	// The member may have been removed since the caller listed the voters. Whether it still votes does not matter: the
	// caller needs a majority of the voters that it listed.
	if !slices.ContainsFunc(g.servers(), func(s raft.Server) bool { return string(s.ID) == voter }) {
		answer(fmt.Errorf("node %s is no longer a member", voter))
		return
	}
	done := func(body []byte, err error) {
		if err == nil {
			err = checkConfirmation(voter, term, body)
		}
		answer(err)
	}
	to := g.config.member(raft.ServerID(voter))
	if err := g.config.RPC.transport.Send(to, transport.Control, transport.MethodConfirm, wire.EncodeTerm(term), done); err != nil {
		answer(err)
	}
}

// checkConfirmation returns nil if the response of a voter names no later term than term.
func checkConfirmation(voter string, term uint64, response []byte) error {
	known, err := wire.DecodeTerm(response)
	if err == nil && known > term {
		err = fmt.Errorf("node %s knows term %d", voter, known)
	}
	return err
}
