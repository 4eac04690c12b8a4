package raftgroup

import "github.com/hashicorp/raft"

// A leader sends new entries to the followers while its own disk syncs them (section 10.2.1 of
// Ongaro's thesis). raft does not support that: it replicates only after StoreLogs has returned,
// and then counts the leader among the nodes that have the entries (raft.go: dispatchLogs). So
// StoreLogs returns as soon as they are written (logStore.async), and an entry that raft takes for
// committed may be durable on one node less than a majority until the leader's disk is done. Until
// then, nothing may show it:
//
//   - Entries are applied, and thereby answered and read, only once they are durable (fsm.merge).
//   - Other nodes and readers get only a durable commit index (boundCommit, Group.Committed).
//   - A deposed leader accepts appends of the next one only once its log is durable (handleAppend).
//   - Only commands are stored asynchronously: raft acts on configurations and on its own no-op
//     entry without asking the state machine.
//
// So an entry that was shown is durable on a majority, as in Raft. An entry that the leader's disk
// loses in a crash was never shown. The leader's vote is safe too: while the leader runs, it has
// the entry and votes for no candidate without it; once it is down, it has shown the entry to no
// one.

// onlyCommands reports whether all entries are commands.
func onlyCommands(logs []*raft.Log) bool {
	for _, entry := range logs {
		if entry.Type != raft.LogCommand {
			return false
		}
	}
	return true
}

// boundCommit limits the commit index of an append to what is durable here.
func (t *raftTransport) boundCommit(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = t.config.WAL.Durable(req.LeaderCommitIndex)
	t.config.SetStoredIndex(t.config.Self, req.LeaderCommitIndex)
}

// waitDurable returns once the whole log is durable.
func (t *raftTransport) waitDurable() error {
	return t.config.WAL.WaitDurable(t.config.WAL.LastIndex())
}
