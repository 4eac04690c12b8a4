package raftgroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/storage/stall"
	"github.com/quorate/quorate/internal/storage/wal"
)

// This file gives hashicorp/raft its log, on top of the write-ahead log (WAL) of package wal. It is more than an adapter,
// because raft mishandles disk errors, reads without a limit in bytes, and deletes whatever a leader tells it to.
//
// Invariants:
//
//   - Entries are durable when StoreLogs returns. The exception is the commands of a leader, which are synced while raft
//     sends them; nothing reveals their commit before that sync has ended (async_append.go).
//   - An entry that this node has applied is deleted only because a snapshot covers it, never because a leader has another
//     entry in its place.
//   - A disk error stops the node. After a failed write, raft would continue with a memory that does not match the disk
//     (raft.go: appendEntries). But the WAL then refuses all further writes, and Group.supervise fails the group. After a
//     failed read of a committed entry, raft would panic and take the whole program down (raft.go: processLogs). So a failed
//     read ends the calling goroutine instead of returning.
//
// raft's main goroutine stores entries and deletes conflicting entries. It and raft's snapshot goroutine delete old entries.
// The main goroutine and one goroutine for each follower read. The WAL synchronizes all of them, and the fields of
// logStore never change.

// logStore implements raft.LogStore on the WAL.
type logStore struct {
	log *wal.Log
	// running is set once raft's own goroutines are the callers. Only those may be ended after a failed read.
	running *atomic.Bool
	// snapshot returns the index and the term of the newest snapshot, 0 before the first.
	snapshot func() (index, term uint64)
	// async reports whether StoreLogs may return before commands are durable: this node leads, and has other voters.
	async func() bool
	// checkTruncate returns an error if this node has applied an entry at or after an index, or is about to.
	checkTruncate func(from uint64) error
	// limitTruncate returns up to which entry, at most to, the log may be truncated after a snapshot. Members that are
	// catching up and readers of the log may still need the later entries.
	limitTruncate func(to uint64, logBytes int64) uint64
	// appended is called before entries are written, and stored afterwards. Both may be nil.
	appended func(first, last uint64)
	stored   func()
	// appending is told when StoreLogs runs, so that a disk that hangs is noticed; may be nil.
	appending *stall.Operations
	// hiddenIndex is an entry that GetLog reports as missing once, or 0; may be nil.
	hiddenIndex *atomic.Uint64
	// isApplied reports whether raft has passed an entry to the state machine, and fail stops the group. Only a damaged
	// entry needs them.
	isApplied func(index uint64) bool
	fail      func(error)
}

// termOnly is the type of an entry of which only index and term are known. It is never sent.
const termOnly raft.LogType = 255

// FirstIndex implements raft.LogStore.
func (l *logStore) FirstIndex() (uint64, error) { return l.log.FirstIndex(), nil }

// LastIndex implements raft.LogStore.
func (l *logStore) LastIndex() (uint64, error) { return l.log.LastIndex(), nil }

// GetLog implements raft.LogStore. It returns raft.ErrLogNotFound unwrapped, because raft compares that error with ==
// to decide that a follower needs a snapshot (replication.go: replicateTo).
func (l *logStore) GetLog(index uint64, into *raft.Log) error {
	if l.takeHidden(index) {
		return raft.ErrLogNotFound
	}
	// raft reads hundreds of entries at a time, whatever their size, but never looks at the data of a command. So a command
	// that is not in memory is returned without its data. The code that sends or applies it loads the data (log_reads.go).
	if s, ok := l.log.Summary(index); ok && !s.Cached && raft.LogType(s.Kind) == raft.LogCommand {
		*into = raft.Log{Index: index, Term: s.Term, Type: raft.LogCommand}
		return nil
	}
	e, err := l.log.Entry(index)
	switch {
	case errors.Is(err, wal.ErrCorrupt):
		return l.getDamaged(index, into, fmt.Errorf("read entry %d: %w", index, err))
	case errors.Is(err, wal.ErrNotFound):
		return l.getMissing(index, into)
	case err != nil:
		return l.exitOnFailure(fmt.Errorf("read entry %d: %w", index, err))
	}
	*into = raftEntry(e)
	return nil
}

// takeHidden reports whether an entry is to be reported as missing this once. That is the only way to make raft send a
// snapshot to a follower whose disk is too full for the entries (spaceTransport.AppendEntries).
func (l *logStore) takeHidden(index uint64) bool {
	if l.hiddenIndex == nil || l.hiddenIndex.Load() != index {
		return false
	}
	return l.hiddenIndex.CompareAndSwap(index, 0)
}

