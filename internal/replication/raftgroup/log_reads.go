package raftgroup

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage/wal"
)

// hashicorp/raft bounds its reads of the log by the number of entries, whatever their size: raftBatchEntries for each append
// (replication.go: setNewLogs), and 128 such batches ahead of the state machine (raft.go: processLogs). It also reads a
// whole entry to learn its term. But raft never looks at the data of a command. So the log store returns a command
// that is not in memory without its data, and the transport and the state machine load what they use, bounded in bytes.
//
// The invariant is that no entry is sent or applied without its data. raft's goroutine for each follower calls prepareAppend,
// which reads all entries of an append again, and its state machine goroutine calls loadCommands. This file has no state.

const (
	// appendBytesMax bounds the entries of one append, and those that are loaded for one merge. All entries in flight in
	// a steady state fit twice.
	appendBytesMax = 4 << 20
	// appendEntriesMax bounds the entries of one append, each of which takes about 150 bytes of memory besides its data.
	// Without new entries, raft sends one every 75 ms, so entries of 200 bytes reach 350 Mbit/s.
	appendEntriesMax = 16 << 10
)

// An append must fit at least one entry, even the largest.
const _ = uint(transport.LogBytesMax - entry.BytesMax - 64<<10)

// isUnloaded reports whether the log store has returned an entry without its data. No command is empty.
func isUnloaded(e *raft.Log) bool { return e.Type == raft.LogCommand && e.Data == nil }

// prepareAppend completes an append of raft, or returns why it must not be sent.
func (t *raftTransport) prepareAppend(req *raft.AppendEntriesRequest) error {
	err := fillAppend(t.config.WAL, req, t.lastIndex())
	// This check must follow the reads. Once this node is deposed, its successor may overwrite its log, and the entries that
	// were read may be the successor's. Other nodes must get those from the successor: see checkLastIndex.
	if t.hasSteppedDown(req.Term) {
		return raft.ErrNotLeader
	}
	t.stopIfUnapplied(req, err)
	t.boundCommit(req)
	return err
}

// fillAppend replaces the entries of an append, if it has any, by as many entries up to last as its limits allow, and at
// least one if the log still has it. raft continues after the last entry of the request (replication.go: pipelineSend,
// updateLastAppended).
func fillAppend(log *wal.Log, req *raft.AppendEntriesRequest, last uint64) error {
	if len(req.Entries) == 0 {
		return nil
	}
	clear(req.Entries)
	req.Entries = req.Entries[:0]
	size := 0
	for index := req.PrevLogEntry + 1; index <= last && len(req.Entries) < appendEntriesMax; index++ {
		s, ok := log.Summary(index)
		size += s.Bytes
		if !ok || s.Term > req.Term {
			break // the entry was truncated, or is a successor's
		}
		if len(req.Entries) > 0 && size > appendBytesMax {
			break
		}
		e, err := log.Entry(index)
		if err != nil {
			return fmt.Errorf("read entry %d: %w", index, err)
		}
		req.Entries = append(req.Entries, new(raftEntry(e)))
	}
	return nil
}

// loadCommands returns the commands among the first count of some committed entries. It stops once it has read
// appendBytesMax. After an error, the last command has no data.
func loadCommands(log *wal.Log, logs []*raft.Log) (commands []statemachine.Entry, count int, err error) {
	commands = make([]statemachine.Entry, 0, len(logs))
	for read := 0; count < len(logs) && read < appendBytesMax && err == nil; count++ {
		e := logs[count]
		data := e.Data
		if isUnloaded(e) {
			data, err = loadData(log, e)
			read += len(data)
		}
		if e.Type == raft.LogCommand {
			commands = append(commands, statemachine.Entry{Index: e.Index, Term: e.Term, Data: data})
		}
	}
	return commands, count, err
}

// loadData reads the data of a committed entry. The log keeps it until it is applied: raft truncates the log after a
// snapshot, which the state machine takes or installs in order with the entries (fsm.go: runFSM).
func loadData(log *wal.Log, e *raft.Log) ([]byte, error) {
	stored, err := log.Entry(e.Index)
	if err != nil {
		return nil, fmt.Errorf("read entry %d: %w", e.Index, err)
	}
	if stored.Term != e.Term { // a committed entry was replaced, so a member has lost acknowledged data
		return nil, errOverwritten{e.Index}
	}
	return stored.Data, nil
}
