package wal

import (
	"fmt"
	"slices"
	"sort"
)

// A running log does not rewrite a damaged segment, because the same sectors hold acknowledged entries. It drops the
// segment instead, and with it all older ones, since the log has no gaps:
//
//  1. Verify or Entry finds the damage. From then on, nothing is written to the segment or to an older one.
//  2. The owner of the log takes a snapshot that covers DamagedIndex, and calls TruncateDamaged.
//  3. The segment pool removes the file. Damage returns nil again.
//
// Until the last step, Open treats the damage like any other: it refuses the log, or salvages it (salvage.go).

// damagedInUse returns the error for damage that a running log has found.
func damagedInUse(path string, offset int64, what string) error {
	return fmt.Errorf("%s at offset %d: %s: %w", path, offset, what, ErrCorrupt)
}

// Damage returns the damage of the oldest segment that is known to be damaged and that Open would read, or nil. The
// error wraps ErrCorrupt and names the file and the offset.
func (l *Log) Damage() error {
	p := l.segments
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.damaged) == 0 {
		return nil
	}
	return p.damaged[0].damage
}

// noteDamage records the damage of a segment, unless the segment is known to be damaged or was recycled.
func (l *Log) noteDamage(s *segment, damage error) {
	if l.segments.markDamaged(s, damage) && l.options.OnDamage != nil {
		l.options.OnDamage(damage)
	}
}

// markDamaged is noteDamage without the notification. It reports whether the damage is new.
func (p *segmentPool) markDamaged(s *segment, damage error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.damage != nil || !slices.Contains(p.open(), s) {
		return false
	}
	s.damage = damage
	older := sort.Search(len(p.damaged), func(i int) bool { return p.damaged[i].sequence > s.sequence })
	p.damaged = slices.Insert(p.damaged, older, s)
	p.newestDamaged.Store(max(p.newestDamaged.Load(), s.sequence))
	return true
}

// isDamaged reports whether a segment is known to be damaged.
func (p *segmentPool) isDamaged(s *segment) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return s.damage != nil
}

// needsDamaged reports whether a damaged segment is not obsolete yet.
func (p *segmentPool) needsDamaged() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.live[0].sequence <= p.newestDamaged.Load()
}

// continueAfterDamage is leaveDamaged for a caller that does not hold writeMu.
func (l *Log) continueAfterDamage() error {
	if err := l.lock(l.writeMu); err != nil {
		return err
	}
	defer l.unlockWriter()
	return l.leaveDamaged()
}

// leaveDamaged continues the stream in a segment after all damaged ones. It writes a record there, so that Open
// cannot take a damaged last batch for a torn one. The caller holds writeMu.
func (l *Log) leaveDamaged() error {
	newest := l.segments.newestDamaged.Load()
	if l.stream.segment.sequence > newest {
		return nil
	}
	for l.stream.segment.sequence <= newest {
		if err := l.rotate(recordBytes); err != nil {
			return err
		}
	}
	return l.writeRecord(record{kind: recordOpen})
}

// DamagedIndex returns the index up to which entries must be removed to drop all damaged segments. It is 0 if there
// are no such segments, or no entries.
func (l *Log) DamagedIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.index.empty() || !l.segments.needsDamaged() {
		return 0
	}
	newest, positions := l.segments.newestDamaged.Load(), l.index.positions
	count := sort.Search(len(positions), func(i int) bool { return positions[i].segment.sequence > newest })
	// A segment without entries may have the record that Open needs to replay a log without its beginning. Only
	// another truncation replaces that record, and it must remove an entry if there is one.
	return l.index.first + uint64(max(count, 1)) - 1
}

// TruncateDamaged durably removes the entries up to DamagedIndex, but none after limit. Once all of them are removed,
// the files of the damaged segments are removed in the background. It does nothing for a log without damage.
func (l *Log) TruncateDamaged(limit uint64) error {
	if err := l.lock(l.writeMu); err != nil {
		return err
	}
	defer l.unlockWriter()
	if err := l.leaveDamaged(); err != nil || !l.segments.needsDamaged() {
		return err
	}
	oldest, newest := l.bounds()
	last := min(limit, l.DamagedIndex())
	if last < oldest {
		return nil
	}
	return l.truncateFront(last+1, newest)
}
