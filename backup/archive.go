package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/node"
)

// The member on duty copies the committed log beside the backups, so that a cluster can be restored as it was before
// any entry. It continues where the location ends, with entries from other members if its own log is too short. If no
// member that answers has them, there is a gap, and a new backup is due immediately. A member that returns may still fill it.

func (d *duty) archiveIfDue(ctx context.Context, r round) {
	if !d.mayArchive.due() {
		return
	}
	if r.wallOffset.Ahead(d.own.record.checkpoint().Offset) != 0 { // the checkpoint must not outlive its clocks
		d.segment = timer{}
	}
	if r.confirmed && !d.segment.due() && r.status.AppliedIndex >= d.nextEntry() {
		d.archives = true
		return
	}
	if r.status.AppliedIndex >= d.nextEntry() {
		d.segment.set(d.atMost(archiveEvery))
	}
	err := d.archive(ctx, r)
	d.report(archiving, err)
	d.archives = err == nil
	if err != nil {
		d.segment = timer{}
		d.reread = timer{} // the segment may have been stored
	}
}

// nextEntry returns the entry with which the archived log continues.
func (d *duty) nextEntry() uint64 {
	next := d.own.archived + 1
	if len(d.own.backups) > 0 {
		next = max(next, d.own.backups[0].Index+1) // retention may have deleted all segments
	}
	return next
}

// archive stores the applied entries that the location lacks, and notes how far the archived log is complete.
func (d *duty) archive(ctx context.Context, r round) error {
	next := d.nextEntry()
	name := segment{d.service, max(next, firstAvailable(r.status)), r.status.AppliedIndex, d.cluster}
	if name.first > next && d.slowMemberHas(ctx, r.status, next) {
		name.first = next
	}
	if name.first <= name.last {
		if name.first > next && !knowsMembers(r.status) {
			return fmt.Errorf("this node lacks log entry %d, and does not know yet which members have it", next)
		}
		if err := d.storeSegment(ctx, name, r.status); err != nil {
			return err
		}
		if name.first > next && d.own.established {
			d.log.Warn("the archived log has a gap, because no member that answers has the entries", "index", next, "count", name.first-next)
		}
	}
	if r.confirmed && r.status.AppliedIndex <= d.own.lastIndex() {
		d.addCheckpoint(checkpoint{r.status.AppliedIndex, r.now, r.wallOffset})
	}
	return nil
}

// fillGaps stores the entries that are missing between two segments, as far as a member has them.
func (d *duty) fillGaps(ctx context.Context, status node.Status) {
	if len(d.own.backups) == 0 || !d.mayArchive.due() {
		return
	}
	next := max(d.own.backups[0].Index+1, firstAvailable(status))
	for _, stored := range slices.Clone(d.own.segments) {
		if gap := (segment{d.service, next, stored.first - 1, d.cluster}); gap.first <= gap.last && gap.last <= status.AppliedIndex {
			if err := d.storeSegment(ctx, gap, status); err != nil {
				d.log.Warn("a gap in the archived log could not be filled", "index", gap.first, "error", err)
				return
			}
			d.log.Info("a gap in the archived log was filled", "index", gap.first, "count", stored.first-gap.first)
		}
		next = max(next, stored.last+1)
	}
}

// addCheckpoint replaces the newest checkpoint, unless the archived log has a gap after that.
func (d *duty) addCheckpoint(c checkpoint) {
	record := d.own.record
	previous := record.checkpoint()
	if c.Index < previous.Index {
		return
	}
	if c.Offset.Ahead(previous.Offset) != 0 {
		record.ClockSteps = append(record.ClockSteps, previous, c)
		record.ClockSteps = record.ClockSteps[max(0, len(record.ClockSteps)-checkpointsMax):]
	}
	if len(record.Checkpoints) > 0 && d.own.spanAfter(storedBackup{BackupInfo: node.BackupInfo{Index: previous.Index}}).last >= c.Index {
		record.Checkpoints = record.Checkpoints[:len(record.Checkpoints)-1]
	}
	record.Checkpoints = append(record.Checkpoints, c)
	record.Checkpoints = record.Checkpoints[max(0, len(record.Checkpoints)-checkpointsMax):]
	d.update(func(b *node.BackupStatus) { b.Archived = c.Time })
}

