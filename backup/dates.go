package backup

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
)

// An entry has a log time, and an offset that turns it into a date. The offset follows the wall clocks up at once, and down at half
// speed, so the dates are wrong while the clocks are and long afterwards. But log time never runs faster than real time: an entry is
// no later than its log time plus the newest offset of the wall clocks. So an entry with a higher offset is dated by that one, and a
// restore to a time omits no earlier write. If the entries around the time may still be on its other side, the restore is refused.

// driftShare bounds the drift between log time and the wall clocks: one part in so many.
const driftShare = 10_000

// wallClocks is the newest knowledge of the wall clocks of a history. The zero value knows nothing.
type wallClocks struct {
	// offset is that of the wall clocks at the log time at, when the entries up to index had been written.
	offset logtime.Offset
	at     logtime.Time
	index  uint64
	// measured is false if offset is only an upper bound.
	measured bool
}

// measuredClocks returns what the newest checkpoint says of the wall clocks.
func (h *history) measuredClocks() wallClocks {
	c := h.record.checkpoint()
	if c.Offset == 0 {
		return wallClocks{}
	}
	return wallClocks{c.Offset, c.clock().Time, c.Index, true}
}

// readClocks is measuredClocks, but also works for the checkpoints of releases up to v0.4.0. It takes the offset of the last write
// before the checkpoint, and lowers it if that write would be later than the checkpoint.
func (h *history) readClocks(ctx context.Context, store Store) wallClocks {
	if clocks := h.measuredClocks(); clocks.measured {
		return clocks
	}
	c, last := h.record.checkpoint(), h.newest().clock
	if c.Index < h.newest().Index {
		c = checkpoint{Index: h.newest().Index, Time: h.newest().madeBefore()}
	}
	for _, s := range slices.Backward(h.segments) {
		if s.last <= h.newest().Index {
			break
		}
		if s.last > c.Index && h.record != nil {
			continue
		}
		if written, _ := lastWrite(ctx, store, s, h.segments...); written.Time != 0 { // a restore that needs the segment reports the error
			last = written
			break
		}
	}
	if last.Time == 0 {
		return wallClocks{}
	}
	clocks := wallClocks{offset: last.Offset, at: last.Time, index: c.Index}
	if h.record == nil { // release v0.2.0 has no checkpoints
		clocks.index = h.lastIndex()
	} else {
		clocks.offset = min(clocks.offset, logtime.Offset(c.Time.UnixNano()-int64(last.Time)))
	}
	for _, b := range h.backups { // an earlier offset that agrees is a closer bound
		if b.clock.Time != 0 && b.clock.Offset.Ahead(clocks.offset) == 0 {
			clocks.offset = min(clocks.offset, b.clock.Offset)
			break
		}
	}
	return clocks
}

// ahead returns by how much the date of an entry is ahead of the newest wall clocks, or 0 if drift can explain the difference.
func (w wallClocks) ahead(written logtime.State) time.Duration {
	ahead := written.Offset.Ahead(w.offset)
	if written.Time == 0 || ahead.Abs() < logtime.StepMin+w.at.Sub(written.Time).Abs()/driftShare {
		return 0
	}
	return ahead
}

// date returns when an entry was written at the latest, or the zero time if it has no log time.
func (w wallClocks) date(written logtime.State) time.Time {
	if written.Time == 0 {
		return time.Time{}
	}
	return written.Time.Date(written.Offset).Add(-max(w.ahead(written), 0))
}

// beganAhead reports whether the start of a history is dated by clocks that were set back since.
func (h *history) beganAhead() bool {
	first := slices.IndexFunc(h.backups, func(b storedBackup) bool { return b.clock.Time != 0 })
	if first >= 0 && h.measuredClocks().ahead(h.backups[first].clock) > 0 {
		return true
	}
	start := h.start()
	return h.record != nil && start.Sub(h.record.Alive) > clockLeadMax ||
		slices.ContainsFunc(h.backups, func(b storedBackup) bool { return start.Sub(b.madeBefore()) > logtime.StepMin })
}

// datedEntry is an entry or a backup, and what the log up to there says of the clocks.
type datedEntry struct {
	logtime.State
	index uint64
	// fallen is by how much the offset has fallen without a pause, so the wall clocks were at least that far behind the date.
	fallen time.Duration
	// agreed is true if the wall clocks had their newest offset at this entry or before. The true offset never falls, so it has
	// been the same since.
	agreed bool
	// lowest is the entry with the lowest offset from the backup up to here.
	lowest logtime.State
}

// lower returns the state with the lower offset, of those that have a log time.
func lower(a, b logtime.State) logtime.State {
	if a.Time == 0 || b.Time != 0 && b.Offset < a.Offset {
		return b
	}
	return a
}

// storedClocks yields the offsets that backups and steps of the clocks have recorded, each with the last entry before it.
func (h *history) storedClocks(yield func(uint64, logtime.State) bool) {
	for _, b := range h.backups {
		if !yield(b.Index, b.clock) {
			return
		}
	}
	for _, c := range h.record.clockSteps() {
		if !yield(c.Index, c.clock()) {
			return
		}
	}
}

// lowestAround returns the lowest stored offsets before an entry, and from there on.
func (h *history) lowestAround(index uint64) (earlier, later logtime.State) {
	for at, clock := range h.storedClocks {
		if at < index {
			earlier = lower(earlier, clock)
		} else {
			later = lower(later, clock)
		}
	}
	return earlier, later
}

// mayBeBehind reports whether an entry has a lower offset than an earlier one, as it has while the clocks are behind.
func (h *history) mayBeBehind(e datedEntry) bool {
	own := wallClocks{offset: e.Offset, at: e.Time}
	for at, clock := range h.storedClocks {
		if at < e.index && own.ahead(clock) > 0 {
			return true
		}
	}
	return e.fallen >= logtime.StepMin
}

