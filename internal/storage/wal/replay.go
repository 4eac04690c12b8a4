package wal

import (
	"fmt"
	"maps"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// replay replays the stream in a sequence of segments.
//
// It applies one batch after the other. Where the next one is missing, it searches the remaining
// segments for later ones. A batch is written only after the previous one is durable, so:
//
//   - If there is a valid record of a later batch, the missing one was acknowledged: the log is
//     damaged.
//   - If there is none, the missing batch was the last one and was not acknowledged, or it is
//     damaged beyond distinction. The stream ends before it.
//   - But an unreadable page is no trace of a crash, and may hide any number of batches. If the segment with the remains
//     of the missing batch has such a page, the log is damaged.
type replay struct {
	// index receives the entries.
	index *index
	// complete says that index holds exactly the entries that the log had at this point. That is
	// not the case at the start of a log whose oldest segments were removed, until a record says
	// which entries were left.
	complete bool
	// anchor is the segment of the last record that truncated the front or removed everything, or
	// else the oldest one. The log can be replayed from there, with the segments of the entries
	// that are still in the index.
	anchor *segment
	// end is the index at which the log ends according to the last entry or truncation, 0 if there was
	// none. It is known even if index is empty and not complete.
	end uint64
	// last is the number of the last batch that was applied.
	last uint64
	// tail is the position of the segment that has last, from start to offset. Without a
	// batch they are 0, headerBytes and headerBytes.
	tail          int
	start, offset int64
	// gapPath and gapOffset are the position at which the batch after last is missing.
	gapPath   string
	gapOffset int64
	// torn is what is left of that batch.
	torn tornTail
	// skipped maps each segment whose damage was skipped to that damage. If it is nil, damage is an error.
	skipped map[*segment]error

	// batch holds the records of the batch that is being read.
	batch []recordAt
}

// tornTail is what is left of an incomplete batch.
type tornTail struct {
	path          string
	offset, bytes int64
}

// recordAt is a record and its offset.
type recordAt struct {
	record
	offset int64
}

// run replays the segments.
func (p *replay) run(segments []*segment) error {
	p.start, p.offset = headerBytes, headerBytes
	var data window
	unreadable := make(map[*segment]error)
	for i, s := range segments {
		data.open(s)
		err := p.replaySegment(segments, i, &data)
		if data.err != nil {
			return fmt.Errorf("read %s: %w", s.path, data.err)
		}
		if err != nil {
			return err
		}
		if data.unreadable != nil {
			unreadable[s] = data.unreadable
		}
	}
	// A segment is prepared only while the one before it is in use, so at most one may follow the
	// tail.
	if p.tail+2 < len(segments) {
		return damaged(p.gapPath, p.gapOffset, "a batch is missing here, although two more segments follow")
	}
	if !p.complete && p.skipped == nil {
		return damaged(segments[0].path, 0, "older segments are missing, and no record says that they were removed")
	}
	return p.skipUnreadable(unreadable)
}

// skipUnreadable adds the segments with unreadable pages to the skipped ones, even if no record was there: a write to such
// a page may fail.
func (p *replay) skipUnreadable(unreadable map[*segment]error) error {
	for s, damage := range unreadable {
		if s.path == p.torn.path {
			return fmt.Errorf("%w; cutting it at offset %d could lose acknowledged entries", damage, p.torn.offset)
		}
	}
	maps.Copy(unreadable, p.skipped)
	p.skipped = unreadable
	return nil
}

// replaySegment applies the batches at the start of the i-th segment, and checks the rest of it.
func (p *replay) replaySegment(segments []*segment, i int, data *window) error {
	s := segments[i]
	if i == 0 {
		p.last = firstBatch(data, s.sequence == 1)
	}
	end, err := p.replayFrom(i, s, data, headerBytes)
	if err == nil && p.skipped != nil {
		end, err = p.skipDamage(segments[:i+1], data, end)
	}
	if err != nil {
		return err
	}
	if err := p.searchLaterBatches(s, data, end); err != nil {
		return err
	}
	s.sealed.Store(s.continues(data, s.durable.Load()))
	if s.continues(data, end) && i+1 == len(segments) {
		return damaged(s.path, end, "the next segment is missing")
	}
	return nil
}

func fileSize(f vfs.File) (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// firstBatch returns the number before that of the first batch of the segments: 0 at the start of a log,
// otherwise as the first record says.
func firstBatch(data *window, beginning bool) uint64 {
	r, ok := data.header(headerBytes)
	if beginning || !ok {
		return 0
	}
	return r.batch - 1
}

// replayFrom applies the batches from an offset of the i-th segment on, and returns the offset at which the next one is
// missing.
func (p *replay) replayFrom(i int, s *segment, data *window, offset int64) (int64, error) {
	p.batch = p.batch[:0]
	for {
		r, ok := data.record(offset)
		if !ok || !p.isNext(r) {
			return offset, nil
		}
		p.batch = append(p.batch, recordAt{r, offset})
		offset += r.size()
		if !r.final {
			continue
		}
		for _, r := range p.batch {
			if err := p.apply(s, r); err != nil {
				return 0, err
			}
		}
		p.last = r.batch
		s.durable.Store(offset)
		p.tail, p.start, p.offset = i, p.batch[0].offset, offset
		p.gapPath, p.torn = "", tornTail{}
		p.batch = p.batch[:0]
	}
}

// isNext reports whether r belongs to the batch that is being read, or begins the next one.
func (p *replay) isNext(r record) bool {
	if len(p.batch) > 0 {
		return r.batch == p.batch[0].batch
	}
	return r.batch == p.last+1
}

// searchLaterBatches searches the rest of the segment for records of later batches, and for what is
// left of the missing one.
func (p *replay) searchLaterBatches(s *segment, data *window, end int64) error {
	if p.gapPath == "" {
		p.gapPath, p.gapOffset = s.path, end
	}
	size := data.size
	start, last := end, end
	if len(p.batch) > 0 {
		start = p.batch[0].offset
	}
	if s.hasTornBatch(data, end) {
		// Without a record header, there is no other sign of its length.
		last = end + min(recordBytes, size-end)
	}
	for offset, used := end, data.usedBytes(); offset < used && offset+recordBytes <= size; offset += alignment {
		r, ok := data.header(offset)
		if ok && r.batch > p.last+1 {
			return damaged(p.gapPath, p.gapOffset, fmt.Sprintf(
				"batch %d is damaged, although batch %d follows it in %s at offset %d",
				p.last+1, r.batch, s.path, offset))
		}
		if ok && r.batch == p.last+1 {
			last = min(offset+r.size(), size)
		}
	}
	if last > start && p.torn.bytes == 0 {
		p.torn = tornTail{s.path, start, last - start}
	}
	return nil
}

// mark returns the mark after the last batch of the segment, which ends at end. It is zero if the
// segment has no marks.
func (s *segment) mark(data *window, end int64) (mark [markBytes]byte) {
	if s.hasMarks && end+markBytes <= data.size {
		copy(mark[:], data.from(end, markBytes))
	}
	return mark
}

// continues reports whether the stream continues in the next segment.
func (s *segment) continues(data *window, end int64) bool {
	return s.mark(data, end) == [markBytes]byte([]byte(continued))
}

// hasTornBatch reports whether there are traces of another batch.
func (s *segment) hasTornBatch(data *window, end int64) bool {
	return s.mark(data, end) != [markBytes]byte{} && !s.continues(data, end)
}

// apply applies a record to the index. It returns an error for a stream that this package does not
// write.
func (p *replay) apply(s *segment, r recordAt) error {
	sound := true
	first, last := p.index.firstIndex(), p.index.lastIndex()
	switch r.kind {
	case recordEntry:
		sound = p.index.add(r.index, r.term, r.entryKind, r.time, entryPos{s, uint32(r.offset), uint32(r.size())})
		p.end = r.index
	case recordTruncateBack:
		p.end = r.index
		sound = !p.complete || (first == r.term && last > r.index)
		p.index.truncateBack(r.index)
		if r.index < r.term {
			p.complete, p.anchor = true, s // nothing was left
		}
	case recordTruncateFront:
		p.end = r.term
		sound = !p.complete || (last == r.term && first < r.index)
		// Either nothing was left, or exactly the entries in the index.
		left := r.term < r.index || (last == r.term && first != 0 && first <= r.index)
		p.complete = p.complete || left
		p.index.truncateFront(r.index)
		p.anchor = s
	}
	if !sound {
		return damaged(s.path, r.offset, fmt.Sprintf("record %d of type %d does not fit the entries %d to %d",
			r.index, r.kind, first, last))
	}
	return nil
}
