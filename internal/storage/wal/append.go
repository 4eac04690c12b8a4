package wal

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/base/invariant"
)

// stream is the end of the record stream, where the next batch is written.
type stream struct {
	segment *segment
	// offset is the position of the next record.
	offset int64
	// limit is the limit of the segment. Only a record that is larger than a segment raises it.
	limit int64
	// batch is the number of the last batch, and before that of the last one in an earlier segment; 0 if unknown.
	batch, before uint64
	// needed is the last batch that Open must find. Later ones only begin or end a session.
	needed uint64
	// buffer holds the batch that is being written. The file system may modify it.
	buffer []byte
}

// bufferReuseMax is the maximum size of a buffer that is reused: two entries of the usual maximum of
// 2 MiB.
const bufferReuseMax = 4 << 20

// checkEntries returns an error for entries that only a bug can produce. payloadMax is 32 times
// the usual maximum of an entry, and such a record can still be read in one piece.
func checkEntries(entries []Entry) error {
	for i, e := range entries {
		if want := entries[0].Index + uint64(i); e.Index != want || e.Index == 0 {
			return fmt.Errorf("append to log: entry %d, want entry %d", e.Index, want)
		}
		if size := len(e.Data) + len(e.Extensions); size > payloadMax {
			return fmt.Errorf("append to log: entry %d has %d bytes, the maximum is %d", e.Index, size, payloadMax)
		}
	}
	return nil
}

// Append appends entries and returns once they are durable. Their indexes must be consecutive. If
// there is a gap between LastIndex and the first one, all older entries are removed and the log
// begins with the new ones. If the first one is not after LastIndex, Append changes nothing and
// returns an error: call TruncateBack first. After a crash during Append the log may have any
// number of the entries, from the first one on.
//
// The log keeps the bytes of entries, which must not be modified any more.
func (l *Log) Append(entries []Entry) error {
	if len(entries) == 0 {
		return nil
	}
	if err := l.lockForAppend(entries); err != nil {
		return err
	}
	defer l.unlockWriter()
	_, err := l.append(entries, false)
	return err
}

// lockForAppend checks entries and locks writeMu.
func (l *Log) lockForAppend(entries []Entry) error {
	if err := checkEntries(entries); err != nil {
		return err
	}
	return l.lock(l.writeMu)
}

// append writes entries and makes them durable. If async is true it does not sync the last batch,
// and returns it as pending.
func (l *Log) append(entries []Entry, async bool) (*pending, error) {
	first, last := entries[0].Index, l.LastIndex()
	if first <= last {
		return nil, fmt.Errorf("append to log: entry %d exists already, the last one is %d", first, last)
	}
	gap := last != 0 && first > last+1
	for len(entries) > 0 {
		n, start, err := l.writeBatch(entries, gap)
		if err != nil {
			return nil, err
		}
		// A gap removes the older entries, which must not happen before the batch is durable.
		if async && !gap && n == len(entries) {
			p := &pending{first: entries[0].Index, done: make(chan struct{})}
			l.publish(entries, start, false, p)
			return p, nil
		}
		if err := l.sync(); err != nil {
			return nil, err
		}
		l.publish(entries[:n], start, gap, nil)
		entries, gap = entries[n:], false
	}
	return nil, nil
}

func (l *Log) unlockWriter() {
	if cap(l.stream.buffer) > bufferReuseMax {
		l.stream.buffer = nil
	}
	<-l.writeMu
}

// writeBatch writes as many entries as fit into one batch, and returns their number and the offset
// of the first one. If gap is true, the batch also removes the older entries.
func (l *Log) writeBatch(entries []Entry, gap bool) (count int, start int64, err error) {
	if err := l.leaveDamaged(); err != nil {
		return 0, 0, err
	}
	before := int64(0)
	if gap {
		before = recordBytes
	}
	n, err := l.fitBatch(entries, before)
	if err != nil {
		return 0, 0, err
	}
	entries = entries[:n]
	s := &l.stream
	b := s.buffer[:0]
	if gap {
		cut := record{kind: recordTruncateFront, batch: s.batch + 1, index: entries[0].Index, term: l.LastIndex()}
		b = appendRecord(b, cut, nil, nil, s.segment.seed)
	}
	for i, e := range entries {
		r := record{
			kind: recordEntry, final: i == n-1, entryKind: e.Kind,
			batch: s.batch + 1, index: e.Index, term: e.Term, time: e.Time,
		}
		b = appendRecord(b, r, e.Data, e.Extensions, s.segment.seed)
	}
	start, s.needed = s.offset+before, s.batch+1
	return n, start, l.write(b)
}

// publish makes entries visible to readers; the first one is at offset. They are durable if p is
// nil.
func (l *Log) publish(entries []Entry, offset int64, gap bool, p *pending) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = p
	if gap {
		l.index.truncateFront(entries[0].Index)
	}
	for _, e := range entries {
		size := entryBytes(e)
		// No arguments for the message: they would cost two allocations for each entry.
		next := l.index.add(e.Index, e.Term, e.Kind, e.Time, entryPos{l.stream.segment, uint32(offset), uint32(size)})
		invariant.Must(next, "an entry follows the last one")
		l.cache.add(e)
		offset += size
	}
	invariant.Must(offset == l.stream.offset, "the entries end where the stream ends")
	if gap {
		l.segments.markObsolete(l.index.oldestNeeded(l.stream.segment))
	}
	if p == nil {
		l.requestSegmentEarly()
	}
}

