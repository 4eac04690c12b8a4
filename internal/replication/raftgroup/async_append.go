package raftgroup

import "github.com/hashicorp/raft"

// A leader sends new entries to the followers while its own disk syncs them, so that a write waits for one sync instead
// of two in a row (D. Ongaro, "Consensus: Bridging Theory and Practice", section 10.2.1). This file has the argument
// for why that is safe, and three helpers for it.
//
// hashicorp/raft does not support it. raft replicates only after LogStore.StoreLogs has returned, and from then on counts
// the leader among the nodes that have the entries (raft.go: dispatchLogs). So a leader's StoreLogs returns as soon as
// the entries are written, and a goroutine of the write-ahead log (WAL) syncs them. raft's commit index can then be too
// high. With three voters, raft commits an entry as soon as one follower has synced it, although that is the only
// durable copy. If the leader loses power at that moment, it and the other follower can elect a leader without the entry.
//
// The invariant is that nothing reveals an entry as committed before it is durable on the leader. Four rules keep it:
//
//  1. The leader applies an entry only once it is durable (fsm.merge). Replies to writes and the results of reads come
//     from applied entries.
//  2. Followers and readers get a commit index only up to the last durable entry (boundCommit, Group.Committed).
//  3. A deposed leader acknowledges an append of its successor only once its whole log is durable (waitDurable). raft
//     does not store an entry again that it already has, so the successor would otherwise count a copy that is not synced.
//  4. Only commands are stored without waiting for the sync (onlyCommands). raft acts on the commit of a configuration, and
//     of the empty entry that begins its term, without asking the state machine. Rule 1 could not delay that.
//
// So an entry that was revealed is durable on a majority, as in plain Raft, and an entry that the leader's disk loses was
// never revealed. Elections are safe too. While the leader runs, it has the entry and votes for no candidate without it.
// After a crash it may vote without the entry, but then it has revealed the entry to no one.
//
// This file has no state. The WAL knows which entries are durable, and is safe for concurrent use.

// onlyCommands reports whether all entries are commands, which the state machine applies. raft's main goroutine calls it
// in StoreLogs, for rule 4.
func onlyCommands(logs []*raft.Log) bool {
	for _, entry := range logs {
		if entry.Type != raft.LogCommand {
			return false
		}
	}
	return true
}

// boundCommit lowers the commit index of an outgoing append to the last entry that is durable here, for rule 2. The
// goroutine that replicates to a follower calls it for each append.
func (t *raftTransport) boundCommit(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = t.config.WAL.Durable(req.LeaderCommitIndex)
	t.config.SetStoredIndex(t.config.Self, req.LeaderCommitIndex)
}

// waitDurable returns once the whole log is durable, or with an error if the sync has failed. The goroutine that answers
// an incoming append calls it, for rule 3. It waits only on a node that has just been the leader, because a follower
// syncs within StoreLogs.
func (t *raftTransport) waitDurable() error {
	return t.config.WAL.WaitDurable(t.config.WAL.LastIndex())
}