// getMissing is GetLog for an entry that the log does not have.
//
// A log that begins right after an installed snapshot lacks the entry at the snapshot's index. If all entries of such a
// follower conflict with the leader's, the leader steps back to that index, and raft needs the term of the entry to accept
// the append (raft.go: appendEntries). The follower would otherwise refuse forever. So the snapshot supplies the term.
func (l *logStore) getMissing(index uint64, into *raft.Log) error {
	covered, term := l.snapshot()
	// A leader must find the entry missing when it tries to send it. Usually it fails earlier, on the previous entry. But
	// entry 1 has no previous entry (replication.go: setPreviousLog).
	if index != covered || index <= 1 {
		return raft.ErrLogNotFound
	}
	*into = raft.Log{Index: index, Term: term, Type: termOnly}
	return nil
}

// getDamaged is GetLog for an entry whose bytes on disk are damaged. The WAL still has its term and type in memory.
func (l *logStore) getDamaged(index uint64, into *raft.Log, damage error) error {
	s, ok := l.log.Summary(index)
	if !ok {
		return raft.ErrLogNotFound // it was truncated meanwhile
	}
	kind := raft.LogType(s.Kind)
	covered, _ := l.snapshot()
	if kind != raft.LogConfiguration || index <= covered || l.isApplied(index) {
		// raft does not use the data of this entry. No follower receives the entry without its data either, because
		// fillAppend reads the log again for each append.
		*into = raft.Log{Index: index, Term: s.Term, Type: kind}
		return nil
	}
	// raft has yet to apply this configuration, and cannot continue without knowing its members.
	l.fail(damage)
	if l.running.Load() {
		runtime.Goexit()
	}
	return damage
}

func raftEntry(e wal.Entry) raft.Log {
	return raft.Log{
		Index: e.Index, Term: e.Term, Type: raft.LogType(e.Kind),
		Data: e.Data, Extensions: e.Extensions, AppendedAt: wire.FromNanos(e.Time),
	}
}

// StoreLog implements raft.LogStore.
func (l *logStore) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *logStore) StoreLogs(logs []*raft.Log) error {
	if l.appending != nil {
		defer l.appending.Begin().End()
	}
	if l.appended != nil {
		l.appended(logs[0].Index, logs[len(logs)-1].Index)
	}
	if l.stored != nil {
		defer l.stored()
	}
	entries := make([]wal.Entry, len(logs))
	sums := make([]byte, 0, wire.EntrySumBytes*len(logs))
	for i, e := range logs {
		entries[i] = wal.Entry{
			Index: e.Index, Term: e.Term, Kind: uint8(e.Type),
			Data: e.Data, Extensions: e.Extensions, Time: wire.ToNanos(e.AppendedAt),
		}
		if e.Extensions == nil {
			// This is a new entry of this leader. It gets a checksum that stays with it on every node, so that followers
			// can refuse the entry if a bit flips in the memory of any sender.
			sums = binary.LittleEndian.AppendUint32(sums, wire.EntrySum(e))
			entries[i].Extensions = sums[len(sums)-wire.EntrySumBytes:]
		}
	}
	if onlyCommands(logs) && l.async() {
		return l.log.AppendAsync(entries)
	}
	return l.log.Append(entries)
}

// DeleteRange implements raft.LogStore. It deletes entries at the beginning or at the end of the log, or all of them.
//
// raft calls it for two purposes, and does not say for which. A compaction deletes the first entries, which a snapshot
// covers (snapshot.go: compactLogs). A conflict deletes the last entries, because the leader has different entries in
// their place (raft.go: appendEntries).
func (l *logStore) DeleteRange(from, to uint64) error {
	first, last := l.log.FirstIndex(), l.log.LastIndex()
	if last == 0 || to < first || from > last {
		return nil
	}
	covered, _ := l.snapshot()
	isCompaction := from <= first && to <= covered
	if isCompaction {
		// Deleting less than raft asks for is harmless: raft reads FirstIndex again before the next compaction.
		to = l.limitTruncate(to, l.log.Bytes())
		if to < first {
			return nil
		}
	} else {
		// An applied entry was committed, so a correct leader has it too. A leader can lack it only if a member has lost
		// acknowledged data. If this node deleted the entry, it would continue with a state that no other node has.
		if err := l.checkTruncate(from); err != nil {
			return err
		}
	}
	switch {
	case from <= first:
		return l.log.TruncateFront(min(to, last) + 1)
	case to >= last:
		return l.log.TruncateBack(from - 1)
	}
	return fmt.Errorf("cannot delete entries %d to %d in the middle of the log, which has %d to %d", from, to, first, last)
}

// exitOnFailure ends the calling goroutine if it is one of raft's and the WAL has failed, so that raft cannot panic on
// the error. The goroutine's deferred calls still run, so raft can shut down. In any other case it returns err.
func (l *logStore) exitOnFailure(err error) error {
	if l.running.Load() && l.log.Err() != nil {
		runtime.Goexit()
	}
	return err
}