// firstAvailable returns the oldest log entry that any member has.
func firstAvailable(status node.Status) uint64 {
	first := status.FirstIndex
	for _, m := range status.Members {
		if m.Reached && m.FirstIndex > 0 && m.FirstIndex <= m.AppliedIndex {
			first = min(first, m.FirstIndex)
		}
	}
	return first
}

// slowMemberWait is how long a member has to prevent a gap. A dial to a lost member may take 2 s of it.
const slowMemberWait = 5 * time.Second

// slowMemberHas reports whether a log entry can be fetched from a member that the status has not reached in time.
func (d *duty) slowMemberHas(ctx context.Context, status node.Status, index uint64) bool {
	if !slices.ContainsFunc(status.Members, func(m node.Member) bool { return !m.Reached }) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, slowMemberWait)
	defer cancel()
	return inner.Of(d.node).ArchiveLog(ctx, io.Discard, index, index) == nil
}

// freeName returns a name without a marker for a segment that has at least the wanted entries. Segments may overlap.
func (d *duty) freeName(ctx context.Context, wanted segment, status node.Status) (segment, error) {
	name := wanted
	for d.catalog.hasMarker(name.String()) {
		if name.first > max(firstAvailable(status), 1) {
			name.first--
		} else {
			name.first = wanted.first
			name.last++
		}
	}
	if name.last <= status.AppliedIndex {
		return name, nil
	}
	// An idle cluster has used up all names. An empty transaction with an id adds a log entry, for its cached reply.
	ctx, cancel := context.WithTimeout(ctx, confirmWithin)
	defer cancel()
	if _, err := quorate.UpdateOnce(ctx, d.node, quorate.CallID(rand.Text()), func(*quorate.Tx) (bool, error) { return true, nil }); err != nil {
		return name, fmt.Errorf("%s is damaged, and another name needs a new log entry: %w", wanted, err)
	}
	return name, nil
}

// storeSegment stores the entries of a segment, reads them back, and adds them to the history.
func (d *duty) storeSegment(ctx context.Context, wanted segment, status node.Status) error {
	name, err := d.freeName(ctx, wanted, status)
	if err != nil {
		return err
	}
	err = putOnce(ctx, d.store, name.String(), func(w io.Writer) error {
		packed, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
		if err != nil {
			return err
		}
		return errors.Join(inner.Of(d.node).ArchiveLog(ctx, packed, name.first, name.last), packed.Close())
	})
	if err != nil {
		return err
	}
	if err := d.verifySegment(ctx, name); err != nil {
		return err
	}
	d.own.add(name, 0)
	return nil
}

// verifySegment reads a segment back, and discards it if it is damaged.
func (d *duty) verifySegment(ctx context.Context, name segment) error {
	_, err := lastWrite(ctx, d.store, name)
	// Unlike a backup, the log cannot wait until a failed deletion works.
	err = discardIfDamaged(ctx, d.store, name.String(), err, func(error) bool { return true })
	if err == nil {
		err = checkUnmarked(ctx, d.store, name.String())
	}
	if d.noteUnusable(name.String(), err) {
		d.mayArchive.backOff(d.atMost(heartbeatEvery), archiveEvery) // well within LogRetention
	} else if err == nil {
		if d.mayArchive.failures > 0 && d.mayBackUp.failures > 0 {
			d.mayBackUp = retry{} // uploads work again, and after a gap nothing new is restorable until the next backup
		}
		d.mayArchive = retry{}
		delete(d.reader.missing, name.String())
	}
	return err
}
