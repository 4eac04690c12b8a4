package replica

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Members is what a replica has to know about the members of its group.
type Members struct {
	// Self is this node.
	Self transport.NodeID
	// Initial is the initial members, in the same order on each of them.
	Initial []transport.NodeID
	// Locate returns the address of a member's peer port, "" if it is not known.
	Locate func(transport.NodeID) string
	// StoredIndex returns the last index that a member surely has in its log. SetStoredIndex is
	// called with such an index, for each append. Both must not block.
	StoredIndex    func(transport.NodeID) uint64
	SetStoredIndex func(member transport.NodeID, index uint64)
	// KnownCommit is an index up to which this node knew the log to be committed before a restart.
	KnownCommit uint64
	// Successors returns the other members that have joined with the name or the address of a member:
	// one of them may run in its place.
	Successors func(transport.NodeID) []transport.NodeID
	// Removed is called with the members that a committed configuration no longer has. It must not
	// block.
	Removed func([]transport.NodeID)
	// Name returns what people call a member.
	Name func(transport.NodeID) string
	// Missing says in a sentence which members do not answer; "" if all do.
	Missing func() string
	// Unheard names the leader that other members follow while this node has none; "" if there is none.
	Unheard func() string
	// NotReady asks the members, and returns why each cannot serve; "" for one that can, or does not answer.
	NotReady func(context.Context) map[transport.NodeID]string
	// ReplaceAfter is how long a voter is silent before a standby takes its place, and an observer before it is removed;
	// negative: never.
	ReplaceAfter time.Duration
	// NeverVotes reports whether a member, which may be this node, has said that it never votes. KnowsObservers reports
	// whether its release has that setting. Both must not block.
	NeverVotes, KnowsObservers func(transport.NodeID) bool

	// leaderRefusal is raftgroup.Group.LeaderRefusal. Start sets it.
	leaderRefusal func() error
}

// Members returns the members of the newest configuration that this node knows; none until Start.
func (r *Replica) Members() []raftgroup.Member {
	if run, err := r.running(); err == nil {
		return run.group.Members()
	}
	return nil
}

// Configuration returns the newest configuration that this node knows to be committed.
func (r *Replica) Configuration() raftgroup.Configuration {
	if run, err := r.running(); err == nil {
		return run.group.Configurations.Committed()
	}
	return raftgroup.Configuration{}
}

// LeaderRefusal returns the result of raftgroup.Group.LeaderRefusal; nil until Start.
func (r *Replica) LeaderRefusal() error {
	if run, err := r.running(); err == nil {
		return run.group.LeaderRefusal()
	}
	return nil
}

// Membership returns the manager of the members, or an error until Start.
func (r *Replica) Membership() (*membership.Manager, error) {
	run, err := r.running()
	if err != nil {
		return nil, err
	}
	return run.members, nil
}

// Silent returns the result of membership.Manager.Silent; nil until Start.
func (r *Replica) Silent() map[transport.NodeID]time.Duration {
	if run, err := r.running(); err == nil {
		return run.members.Silent()
	}
	return nil
}

// noLeader returns an error that names the members that do not answer, or the leader that this node does not hear.
func (m *Members) noLeader() *quorate.Error {
	if err := m.leaderRefusal(); err != nil {
		return quorate.Errorf(quorate.CodeUnavailable, "%v", err)
	}
	if leader := m.Unheard(); leader != "" {
		return quorate.Errorf(quorate.CodeUnavailable, "the leader %s does not reach this node: check the network and --advertise", leader)
	}
	missing := m.Missing()
	if missing == "" {
		missing = "an election is under way"
	}
	return quorate.Errorf(quorate.CodeUnavailable, "there is no leader: %s", missing)
}
