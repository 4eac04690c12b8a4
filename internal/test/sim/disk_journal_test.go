package sim_test

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"sync"
)

// logEntry is a log entry on a disk.
type logEntry struct {
	index, term uint64
	kind        uint8
	data        []byte
	sum         uint64
}

func (r logEntry) String() string {
	return fmt.Sprintf("entry %d of term %d, type %d, %d bytes, hash %016x", r.index, r.term, r.kind, len(r.data), r.sum)
}

// same reports whether two records are the same entry.
func (r logEntry) same(s logEntry) bool {
	return r.index == s.index && r.term == s.term && r.sum == s.sum
}

func newRecord(index, term uint64, kind uint8, data, extensions []byte) logEntry {
	h := fnv.New64a()
	h.Write([]byte{kind})
	h.Write(data)
	h.Write(extensions)
	return logEntry{index: index, term: term, kind: kind, data: data, sum: h.Sum64()}
}

// The kinds of log records, as drawn in internal/storage/wal. This decoder is independent of the
// product's.
const (
	segmentHeaderBytes  = 48
	recordBytes         = 56
	recordEntry         = 1
	recordTruncateBack  = 2
	recordTruncateFront = 3
	recordKindMax       = 5
)

// walRecord is one record of the WAL.
type walRecord struct {
	kind byte
	logEntry
}

// readWALRecords decodes one write to a segment: a header, or whole records.
func readWALRecords(b []byte) ([]walRecord, error) {
	if string(b[:min(8, len(b))]) == "quorwal\n" {
		return nil, nil
	}
	var marks []walRecord
	le := binary.LittleEndian
	for len(b) > 0 && !isTrailer(b) {
		if len(b) < recordBytes || b[16] < recordEntry || b[16] > recordKindMax {
			return nil, fmt.Errorf("%d bytes that are not a record", len(b))
		}
		payload, extensions := int(le.Uint32(b[8:])), int(le.Uint32(b[12:]))
		size := recordBytes + (payload+7)&^7
		if extensions > payload || size > len(b) {
			return nil, fmt.Errorf("a record of %d bytes in %d", size, len(b))
		}
		whole := append([]byte(nil), b[recordBytes:recordBytes+payload]...)
		m := walRecord{kind: b[16]}
		m.logEntry = newRecord(le.Uint64(b[32:]), le.Uint64(b[40:]), b[18], whole[:payload-extensions], whole[payload-extensions:])
		marks, b = append(marks, m), b[size:]
	}
	return marks, nil
}

// isTrailer reports whether b is what follows the records of a batch: zeros, or the marker that the
// next segment continues.
func isTrailer(b []byte) bool {
	return string(b) == "goes on\n" || string(b) == string(make([]byte, 8))
}

// journal is the durable part of a node's log, derived from what was written to its disk and
// synced. It does not depend on what the node believes.
type journal struct {
	mu sync.Mutex
	// live holds the entries that a node would find after a power failure.
	live map[uint64]logEntry
	// first and last are the bounds of live; last is first-1 if it is empty.
	first, last uint64
	// covered is the index of the durable snapshot when the log was last truncated at the front or
	// started anew.
	covered uint64
}

func newJournal() *journal { return &journal{live: make(map[uint64]logEntry), first: 1} }

// apply adds a synced record and returns the entries that it removed. snapshot reads the index of
// the durable snapshot.
func (j *journal) apply(m walRecord, snapshot func() uint64) (removed []logEntry, covered uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch m.kind {
	case recordEntry:
		if len(j.live) == 0 {
			j.first = m.index
			if m.index > j.covered+1 {
				j.covered = snapshot()
			}
		}
		j.live[m.index], j.last = m.logEntry, m.index
	case recordTruncateBack:
		for i := m.index + 1; i <= j.last; i++ {
			removed = append(removed, j.live[i])
			delete(j.live, i)
		}
		j.last = min(j.last, m.index)
	case recordTruncateFront:
		for i := j.first; i < m.index && i <= j.last; i++ {
			removed = append(removed, j.live[i])
			delete(j.live, i)
		}
		j.first, j.last = m.index, max(j.last, m.index-1)
		j.covered = snapshot()
	}
	return removed, j.covered
}

// at returns the entry at an index, or whether a snapshot covers it.
func (j *journal) at(index uint64) (r logEntry, found, covered bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	r, found = j.live[index]
	return r, found, index <= j.covered
}

// bounds returns the first and last index.
func (j *journal) bounds() (first, last uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.first, j.last
}

// restart replaces the journal with the entries found on a disk. It returns an entry that is
// missing there, if any.
func (j *journal) restart(found []logEntry, covered uint64) (lost logEntry, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	live := make(map[uint64]logEntry)
	first, last := covered+1, covered
	for i, r := range found {
		live[r.index], last = r, r.index
		if i == 0 {
			first = r.index
		}
	}
	ok = true
	for i := j.first; i <= j.last && ok; i++ {
		// After a snapshot the log may be truncated without the truncation being durable, or the
		// other way round.
		if was, held := j.live[i]; held && i >= first && !was.same(live[i]) || held && i < first && i > covered {
			lost, ok = was, false
		}
	}
	j.live, j.first, j.last, j.covered = live, first, last, covered
	return lost, ok
}

type position struct{ index, term uint64 }
