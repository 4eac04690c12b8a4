package raftgroup

import (
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/transport"
)

// Role is the state of raft on a node.
type Role uint8

// The roles of a node.
const (
	Stopped Role = iota
	Follower
	Candidate
	Leader
)

func roleOf(state raft.RaftState) Role {
	switch state {
	case raft.Follower:
		return Follower
	case raft.Candidate:
		return Candidate
	case raft.Leader:
		return Leader
	}
	return Stopped
}

// Status describes raft and the log on this node.
type Status struct {
	Role   Role
	Term   uint64
	Leader transport.Member
	// LeaderReason says why the leader was elected; empty if this node has not seen the change.
	LeaderReason string
	// LedTerm is the last term in which this node has served as the leader since it was started.
	LedTerm       uint64
	CommitIndex   uint64
	LastIndex     uint64
	FirstIndex    uint64
	SnapshotIndex uint64
	// Unapplied is the number of committed entries that raft has not handed to the state machine
	// yet.
	Unapplied uint64
	// Stalled is an error while the disk hangs, so that the node takes no part in the group.
	Stalled error
}

// Status returns the current status.
func (g *Group) Status() Status {
	i := g.current.Load()
	if i == nil {
		return Status{}
	}
	s := Status{
		Role: roleOf(i.raft.State()), Term: i.raft.CurrentTerm(), Leader: g.Leader(), LedTerm: g.noOpTerm.Load(),
		CommitIndex: g.Committed(), LastIndex: i.raft.LastIndex(), FirstIndex: g.config.WAL.FirstIndex(),
		SnapshotIndex: g.config.Snapshots.Index(), Stalled: g.Stall.Err(), LeaderReason: g.observeLeader(i),
	}
	s.Unapplied = s.CommitIndex - min(s.CommitIndex, i.raft.AppliedIndex())
	return s
}
