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
	// For a moment after this node has stepped down, raft still names it as the leader.
	_, id := i.raft.LeaderWithID()
	if id == "" || transport.NodeID(id) == g.config.Self && i.raft.State() != raft.Leader {
		return transport.Member{}
	}
	return g.config.member(id)
}

// LeaderTerm returns the term that this node leads, once it is ready to serve: the no-op entry of
// the term was applied and Config.PrepareTerm has returned. It implements readindex.Quorum.
func (g *Group) LeaderTerm() (uint64, error) {
	i := g.current.Load()
	if i == nil {
		return 0, errNotParticipating()
	}
	// A node that has failed may lead for a moment longer.
	if err := g.Err(); err != nil {
		return 0, errStopping(err)
	}
	term := g.noOpTerm.Load()
	if i.raft.State() != raft.Leader {
		return 0, quorate.Errorf(quorate.CodeUnavailable, "this node is not the leader")
	}
	if g.condition() == leaderpolicy.Unusable {
		return 0, ErrDamaged
	}
	if i.raft.CurrentTerm() != term {
		return 0, quorate.Errorf(quorate.CodeUnavailable, "this node has just become the leader and is not ready yet")
	}
	return term, nil
}

// AwaitTerm returns at once, unless this node has just become the leader. Then it waits until the
// node is ready to serve, or no longer leads, or ctx ends.
func (g *Group) AwaitTerm(ctx context.Context) {
	isPreparing := func() bool {
		i := g.current.Load()
		return i != nil && i.raft.State() == raft.Leader && i.raft.CurrentTerm() != g.noOpTerm.Load() && g.Err() == nil && g.condition() != leaderpolicy.Unusable
	}
	for isPreparing() && ctx.Err() == nil {
		changed := g.Changed()
		if !isPreparing() {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// Confirm asks a voter whether it knows no term later than term. It implements readindex.Quorum.
//
// raft's own VerifyLeader proves less: it counts responses to requests that were sent before it was
// called (replication.go: notifyAll), and those of members that have no vote (raft.go:
// verifyLeader).
func (g *Group) Confirm(ctx context.Context, voter string, term uint64) error {
	if !slices.ContainsFunc(g.servers(), func(s raft.Server) bool { return string(s.ID) == voter }) {
		return fmt.Errorf("node %s is no longer a member", voter)
	}
	answer, err := g.config.RPC.transport.Call(ctx, g.config.member(raft.ServerID(voter)), transport.Control, transport.MethodConfirm, wire.EncodeTerm(term))
	if err != nil {
		return err
	}
	known, err := wire.DecodeTerm(answer)
	if err == nil && known > term {
		err = fmt.Errorf("node %s knows term %d", voter, known)
	}
	return err
}
