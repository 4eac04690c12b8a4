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

// logStore implements raft.LogStore on the WAL.
//
// A disk error stops the node. raft would go on after a failed write with a memory that does not
// match the disk (raft.go: appendEntries), and panics if it cannot read a committed entry (raft.go:
// processLogs). So once raft runs, its goroutine ends in this store instead, and the group stops
// because the WAL has failed.
type logStore struct {
	log     *wal.Log
	running *atomic.Bool
	// snapshot returns index and term of the newest snapshot, 0 before the first.
	snapshot func() (index, term uint64)
	// async reports whether StoreLogs may return before commands are durable.
	async func() bool
	// checkTruncate returns an error if the state reflects entries from an index on: they must not
	// be replaced.
	checkTruncate func(from uint64) error
	// limitTruncate returns up to which entry, at most to, the log may be truncated after a
	// snapshot.
	limitTruncate func(to uint64, logBytes int64) uint64
	// appended is Config.Appended; may be nil.
	appended func(first, last uint64)
	// stored is called once they are in the log. May be nil.
	stored func()
	// appending is told when StoreLogs runs; may be nil.
	appending *stall.Operations
	// hiddenIndex is spaceTransport.hiddenIndex; may be nil.
	hiddenIndex *atomic.Uint64
	// isApplied reports whether raft has passed an entry to the state machine, and fail stops the
	// group. Only a damaged entry needs them.
	isApplied func(index uint64) bool
	fail      func(error)
}

// termOnly is the type of an entry of which only index and term are known. It is never sent.
const termOnly raft.LogType = 255

// FirstIndex implements raft.LogStore.
func (l *logStore) FirstIndex() (uint64, error) { return l.log.FirstIndex(), nil }

// LastIndex implements raft.LogStore.
func (l *logStore) LastIndex() (uint64, error) { return l.log.LastIndex(), nil }

// GetLog implements raft.LogStore.
//
// A log that begins right after an installed snapshot does not have the entry at the snapshot's
// index. A follower needs the term of that entry when all its entries conflict with those of the
// leader (raft.go: appendEntries). Without it, the leader would go back in its log forever.
//
// A command that is not in memory is returned without its data: see log_reads.go.
func (l *logStore) GetLog(index uint64, into *raft.Log) error {
	if l.hiddenIndex != nil && l.hiddenIndex.Load() == index && l.hiddenIndex.CompareAndSwap(index, 0) {
		return raft.ErrLogNotFound
	}
	if s, ok := l.log.Summary(index); ok && !s.Cached && raft.LogType(s.Kind) == raft.LogCommand {
		*into = raft.Log{Index: index, Term: s.Term, Type: raft.LogCommand}
		return nil
	}
	e, err := l.log.Entry(index)
	if errors.Is(err, wal.ErrCorrupt) {
		return l.getDamaged(index, into, fmt.Errorf("read entry %d: %w", index, err))
	}
	if errors.Is(err, wal.ErrNotFound) {
		if last, term := l.snapshot(); index == last && index > 1 { // entry 1 is sent without a previous one
			*into = raft.Log{Index: index, Term: term, Type: termOnly}
			return nil
		}
		return raft.ErrLogNotFound // unwrapped: raft compares it with == (replication.go: replicateTo)
	}
	if err != nil {
		return l.exitOnFailure(fmt.Errorf("read entry %d: %w", index, err))
	}
	*into = raftEntry(e)
	return nil
}

// getDamaged is GetLog for a damaged entry. raft uses the data of an entry only if it is a
// configuration that it has yet to apply; then the group stops. Any other entry is returned without
// its data, and an append does not send it, because fillAppend reads the log again.
func (l *logStore) getDamaged(index uint64, into *raft.Log, damage error) error {
	s, ok := l.log.Summary(index)
	if !ok {
		return raft.ErrLogNotFound // it was truncated meanwhile
	}
	kind := raft.LogType(s.Kind)
	if covered, _ := l.snapshot(); kind != raft.LogConfiguration || index <= covered || l.isApplied(index) {
		*into = raft.Log{Index: index, Term: s.Term, Type: kind}
		return nil
	}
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
	entries, sums := make([]wal.Entry, len(logs)), make([]byte, 0, wire.EntrySumBytes*len(logs))
	for i, e := range logs {
		entries[i] = wal.Entry{
			Index: e.Index, Term: e.Term, Kind: uint8(e.Type),
			Data: e.Data, Extensions: e.Extensions, Time: wire.ToNanos(e.AppendedAt),
		}
		if e.Extensions == nil { // a new entry of this leader
			sums = binary.LittleEndian.AppendUint32(sums, wire.EntrySum(e))
			entries[i].Extensions = sums[len(sums)-wire.EntrySumBytes:]
		}
	}
	if onlyCommands(logs) && l.async() {
		return l.log.AppendAsync(entries)
	}
	return l.log.Append(entries)
}

// DeleteRange implements raft.LogStore. It deletes entries at the beginning or at the end of the
// log, or all of them.
//
// raft deletes entries from the first one on because a snapshot covers them, and all others because
// the leader has different ones.
func (l *logStore) DeleteRange(from, to uint64) error {
	first, last := l.log.FirstIndex(), l.log.LastIndex()
	if last == 0 || to < first || from > last {
		return nil
	}
	if covered, _ := l.snapshot(); from > first || to > covered {
		if err := l.checkTruncate(from); err != nil {
			return err
		}
	} else if to = l.limitTruncate(to, l.log.Bytes()); to < first {
		return nil
	}
	switch {
	case from <= first:
		return l.log.TruncateFront(min(to, last) + 1)
	case to >= last:
		return l.log.TruncateBack(from - 1)
	}
	return fmt.Errorf("cannot delete entries %d to %d in the middle of the log, which has %d to %d", from, to, first, last)
}

// exitOnFailure ends the calling goroutine if raft runs and the log has failed. Otherwise it
// returns err.
func (l *logStore) exitOnFailure(err error) error {
	if l.running.Load() && l.log.Err() != nil {
		runtime.Goexit()
	}
	return err
}
