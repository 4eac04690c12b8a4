package wal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/level"
)

// Open salvages a damaged log if the owner's snapshot covers all that is lost. It forgets everything up to the last
// damage, because a lost record may have truncated it, and replays only the intact suffix of the stream. An entry that
// is left after that is in the true log, and no entry follows the last one. The suffix must prove that nothing else is
// needed (replay.losesOnlyCovered); otherwise Open refuses the log. After a clean stop the marker knows the last entry,
// so no suffix is needed if the snapshot covers that.
//
// Open records nothing about the damage, so after a crash the next Open finds it again. The log continues like a running
// log that has found the damage, and the owner removes the files with TruncateDamaged (damage.go).
//
// One loss remains unnoticed. A running log does not seal a segment that it leaves because of damage. If all later files
// vanish within TornWindow, the stream appears to end in it.

// salvage opens a stream that replay has refused. It returns refusal if that would cost an entry after Options.Covered.
// It calls prepare before it changes a file.
func (l *Log) salvage(sequences []uint64, refusal error, prepare func() error) (*replay, error) {
	p, err := l.replaySuffix(sequences, refusal)
	if !errors.Is(err, ErrCorrupt) || !l.marker.Closed || l.marker.Last > l.options.Covered {
		return p, err
	}
	l.headerless, l.index = 0, index{}
	if err := prepare(); err != nil {
		return nil, err
	}
	// No entry is needed, so the stream begins again. The gap before the new segment separates it from the old ones.
	sequence := sequences[len(sequences)-1] + 2
	s, err := l.dir.makeSegment(l.segments.takeSpare(), l.options, sequence, false)
	if err != nil {
		return nil, err
	}
	l.stream = stream{segment: s, offset: headerBytes, limit: s.limit, batch: l.marker.Batch}
	if err := errors.Join(l.writeRecord(record{kind: recordTruncateBack, index: l.options.Covered}), s.close()); err != nil {
		return nil, err
	}
	if p, err = l.replaySuffix(append(sequences, sequence), refusal); err != nil {
		return nil, err
	}
	for s := range p.skipped {
		p.skipped[s] = fmt.Errorf("%w, but the snapshot covers them", refusal)
	}
	return p, nil
}

// replaySuffix replays the intact suffix of a stream. It returns refusal if that is not enough.
func (l *Log) replaySuffix(sequences []uint64, refusal error) (*replay, error) {
	pool := l.segments
	skipped, err := pool.openNewest(sequences, l.marker)
	switch {
	case errors.Is(err, level.ErrNewer): // other damage has been found, so this may be damage too
		return nil, refusal
	case err != nil:
		return nil, err
	case len(pool.live) == 0:
		return nil, refusal
	}
	if len(skipped) > 0 {
		l.headerless = l.marker.Segment
	}
	oldest := pool.live[0]
	l.index = index{}
	p := &replay{index: &l.index, complete: oldest.sequence == 1, anchor: oldest, skipped: skipped}
	if err := p.run(pool.live); err != nil && !errors.Is(err, ErrCorrupt) {
		return nil, err
	} else if err != nil || !p.losesOnlyCovered(l.options.Covered, l.options.CoveredTerm, l.marker) {
		return nil, refusal
	}

	dropped := slices.Clone(sequences[:len(sequences)-len(pool.live)])
	lost := oldest.sequence - 1
	if lost > 0 && !slices.Contains(dropped, lost) && (len(dropped) > 0 || len(p.skipped) == 0) {
		dropped = append(dropped, lost) // it stands for the missing files until they are not needed any more
	}
	damage := damagedInUse(l.dir.path(lost, segmentSuffix), 0, "the file is missing, is cut short or has a damaged header")
	for _, sequence := range slices.Backward(dropped) {
		s := &segment{sequence: sequence, path: l.dir.path(sequence, segmentSuffix)}
		s.durable.Store(headerBytes)
		pool.live = slices.Insert(pool.live, 0, s)
		p.skipped[s] = damage
		p.tail++
	}
	return p, nil
}

// openNewest replaces the open segments by those after the last one that is missing or cannot be opened because of
// damage. It returns the damage of a segment whose header the marker has replaced.
func (p *segmentPool) openNewest(sequences []uint64, m marker) (skipped map[*segment]error, err error) {
	for _, s := range p.live {
		err = errors.Join(err, s.close())
	}
	p.live, skipped = nil, map[*segment]error{}
	if err != nil {
		return nil, err
	}
	for _, sequence := range slices.Backward(sequences) {
		if len(p.live) > 0 && sequence+1 != p.live[0].sequence {
			break
		}
		s, err := p.dir.openSegment(sequence, p.options.Group)
		if errors.Is(err, ErrCorrupt) {
			if s = p.dir.openWithoutHeader(sequence, m); s == nil {
				break
			}
			skipped[s] = damagedInUse(s.path, 0, "the segment header is not what was written")
		} else if err != nil {
			return nil, err
		}
		p.live = slices.Insert(p.live, 0, s)
	}
	return skipped, nil
}

