package raftgroup

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/transport"
)

// To raft, an observer is a learner. What keeps a leader from promoting it is in the observer's profile, which a new leader
// may not have received yet. So the observer enforces the rule itself:
//
//   - A leader that knows of the setting sends its heartbeats as MethodObserverHeartbeat.
//   - An observer refuses all other heartbeats, and then the entries of that leader too.
//   - No leader promotes a member that accepts no heartbeats.
//
// Without a leader the observer tells all members its profile every second, so no leader stays refused.

var errUnawareLeader = errors.New("this node is an observer, and refuses a leader that might give it a vote: " +
	"the leader has not yet learned that this node has --never-vote")

// unawareLeader remembers a leader whose last heartbeat this node has refused. The zero value has none.
type unawareLeader struct {
	last atomic.Pointer[refusedHeartbeat]
}

type refusedHeartbeat struct {
	term uint64
	at   time.Time
}

// leads reports whether that leader is the leader of a term.
func (u *unawareLeader) leads(term uint64) bool {
	last := u.last.Load()
	return last != nil && last.term == term
}

// LeaderRefusal returns an error while this node refuses its leader: as an observer, or because its own term is damaged.
func (g *Group) LeaderRefusal() error {
	if last := g.unawareLeader.last.Load(); last != nil && time.Since(last.at) < contactTimeouts*g.config.ElectionTimeout {
		return errUnawareLeader
	}
	return g.checkOwnTerm()
}

// Observes reports whether this node is an observer: it never votes, and has no vote from earlier times.
func (g *Group) Observes() bool { return g.config.NeverVote && !isVoter(g.servers(), g.config.Self) }

// admitHeartbeat returns an error if this node, which never votes, must refuse a heartbeat of a term.
// aware is true for MethodObserverHeartbeat.
func (g *Group) admitHeartbeat(term uint64, aware bool) error {
	if term < g.stable.term.Load() { // raft refuses a deposed leader
		return nil
	}
	if aware || !g.Observes() {
		g.unawareLeader.last.Store(nil)
		return nil
	}
	g.unawareLeader.last.Store(&refusedHeartbeat{term, time.Now()})
	return errUnawareLeader
}

// heartbeatMethod returns the method for the heartbeats to a member.
func (c *Config) heartbeatMethod(to raft.ServerID) transport.Method {
	if c.NeverVotes(transport.NodeID(to)) {
		return transport.MethodObserverHeartbeat
	}
	return transport.MethodHeartbeat
}

// isObserver reports whether a member is an observer, as far as this node knows.
func (c *Config) isObserver(s raft.Server) bool {
	return s.Suffrage != raft.Voter && c.NeverVotes(transport.NodeID(s.ID))
}

// awaitDemotion holds back the entry that takes the vote of a member from that member, until it is committed. It returns false
// if this node stops replicating to the member meanwhile, as it does after a removal. It must follow prepareAppend, which adds entries.
//
// With that entry, the member no longer campaigns (raft.go: runFollower), and refuses its vote to those that lack the entry. If it
// alone had received the entry from a leader that is then lost, the other voters might never elect a successor.
func (t *raftTransport) awaitDemotion(id raft.ServerID, req *raft.AppendEntriesRequest) bool {
	isDemoted := func() bool {
		demoting := t.configurations.demoting.Load()
		return demoting != nil && raft.ServerID(*demoting) == id
	}
	if !isDemoted() || !slices.ContainsFunc(req.Entries, func(e *raft.Log) bool { return e.Type == raft.LogConfiguration }) {
		return true
	}
	for t.pause(id, req.Term, t.config.ElectionTimeout/100) {
		if !isDemoted() {
			return true
		}
	}
	return false
}