// agrees reports whether an entry has the newest offset, and not by chance. It is chance if the offset was lower both before and
// afterwards: an error was then followed by an outage of the same length.
func (p *restorePlan) agrees(e datedEntry) bool {
	if e.Time == 0 || p.clocks.offset == 0 || p.clocks.ahead(e.State) != 0 {
		return false
	}
	earlier, later := p.history.lowestAround(e.index)
	return p.clocks.ahead(lower(earlier, e.lowest)) >= 0 || p.clocks.ahead(later) >= 0
}

// firstAgreed returns the first entry for which a backup or a checkpoint shows that it is agreed. Later backups do not
// count, since the log shows better whether the offset was falling.
func (p *restorePlan) firstAgreed() uint64 {
	first := uint64(math.MaxUint64)
	for _, b := range p.history.backups {
		if b.Index <= min(first, p.backup.Index) && b.fallen() < logtime.StepMin && p.agrees(datedEntry{State: b.clock, index: b.Index}) {
			first = b.Index
		}
	}
	for _, c := range p.history.record.clockSteps() {
		if c.Index < first && p.agrees(datedEntry{State: c.clock(), index: c.Index + 1}) {
			first = c.Index + 1
		}
	}
	return first
}

// after returns the entry that follows another one.
func (p *restorePlan) after(last datedEntry, index uint64, written logtime.State) datedEntry {
	next := datedEntry{State: written, index: index, lowest: lower(last.lowest, written)}
	if fall := time.Duration(last.Offset - written.Offset); last.Time != 0 && fall > written.Time.Sub(last.Time)/driftShare {
		next.fallen = last.fallen + fall
	}
	next.agreed = last.agreed || index >= p.agreedFrom || next.fallen == 0 && p.agrees(next)
	return next
}

// datedBackup returns the backup as the entry before its log.
func (p *restorePlan) datedBackup() datedEntry {
	b := p.backup
	return datedEntry{State: b.clock, index: b.Index, fallen: b.fallen(), agreed: b.Index >= p.agreedFrom}
}

// madeBefore returns the end of the second in the name of a backup.
func (b storedBackup) madeBefore() time.Time { return b.name.made.Add(time.Second) }

// fallen returns by how much the last write in a backup is dated after the backup.
func (b storedBackup) fallen() time.Duration {
	return max(b.LastWrite.Sub(latest(b.madeBefore(), b.MadeAt)), 0)
}

// checkCut returns an error unless last was written before the time of the point, and next was not. next is zero if the log ends.
func (p *restorePlan) checkCut(last, next datedEntry) error {
	if p.at.Time.IsZero() || p.isBefore(last) && (next.Time == 0 || p.isAfter(next) && !p.isInStep(last, next)) {
		return nil
	}
	return fmt.Errorf("the wall clocks of the cluster were changed, so the dates around log entry %d do not show which writes came before %s: "+
		"choose an entry with backup log, and use --until NUMBER%s", max(next.index, last.index+1), p.at, p.option)
}

// isBefore reports whether an entry whose date is before the point was really written then.
func (p *restorePlan) isBefore(e datedEntry) bool {
	limit := p.at.Time.Add(logtime.StepMin)
	switch ahead := p.clocks.ahead(e.State); {
	case ahead > 0: // either the clocks were wrong then, or they are now
		return e.Time.Date(e.Offset).Before(limit) || e.index <= p.clocks.index && (e.agreed || p.clocks.measured && e.fallen >= logtime.StepMin)
	case ahead < 0 && (e.agreed || p.history.mayBeBehind(e)):
		return e.Time.Date(p.clocks.offset).Before(limit)
	}
	return true
}

// isAfter reports whether an entry whose date has reached the point was really written no earlier.
func (p *restorePlan) isAfter(e datedEntry) bool {
	switch {
	case !e.agreed && (e.fallen >= logtime.StepMin || p.mayBeEarlier(e)):
		return false
	case p.clocks.ahead(e.State) > 0:
		return e.agreed && e.index <= p.clocks.index
	}
	return p.clocks.measured && e.index <= p.clocks.index || !slices.ContainsFunc(p.history.backups, func(b storedBackup) bool {
		return b.Index >= e.index && b.madeBefore().Add(logtime.StepMin).Before(p.at.Time) && b.MadeAt.Before(p.at.Time)
	})
}

// mayBeEarlier reports whether an entry is before the point by a lower offset that may have been the true one. That is possible
// if the entry's own offset is an error, and log time has missed an outage since, which has raised the newest offset.
func (p *restorePlan) mayBeEarlier(e datedEntry) bool {
	own, low := wallClocks{offset: e.Offset, at: e.Time}, lower(e.lowest, lower(p.history.lowestAround(e.index)))
	return own.ahead(low) < 0 && p.clocks.ahead(low) < 0 && e.Time.Date(low.Offset).Add(logtime.StepMin).Before(p.at.Time)
}

// isInStep reports whether the clocks were set ahead between two entries, and one of these is on the other side of the point by
// the clocks of the other. Such a step may begin an error or end one, or make up for an outage that log time has missed.
func (p *restorePlan) isInStep(last, next datedEntry) bool {
	if last.Time == 0 || last.agreed && next.index <= p.clocks.index && p.clocks.ahead(next.State) >= 0 {
		return false
	}
	from, to, elapsed := p.clocks.date(last.State), p.clocks.date(next.State), next.Time.Sub(last.Time)
	return to.Sub(from)-elapsed >= logtime.StepMin+elapsed/driftShare &&
		(from.Add(elapsed+logtime.StepMin).Before(p.at.Time) || to.Add(-elapsed-logtime.StepMin).After(p.at.Time))
}
