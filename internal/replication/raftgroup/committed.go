package raftgroup

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// mergeCommitted merges the entries up to an index into the state, which are known to be committed. So after a
// crash of all nodes, one of them can answer stale reads without a leader. It is called before raft starts,
// which gives the state the same entries again.
func mergeCommitted(config *Config, to uint64) error {
	from := config.Machine.Meta().Index + 1
	if first := config.WAL.FirstIndex(); first == 0 || first > from {
		return nil
	}
	return snapshots.MergeLog(config.WAL, config.Machine, from, min(to, config.WAL.LastIndex()))
}

// CommittedEntry returns the log entry at an index once it was applied here. Its Data is nil if
// raft made it for itself. It fails if the log of this node no longer has the entry, or never had
// it.
func (g *Group) CommittedEntry(ctx context.Context, index uint64) (statemachine.Entry, error) {
	// Not the applied index of the state: while a snapshot is installed, the log may still have
	// entries in its place that were never committed.
	if index > max(g.guard.recovered, g.installed.Load()) {
		if err := g.applied.Wait(ctx, index); err != nil {
			return statemachine.Entry{}, err
		}
	}
	e, err := g.config.WAL.Entry(index)
	if err != nil || raft.LogType(e.Kind) != raft.LogCommand {
		e.Data = nil
	}
	return statemachine.Entry{Index: e.Index, Term: e.Term, Data: e.Data}, err
}
