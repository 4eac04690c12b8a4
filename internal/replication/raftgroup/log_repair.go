package raftgroup

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/storage/wal"
)

// A damaged log is repaired by a snapshot and a truncation past the damage, regardless of retention, trailing entries
// and holds. A member that needs the removed entries then gets a snapshot. Only an entry that is needed before it was
// applied stops the group: by the state machine (fsm.go), by raft (logStore.getDamaged), or by a follower of this node
// (stopIfUnapplied). Damage that the log has accepted when it was opened (wal.Options.Covered) is repaired in the same way.

// repairLog removes the entries of damaged segments as far as they are applied. It does not wait until all of them
// are: the rest may commit only with a follower that needs the damaged entry, and so must get a snapshot first.
func (g *Group) repairLog(i *instance) {
	log := g.config.WAL
	store := g.config.Snapshots
	if newest := store.Index(); newest < log.DamagedIndex() && newest < g.applied.Index() {
		g.countSnapshot(g.takeSnapshot(i, g.config.LogBytes/2))
	}
	// A snapshot from another node counts only once the log agrees with it, see reconcileLog.
	covered := min(store.Index(), max(g.guard.appliedIndex(), g.installed.Load()))
	if err := log.TruncateDamaged(covered); err != nil {
		g.fail(err)
	}
}

// isAppliedByRaft reports whether the running raft instance has passed an entry to the state machine.
func (g *Group) isAppliedByRaft(index uint64) bool {
	return g.running.Load() && index <= g.guard.raft.Load().AppliedIndex()
}

// stopIfUnapplied stops the group if an append has failed on a damaged entry that no snapshot can replace. The entry
// might never commit, while the heartbeats of this node would prevent the election of another leader.
func (t *raftTransport) stopIfUnapplied(req *raft.AppendEntriesRequest, err error) {
	if !errors.Is(err, wal.ErrCorrupt) {
		return
	}
	damaged := req.PrevLogEntry + uint64(len(req.Entries)) + 1
	if damaged > max(t.guard.appliedIndex(), t.config.Snapshots.Index()) {
		t.guard.fail(err)
	}
}

// skipCovered makes an append begin after the snapshot if this log has dropped the previous entry. The skipped entries are
// committed. A leader that has missed their acknowledgement would otherwise step back forever, or send an older snapshot.
func (t *raftTransport) skipCovered(req *raft.AppendEntriesRequest) {
	if _, kept := t.config.WAL.Summary(req.PrevLogEntry); kept || req.PrevLogEntry == 0 {
		return
	}
	covered, term := t.config.Snapshots.Last()
	if req.PrevLogEntry >= covered {
		return
	}
	count := covered - req.PrevLogEntry
	if count <= uint64(len(req.Entries)) {
		term = req.Entries[count-1].Term // raft compares it with the term of the snapshot
	}
	req.PrevLogEntry = covered
	req.PrevLogTerm = term
	req.Entries = req.Entries[min(count, uint64(len(req.Entries))):]
}
