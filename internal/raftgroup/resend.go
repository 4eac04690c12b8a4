package raftgroup

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/transport"
)

// raft pauses twice as long after each append or snapshot that fails, up to 10 s (replication.go: replicateTo). A member
// that has recovered would get no entries for that long, and writes would stop if another one failed meanwhile. So raft
// learns of few failures: one for all of an absence, and one for each appendTimeout in which a member refuses an append.

// sendAppend sends an append that is not pipelined, and sends it again for up to appendTimeout while it fails. A member
// without room would refuse it again: see awaitRoom.
func (t *raftTransport) sendAppend(id raft.ServerID, req *raft.AppendEntriesRequest) ([]byte, error) {
	began, timeout := time.Now(), t.config.ElectionTimeout
	for pause := timeout / 100; ; pause = min(2*pause, timeout/2) {
		answer, err := t.call(id, transport.Log, methodAppend, encodeAppend(req, t.lastIndex()), appendTimeout)
		if err == nil || isNoRoom(err) {
			return answer, err
		}
		if !t.pause(id, req.Term, pause) || !t.awaitContact(id, req.Term) || time.Since(began) >= appendTimeout {
			return nil, err
		}
	}
}

// awaitContact waits while a member is silent. It returns false once this node does not replicate to it in a term.
func (t *raftTransport) awaitContact(id raft.ServerID, term uint64) bool {
	for time.Since(t.members.LastContact(transport.NodeID(id))) > t.config.ElectionTimeout {
		if !t.pause(id, term, t.config.ElectionTimeout/10) {
			return false
		}
	}
	return true
}

// pause waits for a time, and reports whether this node replicates to a member in a term before and after it.
func (t *raftTransport) pause(id raft.ServerID, term uint64, duration time.Duration) bool {
	if !t.replicatesTo(id, term) {
		return false
	}
	select {
	case <-time.After(duration):
		return t.replicatesTo(id, term)
	case <-t.ctx.Done():
		return false
	}
}

// replicatesTo reports whether this node leads a term, and a node is a member.
func (t *raftTransport) replicatesTo(id raft.ServerID, term uint64) bool {
	state := t.raft.Load()
	return state != nil && !t.hasSteppedDown(term) &&
		slices.ContainsFunc((*state).GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id })
}
