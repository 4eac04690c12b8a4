package replica

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// This file connects the replica to the code that knows and changes the members of the cluster. It decides nothing.
//
// Raft knows a member only by its id, and whether it votes. Addresses, names and the presence of members belong to
// package peers, which is in a higher layer. So peers passes them to Start as the callbacks in Members.
//
// A change of members takes this path:
//
//  1. Package peers receives the request of a joining node or of an operator, and gets the manager from Membership.
//  2. The manager on the leader (package membership) checks that the change is safe, and makes one change at a time. It
//     also makes changes by itself, such as replacing a silent voter with a standby.
//  3. The raft group appends the new configuration to the log. From then on Replica.Members returns it.
//  4. The configuration commits. From then on Replica.Configuration returns it, and each node calls Members.Removed with
//     the members that are gone.
//
// So the result of Replica.Members may still be discarded by another leader, and the result of Replica.Configuration is
// never discarded.
//
// A voter is a member that votes. A standby receives the log, and may be promoted to a voter. An observer receives the
// log, and never votes. Raft cannot tell those two apart, but Members.NeverVotes can.
//
// Goroutines: the methods of Replica in this file are safe for concurrent use, and may be called before Start. The
// callbacks are called from raft's goroutines, from the manager and from callers, so they must be safe for concurrent use
// too. The fields of Members do not change after Start.

// Members is what a replica has to know about the members of its group.
type Members struct {
	// Self is this node.
	Self transport.NodeID
	// Cluster is the id of the cluster.
	Cluster string
	// InitialVoters is what init has left on this node. It counts only if it names Cluster: after a recovery or a
	// restore, the state has a newer number.
	InitialVoters statemachine.VoterCount
	// Initial lists the members that formed the cluster, in the same order on each of them.
	Initial []transport.NodeID
	// Locate returns the address of a member's peer port, "" if it is not known.
	Locate func(transport.NodeID) string
	// StoredIndex returns the last index that a member surely has in its log. It must not block.
	StoredIndex func(transport.NodeID) uint64
	// SetStoredIndex is called when a member, which may be this node, has the committed log on its disk up to an index. It
	// is called for each append, and must not block.
	SetStoredIndex func(member transport.NodeID, index uint64)
	// KnownCommit is an index up to which this node knew the log to be committed before a restart.
	KnownCommit uint64
	// Successors returns the other members that have joined with the name or the address of a member. One of them may
	// be that member's replacement.
	Successors func(transport.NodeID) []transport.NodeID
	// Removed is called with the members that a committed configuration no longer has. It must not
	// block.
	Removed func([]transport.NodeID)
	// Name returns a member's name for messages.
	Name func(transport.NodeID) string
	// Missing says in a sentence which members do not answer; "" if all do.
	Missing func() string
	// Unheard names the leader that other members follow while this node has none; "" if there is none.
	Unheard func() string
	// NotReady asks the members, and returns why each of them cannot serve. The reason is "" for a member that can
	// serve or does not answer.
	NotReady func(context.Context) map[transport.NodeID]string
	// ReplaceAfter is how long a voter may be silent before a standby replaces it, and how long a member without a vote may be
	// silent before it is removed. If it is negative, neither happens.
	ReplaceAfter time.Duration
	// NeverVotes reports whether a member, which may be this node, has said that it never votes. It must not block.
	NeverVotes func(transport.NodeID) bool
	// HasProfile reports whether the profile of a member, from which NeverVotes answers, is known. It must not block.
	HasProfile func(transport.NodeID) bool
	// Position and IsRecoveryOf are as in membership.Config. They must not block.
	Position     func(transport.NodeID) (position int, known bool)
	IsRecoveryOf func(cluster string) bool

	// leaderRefusal is raftgroup.Group.LeaderRefusal. Start sets it.
	leaderRefusal func() error
}

// Members returns the members of the newest configuration that this node knows, which may not be committed. It returns
// nil until Start.
func (r *Replica) Members() []raftgroup.Member {
	if run, err := r.running(); err == nil {
		return run.group.Members()
	}
	return nil
}

// Configuration returns the newest configuration that this node knows to be committed. It is empty until Start.
func (r *Replica) Configuration() raftgroup.Configuration {
	if run, err := r.running(); err == nil {
		return run.group.Configurations.Committed()
	}
	return raftgroup.Configuration{}
}

// LeaderRefusal returns an error while this node refuses to follow its leader, for example because its own term is
// damaged. It returns nil until Start.
func (r *Replica) LeaderRefusal() error {
	if run, err := r.running(); err == nil {
		return run.group.LeaderRefusal()
	}
	return nil
}

// Membership returns the manager that changes the members while this node leads, or an error until Start.
func (r *Replica) Membership() (*membership.Manager, error) {
	run, err := r.running()
	if err != nil {
		return nil, err
	}
	return run.members, nil
}

// Silent returns how long ago each other member last answered a heartbeat. It returns nil unless this node leads.
func (r *Replica) Silent() map[transport.NodeID]time.Duration {
	if run, err := r.running(); err == nil {
		return run.members.Silent()
	}
	return nil
}

// noLeader returns the error of a call for which this node knows no leader. The call was not applied, and may be retried.
//
// Raft does not say why there is no leader, and each cause has another remedy. So the error names the most specific cause
// that is known.
func (m *Members) noLeader() *quorate.Error {
	// This comes first: if this node itself refuses the leader, advice about the network or the members would mislead.
	if err := m.leaderRefusal(); err != nil {
		return quorate.Errorf(quorate.CodeUnavailable, "%v", err)
	}
	// Other members have a leader, so no election will help this node.
	if leader := m.Unheard(); leader != "" {
		return quorate.Errorf(quorate.CodeUnavailable, "the leader %s does not reach this node: check the network and --advertise", leader)
	}
	missing := m.Missing()
	if missing == "" {
		missing = "an election is under way"
	}
	return quorate.Errorf(quorate.CodeUnavailable, "there is no leader: %s", missing)
}
