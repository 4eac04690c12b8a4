package raftgroup

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// fsm implements raft.BatchingFSM on the state machine.
type fsm struct{ group *Group }

// applyResult is what ApplyBatch returns for a command.
type applyResult struct {
	outcome statemachine.Outcome
	err     error
}

// ApplyBatch implements raft.BatchingFSM. Its entries are commands and configurations: raft takes a
// snapshot only once the newest configuration was applied (snapshot.go: takeSnapshot).
func (f fsm) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	for done := 0; done < len(logs); {
		entries, count, err := loadCommands(f.group.config.WAL, logs[done:])
		if err != nil {
			f.group.fail(err) // so merge refuses the entries
		}
		f.apply(logs[done:done+count], entries, results[done:])
		done += count
	}
	return results
}

// apply applies some entries, given the commands among them, and sets their results.
func (f fsm) apply(logs []*raft.Log, entries []statemachine.Entry, results []any) {
	f.group.mergeMu.Lock()
	outcomes, err := f.merge(entries)
	if err == nil || isStateDamage(err) {
		f.group.applied.Advance(logs[len(logs)-1].Index)
	}
	f.group.mergeMu.Unlock()
	for i, log := range logs {
		switch {
		case log.Type == raft.LogConfiguration:
			f.group.Configurations.setCommitted(log.Index, raft.DecodeConfiguration(log.Data).Servers)
		case log.Type != raft.LogCommand:
		case err != nil:
			results[i] = applyResult{err: err}
		default:
			results[i] = applyResult{outcome: outcomes[0]}
			outcomes = outcomes[1:]
		}
	}
}

// merge merges entries once they are durable here. It refuses them if the node is stopping or the state is unusable: after
// an entry that could not be merged, no other may be.
func (f fsm) merge(entries []statemachine.Entry) ([]statemachine.Outcome, error) {
	if len(entries) == 0 {
		return nil, nil
	}
	if err := f.group.Err(); err != nil {
		return nil, err
	}
	last := entries[len(entries)-1]
	if err := f.waitDurable(last.Index); err != nil {
		f.group.fail(err)
		return nil, err
	}
	if i := f.group.current.Load(); i != nil {
		i.transport.announceCommit(Commit{Term: last.Term, Index: last.Index})
	}
	defer f.group.Stall.Merging.Begin().End()
	machine := f.group.config.Machine
	if err := machine.Store().Unusable(); err != nil {
		return nil, err
	}
	outcomes, err := machine.Merge(entries)
	if err != nil && !isStateDamage(err) {
		f.group.fail(err)
	}
	return outcomes, err
}

// waitDurable waits for the disk of a leader whose followers have stored an entry already.
func (f fsm) waitDurable(index uint64) error {
	defer f.group.Stall.IO.Begin().End()
	return f.group.config.WAL.WaitDurable(index)
}

// Apply implements raft.FSM.
func (f fsm) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

// Snapshot implements raft.FSM. It only notes the applied index; Persist flushes the state while
// further entries are applied.
func (f fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.group.Err(); err != nil {
		return nil, err
	}
	return f.group.config.Snapshots.Begin(), nil
}

// Restore implements raft.FSM. It installs the snapshot that was received from another node.
func (f fsm) Restore(source io.ReadCloser) error {
	f.group.mergeMu.Lock()
	defer f.group.mergeMu.Unlock()
	index, term, err := f.group.config.Snapshots.InstallStaged(f.group.catchUp)
	if errors.Is(err, snapshots.ErrStale) || isStateDamage(err) {
		return err // nothing was changed
	}
	if err == nil {
		f.group.Configurations.setCommitted(f.group.config.Snapshots.Configuration())
		err = f.group.reconcileLog(index, term)
	}
	if err != nil {
		f.group.fail(err)
		return err
	}
	f.group.installed.Store(index)
	f.group.config.Counters.Snapshots.Received.Add(1)
	return source.Close()
}

// reconcileLog makes the log agree with a snapshot that was just installed.
//
// raft keeps entries that conflict with the snapshot, and still remembers the index of the last one
// (raft.go: installSnapshot; snapshot.go: compactLogs). If entries after the snapshot were deleted,
// raft is restarted, so that it reads the last index again. It makes no use of a last index before
// the snapshot.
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
