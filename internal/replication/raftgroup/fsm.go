package raftgroup

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// This file is the last step of a write: hashicorp/raft passes committed entries to its finite state machine (FSM), which
// applies them to the "state", the replicated data on this node's disk. An entry holds writes that the leader has already
// computed, so applying it runs no user code and is called "merging". The FSM also installs snapshots from other nodes.
//
// Invariants:
//
//   - An entry is merged only once it is durable in this node's log. raft's commit does not imply that, because a leader
//     sends entries while it is still syncing them (async_append.go).
//   - Entries are merged in order and without a gap. After an entry could not be merged, no later entry is merged into
//     that state. If the state is damaged, the node continues to vote and to store the log until a copy from another
//     member replaces the state. Any other error stops the node.
//   - After a snapshot is installed, the log has no entry that conflicts with it.
//
// raft calls all methods on one goroutine (fsm.go: runFSM). Group.mergeMu excludes the only other writer of the state
// while raft runs, which is Group.Refill when it replaces a damaged state.

// fsm implements raft.BatchingFSM on the state machine.
type fsm struct{ group *Group }

// applyResult is what ApplyBatch returns for a command. On the leader, Proposal.Wait receives it.
type applyResult struct {
	outcome statemachine.Outcome
	err     error
}

// ApplyBatch implements raft.BatchingFSM. Its entries are commands and configurations. It returns an applyResult for
// each command, and nil for any other entry.
func (f fsm) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	// raft may pass commands without their data. They are loaded and merged a few megabytes at a time.
	for done := 0; done < len(logs); {
		commands, count, err := loadCommands(f.group.config.WAL, logs[done:])
		if err != nil {
			// raft needs a result for every entry, so the loop continues. merge refuses all commands of a failed group.
			f.group.fail(err)
		}
		f.apply(logs[done:done+count], commands, results[done:])
		done += count
	}
	return results
}

// apply applies some entries, given the commands among them with their data, and sets their results.
func (f fsm) apply(logs []*raft.Log, commands []statemachine.Entry, results []any) {
	g := f.group
	g.mergeMu.Lock()
	outcomes, err := f.merge(commands)
	if err == nil || isStateDamage(err) {
		// The index advances even if a damaged state has not taken the entries, because raft will not pass them again.
		// The state that replaces the damaged state is brought up to this index from the log (Group.catchUp).
		g.applied.Advance(logs[len(logs)-1].Index)
	}
	g.mergeMu.Unlock()
	for i, log := range logs {
		switch {
		case log.Type == raft.LogConfiguration:
			g.Configurations.setCommitted(log.Index, raft.DecodeConfiguration(log.Data).Servers)
		case log.Type != raft.LogCommand: // it has no result
		case err != nil:
			results[i] = applyResult{err: err}
		default:
			results[i] = applyResult{outcome: outcomes[0]}
			outcomes = outcomes[1:]
		}
	}
}

// merge merges commands into the state, and returns the outcome of each. The caller holds mergeMu.
func (f fsm) merge(commands []statemachine.Entry) ([]statemachine.Outcome, error) {
	// A failed group may have left out an earlier entry, and these commands would follow a gap. The error also matters
	// without commands: the applied index would otherwise pass that entry, and release the reads that wait for it.
	if err := f.group.Err(); err != nil {
		return nil, err
	}
	if len(commands) == 0 {
		return nil, nil
	}
	// raft counts a leader towards the majority before its sync has ended. Until then the entries may be durable on too few
	// nodes. Merging would show them to readers and acknowledge them to writers, and a power failure could still lose them.
	last := commands[len(commands)-1]
	if err := f.waitDurable(last.Index); err != nil {
		f.group.fail(err)
		return nil, err
	}
	// The entries are durable on a majority now. A leader tells its followers first, so that they merge at the same time.
	if i := f.group.current.Load(); i != nil {
		i.transport.announceCommit(Commit{Term: last.Term, Index: last.Index})
	}
	defer f.group.Stall.Merging.Begin().End()
	machine := f.group.config.Machine
	// An unusable state is so damaged that it has missed entries, or would merge them wrongly.
	if err := machine.Store().Unusable(); err != nil {
		return nil, err
	}
	outcomes, err := machine.Merge(commands)
	if err != nil && !isStateDamage(err) {
		f.group.fail(err)
	}
	return outcomes, err
}

// waitDurable waits until the log is synced up to an index, and lets the disk's watchdog (Group.Stall) time that wait.
func (f fsm) waitDurable(index uint64) error {
	defer f.group.Stall.IO.Begin().End()
	return f.group.config.WAL.WaitDurable(index)
}

// Apply implements raft.FSM.
func (f fsm) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

// Snapshot implements raft.FSM. It only notes the applied index; Persist flushes the state while
// further entries are applied.
func (f fsm) Snapshot() (raft.FSMSnapshot, error) {
	// The state of a failed group may lack entries that raft takes for applied, and would delete after the snapshot.
	if err := f.group.Err(); err != nil {
		return nil, err
	}
	return f.group.config.Snapshots.Begin(), nil
}

// Restore implements raft.FSM. It installs a snapshot from another node. It does not read source: the snapshot store has
// already unpacked ("staged") the snapshot on disk while raft received it.
func (f fsm) Restore(source io.ReadCloser) error {
	g := f.group
	g.mergeMu.Lock()
	defer g.mergeMu.Unlock()
	index, term, err := g.config.Snapshots.InstallStaged(g.catchUp)
	if errors.Is(err, snapshots.ErrStale) || isStateDamage(err) {
		// Nothing was changed, so the node continues, and the leader tries again.
		return err
	}
	if err == nil {
		g.Configurations.setCommitted(g.config.Snapshots.Configuration())
		err = g.reconcileLog(index, term)
	}
	if err != nil {
		// The installation may be half done, so the state, the log and raft's memory may no longer agree.
		g.fail(err)
		return err
	}
	g.installed.Store(index)
	g.config.Counters.Snapshots.Received.Add(1)
	return source.Close()
}

// reconcileLog deletes the log if it does not agree with a snapshot that was just installed, as figure 13 of the Raft
// paper requires. raft keeps such entries (raft.go: installSnapshot; snapshot.go: compactLogs). The follower would then
// refuse every append, and receive the same snapshot forever.
//
// raft still remembers the index of the last deleted entry. That is harmless if the index is before the snapshot, because
// raft then uses the snapshot's index. Otherwise raft is restarted, so that it reads its last index again.
func (g *Group) reconcileLog(index, term uint64) error {
	before := g.config.WAL.LastIndex()
	if err := snapshots.MatchLog(g.config.WAL, index, term); err != nil {
		return err
	}
	if before >= index && g.config.WAL.LastIndex() != before {
		g.requestRestart()
	}
	return nil
}