// openWithoutHeader opens a segment that the marker describes, and that is not cut short. Otherwise it returns nil.
func (d directory) openWithoutHeader(sequence uint64, m marker) *segment {
	s := &segment{sequence: sequence, path: d.path(sequence, segmentSuffix), seed: m.Seed, limit: m.Limit, hasMarks: true}
	info, err := d.fs.Stat(s.path)
	if err != nil || sequence != m.Segment || info.Size() < m.Limit+markBytes {
		return nil
	}
	if s.file, err = d.fs.OpenReadWrite(s.path, vfs.WriteCategoryUnspecified); err != nil {
		return nil
	}
	s.durable.Store(headerBytes)
	return s
}

// losesOnlyCovered reports whether the replayed suffix gives the end of the log, and all its entries after a snapshot.
func (p *replay) losesOnlyCovered(covered, term uint64, m marker) bool {
	switch first := p.index.firstIndex(); {
	case p.last < m.Batch:
		return false
	case p.torn.bytes > 0 && !m.Closed:
		return false // on a disk with other damage, the last batch may well have been acknowledged
	case p.complete:
		return first <= covered+1
	case p.index.empty():
		return p.end != 0 && p.end <= covered
	case first == covered+1:
		// The lost entries may conflict with a snapshot from another node, and the owner cannot check that any more.
		// They do not if the leader that made the last entry of the snapshot made the next one too.
		return m.Agreed == covered || p.index.runs[p.index.runsUpTo(first)-1].term == term
	default:
		return first <= covered
	}
}

// skipDamage continues the replay after each damage in the last of the segments, where the next batch is missing at
// end. It returns the offset at which the replay ends in that segment.
func (p *replay) skipDamage(segments []*segment, data *window, end int64) (_ int64, err error) {
	s := segments[len(segments)-1]
	// boundary is the newest offset at which a batch is known to begin.
	boundary := int64(headerBytes)
	for offset, used := end, data.usedBytes(); offset < used; {
		r, ok := data.header(offset)
		if !ok || r.batch <= p.last {
			offset += alignment
			continue
		}
		after, intact := s.restOfBatch(data, offset, r.batch)
		resumes := intact && (offset == boundary || s.isFollowed(data, after, r.batch))
		if resumes || r.batch > p.last+1 {
			p.forget(segments, end, offset, r.batch)
		}
		switch {
		case resumes:
			if end, err = p.replayFrom(len(segments)-1, s, data, offset); err != nil {
				return 0, err
			}
			offset = end
		case after > offset:
			offset = after
		default: // only the payload of r is damaged
			offset += r.size()
			if r.final {
				boundary = offset
			}
		}
	}
	return end, nil
}

// restOfBatch returns the offset after the intact records of a batch that begin at offset, and reports whether they
// include its final record.
func (s *segment) restOfBatch(data *window, offset int64, batch uint64) (after int64, intact bool) {
	for {
		r, ok := data.record(offset)
		if !ok || r.batch != batch {
			return offset, false
		}
		offset += r.size()
		if r.final {
			return offset, true
		}
	}
}

// isFollowed reports whether the stream continues directly after a batch that ends at end. That distinguishes the last
// records of a damaged batch from those of a torn one, which stay in the file after another batch has taken its number.
func (s *segment) isFollowed(data *window, end int64, batch uint64) bool {
	next, ok := data.header(end)
	return ok && next.batch == batch+1 || s.continues(data, end)
}

// forget discards what was replayed, because damage lies before a record of a batch. The record is at offset in the last
// of the segments, where the replay has stopped at end.
func (p *replay) forget(segments []*segment, end, offset int64, batch uint64) {
	note := func(s *segment, offset int64) {
		if p.skipped[s] == nil {
			p.skipped[s] = damagedInUse(s.path, offset, "a record is not what was written")
		}
	}
	i := len(segments) - 1
	for _, s := range segments[p.tail:i] {
		if !s.sealed.Load() {
			note(s, s.durable.Load())
		}
	}
	// The repair must remove everything before the record.
	if offset > headerBytes || i == 0 {
		note(segments[i], end)
	} else {
		note(segments[i-1], segments[i-1].durable.Load())
	}
	*p.index = index{}
	p.complete, p.end, p.last = false, 0, batch-1
}

// adoptSkipped marks the segments in which Open has skipped damage. If the stream ends in one of them, it is sealed
// first, so that the next Open notices if the following segment is missing.
func (l *Log) adoptSkipped(skipped map[*segment]error) error {
	if skipped[l.stream.segment] != nil {
		if err := l.rotate(recordBytes); err != nil {
			return err
		}
	}
	for s, damage := range skipped {
		l.segments.markDamaged(s, damage)
	}
	return nil
}
