// Package loghold keeps a leader from truncating the log entries that a member needs after its snapshot. A hold ends
// when the member stops receiving entries or the log gets too large. Package raftgroup reports the progress of the
// members, and truncates the log.
package loghold

import (
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// holdTimeout is how long the log is held for a member that no longer receives entries. It is longer than the attempts
// at an append (raftgroup.resendTime) and the longest pause before the next one, 10 s (replication.go: replicateTo).
const holdTimeout = 30 * time.Second

// followTimeout replaces holdTimeout once the member has caught up.
const followTimeout = time.Second

// Holds keeps the entries in the log that follow a snapshot which is sent to a member.
//
// The leader goes on to take snapshots meanwhile. If the log were truncated after each of them as
// usual, the entries after the sent one would be missing when it has arrived, and the member would
// need another snapshot: under load, forever. So a member holds the log from the moment when its
// snapshot is sent until it has caught up, and then for as long as it follows. With few trailing entries, a slightly
// slower member would otherwise need the next snapshot immediately.
//
// Other nodes do not hold their logs for it. After a change of leadership, the member may need one
// more snapshot.
type Holds struct {
	log      *slog.Logger
	bytesMax func() int64 // raftgroup.Config.HeldBytesMax
	// lastProgress returns when bytes of a slow append last reached a member.
	lastProgress func(raft.ServerID) time.Time

	mu      sync.Mutex
	members map[raft.ServerID]logHold
}

// logHold is what one member holds.
type logHold struct {
	// last is the index of the last entry that the member has. It and all later ones stay in the
	// log: an append names the term of the entry before the new ones.
	last uint64
	// answered is when the member last accepted an append or the snapshot. It is zero while the snapshot is being sent.
	answered time.Time
	// caughtUp is true once the log was truncated without a limit for this member.
	caughtUp bool
}

// New returns Holds without a member. bytesMax limits the size of a held log, and may be nil.
func New(log *slog.Logger, bytesMax func() int64, lastProgress func(raft.ServerID) time.Time) *Holds {
	return &Holds{log: log, bytesMax: bytesMax, lastProgress: lastProgress, members: make(map[raft.ServerID]logHold)}
}

// Begin holds the log for a member to which a snapshot is being sent.
func (h *Holds) Begin(id raft.ServerID, snapshot uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.members[id] = logHold{last: snapshot}
}

// Advance is called when a member has the log up to an index.
func (h *Holds) Advance(id raft.ServerID, last uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if hold, ok := h.members[id]; ok && last >= hold.last { // otherwise a late answer from before the snapshot
		h.members[id] = logHold{last: last, answered: time.Now(), caughtUp: hold.caughtUp}
	}
}

// Receiving reports whether a snapshot is being sent to a member.
func (h *Holds) Receiving(id raft.ServerID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	hold, ok := h.members[id]
	return ok && hold.answered.IsZero()
}

// Release ends the hold of a member.
func (h *Holds) Release(id raft.ServerID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.members, id)
}

// Limit returns up to which entry the log may be truncated, at most to. It releases the members
// that have stopped, and if the log is too large, all that need those entries.
func (h *Holds) Limit(to uint64, logBytes int64) uint64 {
	tooLarge := h.bytesMax != nil && logBytes > h.bytesMax() // before the lock, because it asks the disk
	h.mu.Lock()
	defer h.mu.Unlock()
	limit := to
	for id, hold := range h.members {
		switch {
		case h.hasStopped(id, hold):
			delete(h.members, id)
		case hold.last > to: // it needs none of these entries
			hold.caughtUp = !hold.answered.IsZero()
			h.members[id] = hold
		case tooLarge:
			h.log.Warn("truncating the log before a member has caught up: clients write faster than it receives the state, which is sent again",
				"member", id, "bytes", logBytes)
			delete(h.members, id)
		default:
			limit = min(limit, hold.last-1)
		}
	}
	return limit
}

// hasStopped reports whether a member that has received its snapshot no longer receives entries.
func (h *Holds) hasStopped(id raft.ServerID, hold logHold) bool {
	timeout := holdTimeout
	if hold.caughtUp {
		timeout = followTimeout
	}
	return !hold.answered.IsZero() && min(time.Since(hold.answered), time.Since(h.lastProgress(id))) > timeout
}
