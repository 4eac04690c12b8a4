package backup

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/node"
)

// history is the files of one cluster in a location.
type history struct {
	cluster string
	lineage []node.Ancestor
	record  *record        // nil if only release v0.2.0 wrote the history
	backups []storedBackup // in the order of their states
	// segments is sorted by the first entry, and archived is the last entry in any of them.
	segments []segment
	archived uint64
	bytes    int64
	// established is true if the cluster was admitted and has a backup, or may have one that cannot be read.
	established bool
	// lastWrite is the time of the last write in the last segment, if the record does not cover that segment.
	lastWrite time.Time
}

// storedBackup is a backup and its header.
type storedBackup struct {
	node.BackupInfo
	name    backupName
	size    int64
	lineage []node.Ancestor
	// clock is the log time of its state; zero if there was no write.
	clock logtime.State
}

// lastWrite returns LastWrite, corrected by the newest wall clocks.
func (b storedBackup) lastWrite(clocks wallClocks) time.Time {
	return b.LastWrite.Add(-max(clocks.ahead(b.clock), 0))
}

// written returns the time of the last write in the backup, or the time of the backup if there was no write.
func (b storedBackup) written(clocks wallClocks) time.Time {
	if b.LastWrite.Year() <= 1970 {
		return b.name.made
	}
	return b.lastWrite(clocks)
}

// newest returns the newest backup, or the zero value.
func (h *history) newest() storedBackup {
	if len(h.backups) == 0 {
		return storedBackup{}
	}
	return h.backups[len(h.backups)-1]
}

// parent returns the cluster from which the history was restored or recovered, or the zero value.
func (h *history) parent() node.Ancestor {
	if len(h.lineage) == 0 {
		return node.Ancestor{}
	}
	return h.lineage[len(h.lineage)-1]
}

// lastIndex returns the last log entry that any file reflects.
func (h *history) lastIndex() uint64 { return max(h.archived, h.newest().Index) }

// start returns the time from which the history speaks for the location.
func (h *history) start() (start time.Time) {
	if h.record != nil {
		start = h.record.Start
	}
	if len(h.backups) == 0 {
		return start
	}
	first := h.backups[0].MadeAt
	if len(h.lineage) == 0 {
		first = h.backups[0].written(h.measuredClocks()) // it cannot be the write of an ancestor
	}
	if start.IsZero() || first.Before(start) {
		return first
	}
	return start
}

// alive returns the last time at which the cluster is known to have run.
func (h *history) alive() time.Time {
	alive := latest(h.newest().MadeAt, h.lastWrite)
	if h.record != nil {
		alive = latest(alive, h.record.Alive)
	}
	return alive
}

// stopped reports whether the cluster stopped cleanly, and has stored nothing since.
func (h *history) stopped() bool {
	return h.record != nil && h.record.Stopped && h.lastIndex() <= h.record.checkpoint().Index
}

func (h *history) mark() mark {
	m := mark{Index: h.lastIndex()}
	if h.record != nil {
		m.Alive = h.record.Alive
	}
	return m
}

// ranSince reports whether the cluster has run since it had a mark.
func (h *history) ranSince(then mark) bool {
	now := h.mark()
	if !now.Alive.IsZero() && !now.Alive.Equal(then.Alive) {
		return true
	}
	// Stored(v0.2.0): that release wrote no heartbeats, so only new files show that it has run. They must be
	// much newer than the last heartbeat: a member without a majority still archives the writes from just after it.
	return now.Index > then.Index && h.outlivedRecord()
}

// patience returns the time without a heartbeat after which the cluster of a record counts as silent.
func (r *record) patience() time.Duration {
	return missedHeartbeats*time.Duration(r.IntervalMS)*time.Millisecond + heartbeatMargin
}

// outlivedRecord reports whether the history has no record, or has files from long after its last heartbeat.
func (h *history) outlivedRecord() bool {
	return h.record == nil || h.alive().Sub(h.record.Alive) > h.record.patience()
}

// descendsFrom reports whether a cluster is among the ancestors of the history.
func (h *history) descendsFrom(cluster string) bool {
	return slices.ContainsFunc(h.lineage, func(a node.Ancestor) bool { return a.Cluster == cluster })
}

// relatedTo reports whether the history descends from another, or from an ancestor of the other.
func (h *history) relatedTo(other *history) bool {
	return h.descendsFrom(other.cluster) || slices.ContainsFunc(other.lineage, func(a node.Ancestor) bool { return h.descendsFrom(a.Cluster) })
}

// replaces reports whether the history has taken over from another, which has not run since.
func (h *history) replaces(other *history) bool {
	switch {
	case h == other || !h.established:
		return false
	case h.record == nil:
		return h.relatedTo(other) && other.alive().Before(h.start())
	}
	end, ok := h.record.Replaces[other.cluster]
	return ok && !other.ranSince(end)
}

// span is the archived log after a backup, up to its end or its first gap.
type span struct {
	segments []segment
	last     uint64
	// resumes is the first entry after the gap; 0 if no file or checkpoint is known beyond last.
	resumes uint64
}

// spanAfter returns the log that follows a backup.
func (h *history) spanAfter(b storedBackup) span {
	s := span{last: b.Index}
	for _, next := range h.segments {
		if next.last <= s.last {
			continue
		}
		if next.first > s.last+1 {
			s.resumes = next.first
			return s
		}
		s.segments = append(s.segments, next)
		s.last = next.last
	}
	if end := max(h.lastIndex(), h.record.checkpoint().Index); end > s.last {
		s.resumes = end + 1
	}
	return s
}

// completeUntil returns a time before which no write after a span was acknowledged.
func (h *history) completeUntil(b storedBackup, s span) time.Time {
	if h.record == nil {
		return b.name.made
	}
	// The last one counts, and not the latest: the clocks may have been set back since the others.
	for _, c := range slices.Backward(h.record.Checkpoints) {
		if b.Index > c.Index || c.Index > s.last {
			continue
		}
		var ahead time.Duration // of a checkpoint before a gap
		for _, step := range h.record.ClockSteps {
			if step.Index > c.Index {
				ahead = max(ahead, aheadOf(c.clock(), step.clock()))
			}
		}
		return c.Time.Add(-ahead)
	}
	return b.name.made
}
