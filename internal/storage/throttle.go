package storage

import (
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// No client waits for a compaction, and it occupies a processor for as long as it runs: a second
// for a state of a million keys. On a machine with few processors it delays replies, and on all
// nodes at once, because all compact at the same time. So a compaction pauses after each piece that
// it writes, twice as long as the piece took, and uses a third of a processor.
//
// It does not pause while writes depend on it: when the mutable memtable is half full or another
// one is being flushed, when level 0 has a backlog, and when the store closes.
//
// A flush pauses in the same way, while it copies the memtable and while Pebble writes the tables. It does so only between
// the first write to the next memtable, before which it delays nobody, and the moment when that memtable is half full.

const (
	// pauseRatio is the length of a pause relative to the work before it.
	pauseRatio = 2
	// pauseMax is the maximum length of a pause. Work that took longer waited for the disk, or for
	// a processor.
	pauseMax = 20 * time.Millisecond
	// pauseMin is the least work that is followed by a pause. Timers are not more precise.
	pauseMin = time.Millisecond
	// copyPieceBytes is how much of a memtable a flush copies before it may pause.
	copyPieceBytes = 64 << 10
	// l0CompactionSublevels is the number of sublevels of level 0 at which a compaction starts.
	// Each flush of a memtable adds one that spans all keys, so every compaction rewrites the whole
	// level below: the more sublevels it merges, the fewer compactions there are. But a read asks
	// the filter of each sublevel.
	l0CompactionSublevels = 12
	// l0BacklogSublevels is the number of sublevels from which compactions do not pause.
	l0BacklogSublevels = 20
	// l0StopWritesSublevels is the number of sublevels from which writes wait.
	l0StopWritesSublevels = 32
)

// The categories that Pebble gives to the files of a compaction and of a flush.
const (
	compactionCategory vfs.DiskWriteCategory = "pebble-compaction"
	flushCategory      vfs.DiskWriteCategory = "pebble-memtable-flush"
)

// throttle makes background work pause unless it is urgent.
type throttle struct {
	urgent func() bool
	// busySince is the start of the work since the last pause.
	busySince time.Time
}

func newThrottle(urgent func() bool) throttle { return throttle{urgent, time.Now()} }

// pause is called after each piece of the work.
func (t *throttle) pause() {
	if worked := time.Since(t.busySince); worked >= pauseMin {
		if !t.urgent() {
			time.Sleep(min(pauseRatio*worked, pauseMax))
		}
		t.busySince = time.Now()
	}
}

// throttledFile is a file that a compaction or a flush writes.
type throttledFile struct {
	vfs.File
	throttle
	// checkSpace returns an error if the disk has no space for the compaction. It is called after
	// each checkBytes.
	checkSpace func() error
	unchecked  int
}

// Write implements vfs.File.
func (f *throttledFile) Write(p []byte) (int, error) {
	if f.unchecked += len(p); f.unchecked >= checkBytes {
		f.unchecked = 0
		if err := f.checkSpace(); err != nil {
			return 0, err
		}
	}
	n, err := f.File.Write(p)
	f.pause()
	return n, err
}

// urgent reports whether writes wait for compactions, or will soon.
func (s *Store) urgent() bool {
	now := s.current.Load()
	return s.Err() != nil || s.reclaims.Load() > 0 || now == nil || now.immutable() != nil || now.mutable().Bytes() > s.memtableBytes/2 || s.l0Backlog.Load()
}

// flushUrgent reports whether a flush must not pause.
func (s *Store) flushUrgent() bool {
	now := s.current.Load()
	return s.Err() != nil || s.reclaims.Load() > 0 || now == nil || now.end.writes == now.mutable().writesBefore || now.mutable().Bytes() > s.memtableBytes/2
}

// updateBacklog updates l0Backlog.
func (s *Store) updateBacklog() {
	s.l0Backlog.Store(s.db.Metrics().Levels[0].Sublevels >= l0BacklogSublevels)
}
