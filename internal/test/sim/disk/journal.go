package disk

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"sync"
)

// LogEntry is a log entry on a disk.
type LogEntry struct {
	Index, Term uint64
	Kind        uint8
	Data        []byte
	sum         uint64
}

// String describes the entry without its data.
func (r LogEntry) String() string {
	return fmt.Sprintf("entry %d of term %d, type %d, %d bytes, hash %016x", r.Index, r.Term, r.Kind, len(r.Data), r.sum)
}

// Same reports whether two records are the same entry.
func (r LogEntry) Same(s LogEntry) bool {
	return r.Index == s.Index && r.Term == s.Term && r.sum == s.sum
}

// NewRecord returns an entry with the hash of its contents.
func NewRecord(index, term uint64, kind uint8, data, extensions []byte) LogEntry {
	h := fnv.New64a()
	h.Write([]byte{kind})
	h.Write(data)
	h.Write(extensions)
	return LogEntry{Index: index, Term: term, Kind: kind, Data: data, sum: h.Sum64()}
}

// The kinds of log records, as drawn in internal/storage/wal. This decoder is independent of the
// product's.
const (
	segmentHeaderBytes  = 48
	recordBytes         = 56
	RecordEntry         = 1
	recordTruncateBack  = 2
	recordTruncateFront = 3
	recordKindMax       = 5
)

// WALRecord is one record of the WAL.
type WALRecord struct {
	Kind byte
	LogEntry
}

// readWALRecords decodes one write to a segment: a header, or whole records.
func readWALRecords(b []byte) ([]WALRecord, error) {
	if string(b[:min(8, len(b))]) == "quorwal\n" {
		return nil, nil
	}
	var marks []WALRecord
	le := binary.LittleEndian
	for len(b) > 0 && !isTrailer(b) {
		if len(b) < recordBytes || b[16] < RecordEntry || b[16] > recordKindMax {
			return nil, fmt.Errorf("%d bytes that are not a record", len(b))
		}
		payload, extensions := int(le.Uint32(b[8:])), int(le.Uint32(b[12:]))
		size := recordBytes + (payload+7)&^7
		if extensions > payload || size > len(b) {
			return nil, fmt.Errorf("a record of %d bytes in %d", size, len(b))
		}
		whole := append([]byte(nil), b[recordBytes:recordBytes+payload]...)
		m := WALRecord{Kind: b[16]}
		m.LogEntry = NewRecord(le.Uint64(b[32:]), le.Uint64(b[40:]), b[18], whole[:payload-extensions], whole[payload-extensions:])
		marks, b = append(marks, m), b[size:]
	}
	return marks, nil
}

// isTrailer reports whether b is what follows the records of a batch: zeros, or the marker that the
// next segment continues.
func isTrailer(b []byte) bool {
	return string(b) == "goes on\n" || string(b) == string(make([]byte, 8))
}

// Journal is the durable part of a node's log, derived from what was written to its disk and
// synced. It does not depend on what the node believes.
type Journal struct {
	mu sync.Mutex
	// live holds the entries that a node would find after a power failure.
	live map[uint64]LogEntry
	// first and last are the bounds of live; last is first-1 if it is empty.
	first, last uint64
	// covered is the index of the durable snapshot when the log was last truncated at the front or
	// started anew.
	covered uint64
}

// NewJournal returns the journal of an empty log.
func NewJournal() *Journal { return &Journal{live: make(map[uint64]LogEntry), first: 1} }

// Apply adds a synced record and returns the entries that it removed. snapshot reads the index of
// the durable snapshot.
func (j *Journal) Apply(m WALRecord, snapshot func() uint64) (removed []LogEntry, covered uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch m.Kind {
	case RecordEntry:
		if len(j.live) == 0 {
			j.first = m.Index
			if m.Index > j.covered+1 {
				j.covered = snapshot()
			}
		}
		j.live[m.Index], j.last = m.LogEntry, m.Index
	case recordTruncateBack:
		for i := m.Index + 1; i <= j.last; i++ {
			removed = append(removed, j.live[i])
			delete(j.live, i)
		}
		j.last = min(j.last, m.Index)
	case recordTruncateFront:
		for i := j.first; i < m.Index && i <= j.last; i++ {
			removed = append(removed, j.live[i])
			delete(j.live, i)
		}
		j.first, j.last = m.Index, max(j.last, m.Index-1)
		j.covered = snapshot()
	}
	return removed, j.covered
}

// At returns the entry at an index, or whether a snapshot covers it.
func (j *Journal) At(index uint64) (r LogEntry, found, covered bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	r, found = j.live[index]
	return r, found, index <= j.covered
}

// Bounds returns the first and last index.
func (j *Journal) Bounds() (first, last uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.first, j.last
}

// Restart replaces the journal with the entries found on a disk. It returns an entry that is
// missing there, if any.
func (j *Journal) Restart(found []LogEntry, covered uint64) (lost LogEntry, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	live := make(map[uint64]LogEntry)
	first, last := covered+1, covered
	for i, r := range found {
		live[r.Index], last = r, r.Index
		if i == 0 {
			first = r.Index
		}
	}
	ok = true
	for i := j.first; i <= j.last && ok; i++ {
		// After a snapshot the log may be truncated without the truncation being durable, or the
		// other way round.
		if was, held := j.live[i]; held && i >= first && !was.Same(live[i]) || held && i < first && i > covered {
			lost, ok = was, false
		}
	}
	j.live, j.first, j.last, j.covered = live, first, last, covered
	return lost, ok
}

// Position identifies an entry in the logs of all nodes.
type Position struct{ Index, Term uint64 }
