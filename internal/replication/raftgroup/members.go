package raftgroup

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Member is one member of the group.
type Member struct {
	transport.Member
	Voter bool
	// Observer is true for a member without a vote that is known never to want one.
	Observer bool
}

// Members returns the members of the newest configuration that this node knows.
func (g *Group) Members() []Member {
	var members []Member
	for _, s := range g.servers() {
		members = append(members, Member{g.config.member(s.ID), s.Suffrage == raft.Voter, g.config.isObserver(s)})
	}
	return members
}

// Configuration is a committed configuration of the group.
type Configuration struct {
	// Index is that of its log entry; 0 if the node does not know any yet.
	Index   uint64             `json:"index"`
	Members []transport.NodeID `json:"members"`
}

// Has reports whether the configuration has a member.
func (c Configuration) Has(id transport.NodeID) bool { return slices.Contains(c.Members, id) }

// Configurations is what a node knows of the configurations of the group, and changes them if it
// leads.
type Configurations struct {
	group *Group
	// committed is the newest committed one; nil until one is known.
	committed atomic.Pointer[Configuration]
	// demoting is the argument of Demote or Remove while that runs, and otherwise nil.
	demoting atomic.Pointer[transport.NodeID]

	// mu guards contacts.
	mu sync.Mutex
	// contacts is when the newest heartbeats of this node were sent that members have accepted.
	contacts map[transport.NodeID]time.Time
}

// Committed returns the newest configuration that this node knows to be committed.
func (c *Configurations) Committed() Configuration {
	if newest := c.committed.Load(); newest != nil {
		return *newest
	}
	return Configuration{}
}

// setCommitted notes a committed configuration. It is called by one goroutine at a time.
func (c *Configurations) setCommitted(index uint64, servers []raft.Server) {
	previous := c.Committed()
	if index <= previous.Index {
		return
	}
	newest := &Configuration{Index: index}
	for _, s := range servers {
		newest.Members = append(newest.Members, transport.NodeID(s.ID))
	}
	c.committed.Store(newest)
	if removed := slices.DeleteFunc(slices.Clone(previous.Members), newest.Has); len(removed) > 0 {
		c.forgetRemoved(servers)
		c.group.config.Removed(removed)
	}
}

// forgetRemoved drops what this node has learned as the leader about all nodes that are neither in a committed
// configuration nor in the newest one.
func (c *Configurations) forgetRemoved(committed []raft.Server) {
	kept := slices.Concat(committed, c.group.servers())
	isGone := func(id transport.NodeID) bool {
		return !slices.ContainsFunc(kept, func(s raft.Server) bool { return s.ID == raft.ServerID(id) })
	}
	if i := c.group.current.Load(); i != nil {
		i.transport.followers.forget(isGone)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.contacts, func(id transport.NodeID, _ time.Time) bool { return isGone(id) })
}

// AddLearner adds a member without a vote, which has just answered. It returns the index of a
// configuration that has it.
//
// raft makes a new voter count at once, with an empty log (configuration.go: nextConfiguration). So
// every member begins as a learner.
func (c *Configurations) AddLearner(ctx context.Context, id transport.NodeID) (index uint64, err error) {
	if newest := c.Committed(); newest.Has(id) {
		return newest.Index, nil
	}
	c.noteContact(id, time.Now())
	return c.change(ctx, func(r *raft.Raft, previous uint64) raft.IndexFuture {
		return r.AddNonvoter(raft.ServerID(id), wire.AddressOf(id), previous, c.group.config.ElectionTimeout)
	})
}

// Promote gives a learner a vote.
func (c *Configurations) Promote(ctx context.Context, id transport.NodeID) error {
	_, err := c.change(ctx, func(r *raft.Raft, previous uint64) raft.IndexFuture {
		return r.AddVoter(raft.ServerID(id), wire.AddressOf(id), previous, c.group.config.ElectionTimeout)
	})
	return err
}

// Demote takes the vote of a member other than this node.
func (c *Configurations) Demote(ctx context.Context, id transport.NodeID) error {
	c.demoting.Store(&id)
	defer c.demoting.Store(nil)
	_, err := c.change(ctx, func(r *raft.Raft, previous uint64) raft.IndexFuture {
		return r.DemoteVoter(raft.ServerID(id), previous, c.group.config.ElectionTimeout)
	})
	return err
}

// Remove removes a member other than this node. A leader that removes itself would lead until that
// is committed, and leave the others without one (raft.go: leaderLoop).
func (c *Configurations) Remove(ctx context.Context, id transport.NodeID) error {
	c.demoting.Store(&id)
	defer c.demoting.Store(nil)
	_, err := c.change(ctx, func(r *raft.Raft, previous uint64) raft.IndexFuture {
		return r.RemoveServer(raft.ServerID(id), previous, c.group.config.ElectionTimeout)
	})
	return err
}

// change changes the configuration, if this node leads, and waits until the new one is
// committed. It fails if the configuration is no longer the one that the caller knows. raft does not
// tell the index of the newest one (api.go: GetConfiguration), and accepts a change only once that
// is committed, so the index of the newest committed one serves. The error has the outcome.
func (c *Configurations) change(ctx context.Context, request func(r *raft.Raft, previous uint64) raft.IndexFuture) (uint64, error) {
	if _, err := c.group.LeaderTerm(); err != nil {
		return 0, err
	}
	i, previous := c.group.current.Load(), c.Committed().Index
	if i == nil || previous == 0 {
		return 0, errNotParticipating()
	}
	if c.group.placement.handingOver.Load() {
		return 0, errHandingOver
	}
	if ctx.Err() != nil {
		return 0, quorate.Errorf(quorate.CodeUnavailable, "%s before the membership change began", retry.Ended(ctx))
	}
	type result struct {
		index uint64
		err   error
	}
	done := make(chan result, 1)
	go func() {
		future := request(i.raft, previous)
		err := i.await(future)
		if err != nil {
			done <- result{err: changeError(future, err)}
			return
		}
		done <- result{index: future.Index()}
	}()
	select {
	case r := <-done:
		return r.index, r.err
	case <-ctx.Done():
		return 0, retry.Unknown(retry.Ended(ctx) + " before a majority confirmed the membership change")
	}
}

func (c *Configurations) noteContact(id transport.NodeID, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.contacts[id] = at
}

// LastContact returns when the newest heartbeat of this node was sent that a member has accepted; zero if there
// is none.
func (c *Configurations) LastContact(id transport.NodeID) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.contacts[id]
}

// OtherVoters returns the voters of the newest configuration except this node.
func (g *Group) OtherVoters() []transport.Member {
	var others []transport.Member
	for _, s := range g.servers() {
		if s.Suffrage == raft.Voter && s.ID != raft.ServerID(g.config.Self) {
			others = append(others, g.config.member(s.ID))
		}
	}
	return others
}

// Voters returns the ids of OtherVoters. It implements readindex.Quorum.
func (g *Group) Voters() []string {
	var ids []string
	for _, other := range g.OtherVoters() {
		ids = append(ids, string(other.ID))
	}
	return ids
}

// servers returns the newest configuration, also while raft is restarted and after Close.
func (g *Group) servers() []raft.Server {
	r := g.guard.raft.Load()
	if r == nil {
		return nil
	}
	f := r.GetConfiguration() // has its result already
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}