// requestSegmentEarly requests the next segment once half of the current one is used, because
// filling it with zeros takes a while. An idle log does not need it. Everything written must be
// durable: if a later segment exists, Open takes nothing before it for a torn tail. The caller
// holds mu and writeMu.
func (l *Log) requestSegmentEarly() {
	if s := &l.stream; s.offset > s.limit/2 {
		l.segments.request(uint64(s.offset) >= bulkBytes*(s.batch-s.before))
	}
}

// fitBatch returns how many of the entries fit into one batch, after a record of before bytes. It
// rotates the segment if necessary. It does not split a batch that fits into one segment, because
// each part would cost a sync.
func (l *Log) fitBatch(entries []Entry, before int64) (int, error) {
	total := before
	for _, e := range entries {
		total += entryBytes(e)
	}
	least := before + entryBytes(entries[0])
	here, fresh := l.stream.limit-l.stream.offset, l.options.SegmentBytes-headerBytes-markBytes
	if here < least || (here < total && total <= fresh) {
		if err := l.rotate(least); err != nil {
			return 0, err
		}
	}
	n, used := 1, least
	for n < len(entries) && l.stream.offset+used+entryBytes(entries[n]) <= l.stream.limit {
		used += entryBytes(entries[n])
		n++
	}
	return n, nil
}

// rotate continues the stream in the next segment, which gets room for at least the given number of
// bytes. Everything in the old segment is durable. Its last mark says that another segment follows,
// so that Open notices if that is missing.
func (l *Log) rotate(least int64) error {
	next, err := l.segments.advance()
	if err != nil {
		return err
	}
	if err := l.seal(); err != nil {
		return err
	}
	s := &l.stream
	s.segment, s.offset, s.before = next, headerBytes, s.batch
	s.limit = max(next.limit, headerBytes+least)
	return nil
}

// seal writes the last mark of the current segment, unless the segment is damaged: the write could
// fail on an unreadable sector.
func (l *Log) seal() error {
	s := &l.stream
	if l.segments.isDamaged(s.segment) {
		return nil
	}
	if err := l.writeAt([]byte(continued), s.offset); err != nil {
		return err
	}
	if err := l.sync(); err != nil {
		return err
	}
	s.segment.sealed.Store(true)
	return nil
}

// write writes b as the next batch, followed by an empty mark. It does not sync.
func (l *Log) write(b []byte) error {
	s := &l.stream
	end := s.offset + int64(len(b))
	invariant.Must(s.offset%alignment == 0 && end <= s.limit, "a batch fits its segment")
	b = append(b, make([]byte, markBytes)...)
	if err := l.writeAt(b, s.offset); err != nil {
		return err
	}
	s.buffer = b
	s.offset = end
	s.batch++
	return nil
}

// writeAt writes b to the current segment.
func (l *Log) writeAt(b []byte, offset int64) error {
	s := l.stream.segment
	if _, err := s.file.WriteAt(b, offset); err != nil {
		return l.fail(fmt.Errorf("write %d bytes to %s at offset %d: %w", len(b), s.path, offset, err))
	}
	return nil
}

// sync syncs the current segment.
func (l *Log) sync() error {
	if syncs := l.options.Syncs; syncs != nil {
		defer syncs.Since(time.Now())
	}
	s := l.stream.segment
	if err := s.file.SyncData(); err != nil {
		return l.fail(fmt.Errorf("sync %s: %w", s.path, err))
	}
	s.durable.Store(l.stream.offset)
	l.advanceMarker()
	return nil
}

// writeRecord writes a record without payload as a batch of its own, and syncs it.
func (l *Log) writeRecord(r record) error {
	if err := l.leaveDamaged(); err != nil {
		return err
	}
	s := &l.stream
	if s.limit-s.offset < recordBytes {
		if err := l.rotate(recordBytes); err != nil {
			return err
		}
	}
	r.batch, r.final = s.batch+1, true
	if r.kind != recordOpen && r.kind != recordClose {
		s.needed = r.batch
	}
	if err := l.write(appendRecord(s.buffer[:0], r, nil, nil, s.segment.seed)); err != nil {
		return err
	}
	return l.sync()
}

// TruncateBack durably removes every entry after last.
func (l *Log) TruncateBack(last uint64) error {
	if err := l.lock(l.writeMu); err != nil {
		return err
	}
	defer l.unlockWriter()
	first, newest := l.bounds()
	if last >= newest {
		return nil
	}
	if err := l.writeRecord(record{kind: recordTruncateBack, index: last, term: first}); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index.truncateBack(last)
	l.cache.truncateBack(last)
	return nil
}

// TruncateFront durably removes every entry before first, and frees the segments that held only
// those. LastIndex+1 empties the log.
func (l *Log) TruncateFront(first uint64) error {
	if err := l.lock(l.writeMu); err != nil {
		return err
	}
	defer l.unlockWriter()
	oldest, newest := l.bounds()
	if oldest == 0 || first <= oldest {
		return nil
	}
	if first > newest+1 {
		return fmt.Errorf("truncate front of log: %d is more than one after the last entry %d", first, newest)
	}
	return l.truncateFront(first, newest)
}

// truncateFront removes every entry before first from a log that ends at newest. The caller holds
// writeMu.
func (l *Log) truncateFront(first, newest uint64) error {
	if err := l.writeRecord(record{kind: recordTruncateFront, index: first, term: newest}); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index.truncateFront(first)
	l.cache.truncateFront(first)
	l.segments.markObsolete(l.index.oldestNeeded(l.stream.segment))
	return nil
}

// bounds returns FirstIndex and LastIndex at the same moment.
func (l *Log) bounds() (first, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index.firstIndex(), l.index.lastIndex()
}
