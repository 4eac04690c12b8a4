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

// This file reads and changes the configuration: the members of the group, and which of them vote. A member without a vote is
// a learner. Package membership decides which change is wise, and this file has hashicorp/raft carry it out.
//
// A node knows two configurations. The newest configuration in its log decides elections and commits, even before it is
// committed, and may still be overwritten; Members, OtherVoters and Voters return it. The newest committed configuration is
// final, so only it proves that a member was removed; Configurations.Committed returns it.
//
// Invariants:
//
//   - A change affects one member, and follows a committed configuration. So the majorities before and after it overlap.
//   - Only a leader that is ready to serve begins a change, and not while it is handing leadership over.
//   - A member that is added begins as a learner.
//   - The error of a change says whether the change may still take effect.
//   - The index of the committed configuration never decreases.
//
// Any goroutine may read. The caller makes one change at a time. raft's state machine goroutine records each committed
// configuration, and raft's heartbeat goroutines record the contacts with members.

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
	// Index is the index of its log entry; 0 if the node knows no committed configuration yet.
	Index   uint64             `json:"index"`
	Members []transport.NodeID `json:"members"`
}

// Has reports whether the configuration has a member.
func (c Configuration) Has(id transport.NodeID) bool { return slices.Contains(c.Members, id) }

// Configurations is what a node knows of the configurations of the group, and changes them if it
// leads.
type Configurations struct {
	group *Group
	// committed is the newest committed configuration; nil until one is known.
	committed atomic.Pointer[Configuration]
	// demoting is the member that a running Demote or Remove is about, and otherwise nil. The transport withholds the new
	// configuration from that member meanwhile (awaitDemotion). With that entry, the member would neither campaign nor vote
	// for a node that lacks the entry. If it alone had the entry and this leader failed, the others might never elect a leader.
	demoting atomic.Pointer[transport.NodeID]

	// mu guards contacts.
	mu sync.Mutex
	// contacts has, for each member, when this node sent the newest heartbeat that the member has accepted.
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
		// A restarted raft begins at its snapshot, and passes the configurations after it again.
		return
	}
	newest := &Configuration{Index: index}
	for _, s := range servers {
		newest.Members = append(newest.Members, transport.NodeID(s.ID))
	}
	c.committed.Store(newest)
	removed := slices.DeleteFunc(slices.Clone(previous.Members), newest.Has)
	if len(removed) > 0 {
		c.forgetRemoved(servers)
		c.group.config.Removed(removed)
	}
}

// forgetRemoved drops what this node has learned as the leader about former members. It keeps the members of the newest
// configuration too, because a later entry than the committed configuration may already have added one.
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

// AddLearner adds a member without a vote, which has just been heard from. It returns the index of a committed configuration
// that has the member, so a repeated request succeeds too.
//
// There is no way to add a voter. raft would count it towards the majority immediately (configuration.go: nextConfiguration),
// and commits could stall until it had received the whole log.
func (c *Configurations) AddLearner(ctx context.Context, id transport.NodeID) (index uint64, err error) {
	if newest := c.Committed(); newest.Has(id) {
		return newest.Index, nil
	}
	c.noteContact(id, time.Now()) // or the member would count as silent until its first heartbeat
	return c.change(ctx, func(r *raft.Raft, previous uint64) raft.IndexFuture {
		return r.AddNonvoter(raft.ServerID(id), wire.AddressOf(id), previous, c.group.config.ElectionTimeout)
	})
}

// Promote gives a learner a vote. The caller has checked that it is a member and has caught up.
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

// Remove removes a member other than this node. A leader that removed itself would step down at the commit, and leave the
// others without a leader until an election timeout (raft.go: leaderLoop).
func (c *Configurations) Remove(ctx context.Context, id transport.NodeID) error {
	c.demoting.Store(&id)
	defer c.demoting.Store(nil)
	_, err := c.change(ctx, func(r *raft.Raft, previous uint64) raft.IndexFuture {
		return r.RemoveServer(raft.ServerID(id), previous, c.group.config.ElectionTimeout)
	})
	return err
}

// change has raft make one change, and returns the index of the new configuration once it is committed. The error is a
// *quorate.Error with the outcome.
//
// request passes previous to raft, which refuses the change unless that is the index of its newest configuration
// (configuration.go: nextConfiguration). So a change cannot take effect on top of a configuration that this node has not seen
// committed, such as the result of an earlier change whose caller has given up.
func (c *Configurations) change(ctx context.Context, request func(r *raft.Raft, previous uint64) raft.IndexFuture) (uint64, error) {
	if _, err := c.group.LeaderTerm(); err != nil {
		return 0, err
	}
	i := c.group.current.Load()
	// raft does not tell the index of its newest configuration (api.go: GetConfiguration). But it accepts a change only while
	// that configuration is committed (raft.go: configurationChangeChIfStable), so the committed index serves.
	previous := c.Committed().Index
	if i == nil || previous == 0 { // with 0, raft would skip its comparison
		return 0, errNotParticipating()
	}
	// The successor is about to campaign, and could lose the election if this log got another entry.
	if c.group.placement.handingOver.Load() {
		return 0, errHandingOver
	}
	// Up to here raft has seen nothing, so an error means that the change was not applied.
	if ctx.Err() != nil {
		return 0, quorate.Errorf(quorate.CodeUnavailable, "%s before the membership change began", retry.Ended(ctx))
	}
	type result struct {
		index uint64
		err   error
	}
	// raft's futures take no context, so another goroutine waits. It ends when raft answers or stops.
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
		// The request cannot be withdrawn. This leader or the next may still commit it.
		return 0, retry.Unknown(retry.Ended(ctx) + " before a majority confirmed the membership change")
	}
}

func (c *Configurations) noteContact(id transport.NodeID, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.contacts[id] = at
}

// LastContact returns when this node sent the newest heartbeat that a member has accepted, or else when it added the member.
// It is zero if neither has happened.
func (c *Configurations) LastContact(id transport.NodeID) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.contacts[id]
}

// OtherVoters returns the voters of the newest configuration except this node. A read counts the confirmations of these
// members. A learner must not be among them, because the voters can elect another leader without its knowledge.
func (g *Group) OtherVoters() []transport.Member {
	var others []transport.Member
	for _, id := range g.Voters() {
		others = append(others, g.config.member(raft.ServerID(id)))
	}
	return others
}

// Voters returns the ids of OtherVoters, without the cost of finding their addresses. It implements readindex.Quorum.
func (g *Group) Voters() []string {
	var ids []string
	for _, s := range g.servers() {
		if s.Suffrage == raft.Voter && s.ID != raft.ServerID(g.config.Self) {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// servers returns the newest configuration. It asks the last raft instance, even a stopped one, so that the members remain
// known while raft is restarted and after Close.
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
