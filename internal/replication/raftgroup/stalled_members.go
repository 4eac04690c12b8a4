package raftgroup

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/stall"
)

// storeTimeouts is how many election timeouts a member may take to store an append that has arrived. That may need
// several syncs. A member whose disk hangs is noticed sooner, because it refuses heartbeats.
const storeTimeouts = 2 * stall.HangTimeouts

// StalledMembers finds the members that contribute nothing to the leader's commits, although they may answer other
// calls. It uses only their answers to heartbeats and appends, which every release sends. The zero value is ready.
// It is not safe for concurrent use.
type StalledMembers struct {
	// histories has an element for each other voter at the last call of Find, which was in term.
	histories map[transport.NodeID]storeHistory
	term      uint64
}

// storeHistory is how a member has stored the entries of one leader.
type storeHistory struct {
	// began is the time of the first observation.
	began time.Time
	// stored is the member's last entry, and advanced is when it last stored an entry, received bytes, or owed nothing.
	stored   uint64
	advanced time.Time
	// goal is the commit index when the member was last silent, overdue or rejecting. It is stalled until it has that entry.
	goal uint64
}

// Find returns the other voters that accept no heartbeats or store no entries, or have not caught up since. The
// members that stand aside owe no entries. The leader calls Find regularly.
func (s *StalledMembers) Find(g *Group, aside map[transport.NodeID]bool) map[transport.NodeID]bool {
	i := g.current.Load()
	if i == nil {
		return nil
	}
	before := s.histories
	if term := i.raft.CurrentTerm(); term != s.term {
		s.term = term
		before = nil
	}
	s.histories = make(map[transport.NodeID]storeHistory)
	stalled := make(map[transport.NodeID]bool)
	for _, f := range i.transport.followers.of(g.OtherVoters()) {
		h, known := before[f.ID]
		if !known {
			h = storeHistory{began: time.Now(), advanced: time.Now()}
		}
		stalled[f.ID] = h.observe(g, f, !aside[f.ID] && f.stored < i.raft.LastIndex())
		s.histories[f.ID] = h
	}
	return stalled
}

// observe updates the history of a member, which may owe entries, and reports whether the member is stalled.
func (h *storeHistory) observe(g *Group, f follower, owes bool) bool {
	if !owes || f.stored != h.stored {
		h.stored = f.stored
		h.advanced = time.Now()
	}
	if progress := g.config.lastProgress(raft.ServerID(f.ID)); progress.After(h.advanced) {
		h.advanced = progress
	}
	// One heartbeat that times out changes nothing.
	silent := min(time.Since(f.heartbeat), time.Since(h.began)) > g.config.ElectionTimeout*3/2+2*f.roundTrip
	// A member that rejects an append gets no more time: each one that it accepted in between would renew that time.
	if silent || (owes && f.rejects) || time.Since(h.advanced) > storeTimeouts*g.config.ElectionTimeout {
		h.goal = g.Committed()
		return true
	}
	return owes && f.stored < h.goal
}
