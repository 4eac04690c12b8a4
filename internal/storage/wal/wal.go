// Package wal keeps the log of one raft group on disk, and its current term and vote.
//
// The log is one stream of records in a sequence of segment files. Replaying it from the oldest
// segment gives the entries. Each Append writes one batch, with one write and one sync. Truncating
// the log is a record in the same stream, so its order among the appends is always clear. The vote
// is in a file of its own (vote.go), because it is overwritten in place.
//
// The package keeps these rules:
//
//   - What a call has acknowledged survives a crash. A batch is written only after the previous one
//     is durable, so a crash can damage only the last one. AppendAsync acknowledges nothing;
//     WaitDurable does.
//   - A torn tail is not damage in the middle. The first was never acknowledged and is cut off; the
//     second makes Open fail, unless the owner's snapshot covers all that is lost (salvage.go).
//   - A failed write or sync stops the log permanently. The kernel may drop the pages of a failed
//     sync and report success for the next one, so nothing is retried.
//   - Readers never wait for a write or a sync.
//   - Damage that a running log finds does not stop it. The stream continues in a new segment, and
//     the owner truncates the log past the damaged one (damage.go).
//
// There is one case that it cannot tell apart. If a batch was synced less than TornWindow before a crash, and no later
// batch is left, either the crash tore it, or it was acknowledged and damaged later: the bytes are the same. Open cuts
// it off, and logs a warning unless only zeros are left. For all older batches, the marker decides (marker.go).
//
// The package does not interpret entries and takes no snapshots. The owner of the data directory
// must keep a second process out of it.
package wal

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/stats"
)

// Errors that callers distinguish. All others are failures of the file system or mistakes of the
// caller.
var (
	// ErrNotFound is returned by Entry for an index outside FirstIndex..LastIndex.
	ErrNotFound = errors.New("entry not found")
	// ErrCorrupt is returned by Open, Entry and Damage if the bytes on disk are not those that
	// were written.
	ErrCorrupt = errors.New("log is damaged")
	// ErrClosed is returned by every call after Close.
	ErrClosed = errors.New("log is closed")
)

const (
	// segmentBytesDefault is enough for about 60 entries of 256 KiB. A slow
	// disk of 100 MB/s fills it with zeros in a sixth of a second, in the background.
	segmentBytesDefault = 16 << 20
	// segmentBytesMin is one page: a header and a record must fit.
	segmentBytesMin = 4 << 10
	// segmentBytesMax keeps every offset far below the 4 GiB of an entryPos, and limits the memory
	// that Open needs.
	segmentBytesMax = 1 << 30
	// cacheBytesDefault holds two default segments: a follower that lags by less is served from
	// memory.
	cacheBytesDefault = 32 << 20
)

// Options are the options of a log.
type Options struct {
	// FS is the file system; it must be set.
	FS vfs.FS
	// Dir is the directory of the log, which must contain nothing else. It is created if it does
	// not exist.
	Dir string
	// Group is the raft group. It is in the header of every file, and Open refuses files of another
	// group.
	Group uint64
	// SegmentBytes is the size of a segment file, rounded up to 4 KiB. The default is 16 MiB. It
	// may change from one Open to the next.
	SegmentBytes int64
	// CacheBytes is the size of the newest entries that are kept in memory. The default is 32 MiB.
	CacheBytes int64
	// Log gets a warning when Open cuts off a torn tail. It may be nil.
	Log *slog.Logger
	// Syncs gets the duration of each sync of entries. It may be nil.
	Syncs *stats.Durations
	// OnDamage is called once for each segment in which the running log finds damage, on the
	// goroutine that has found it, and once by an Open that accepts damage. It must not block. It may
	// be nil.
	OnDamage func(error)
	// Covered and CoveredTerm are the index and the term of the last entry in a durable snapshot of
	// the owner. Open accepts damage that costs no later entry. If Covered is 0, it accepts none.
	Covered, CoveredTerm uint64
	// Check, if it is set, is called by Open with a log that can only be read, before any file has changed. Open returns its error.
	Check func(*Log) error
}

// withDefaults sets the defaults and checks the options.
func (o Options) withDefaults() (Options, error) {
	if o.FS == nil || o.Dir == "" {
		return o, errors.New("log options: FS and Dir must be set")
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = segmentBytesDefault
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = cacheBytesDefault
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.SegmentBytes < segmentBytesMin || o.SegmentBytes > segmentBytesMax {
		return o, fmt.Errorf("log options: SegmentBytes is %d, it must be between %d and %d",
			o.SegmentBytes, segmentBytesMin, segmentBytesMax)
	}
	if o.CacheBytes < 0 {
		return o, fmt.Errorf("log options: CacheBytes %d is negative", o.CacheBytes)
	}
	o.SegmentBytes = (o.SegmentBytes + segmentBytesMin - 1) / segmentBytesMin * segmentBytesMin
	return o, nil
}

// Entry is one entry of the raft log.
//
// Its bytes are shared between the log and all readers. Nobody may modify them; they stay valid
// forever.
type Entry struct {
	Index, Term uint64
	// Kind is the type of the entry in raft. The log does not interpret it.
	Kind uint8
	Data []byte
	// Time is the unix time in nanoseconds at which the leader appended the entry. The log does not
	// interpret it.
	Time       int64
	Extensions []byte
}

// Log is an open log. Its methods may be called from any goroutine.
type Log struct {
	options Options
	dir     directory

	// writeMu is held while the stream is written to, voteMu while the vote file is. They are
	// channels, not mutexes, because their holder waits for the disk. Close never releases them.
	writeMu, voteMu chan struct{}
	// stream is guarded by writeMu.
	stream stream
	// votes is guarded by voteMu.
	votes *voteFile

	segments *segmentPool

	// markerDue has an element when marker is not saved yet. marking is the goroutine that saves it to markerFile.
	markerDue  chan struct{}
	marking    sync.WaitGroup
	markerFile vfs.File
	// headerless is the sequence of the segment whose header Open has taken from the marker, or 0.
	headerless uint64

	// closed is closed when Close begins, failed when an error stops the log.
	closed, failed chan struct{}

	// mu guards the fields below. It is never held during I/O.
	mu      sync.Mutex
	index   index
	cache   cache
	pending *pending // nil while the whole log is durable
	vote    Vote
	marker  marker
	err     error
	closing bool
}

// FirstIndex returns the index of the oldest entry, 0 if there is none.
func (l *Log) FirstIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index.firstIndex()
}

// LastIndex returns the index of the newest entry, 0 if there is none.
func (l *Log) LastIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index.lastIndex()
}

// IsWriting reports whether a write or a sync of the stream is under way. Its entries may not count in LastIndex yet.
func (l *Log) IsWriting() bool { return len(l.writeMu) > 0 }

// Bytes returns the size of the entries on disk.
func (l *Log) Bytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index.bytes
}

// BytesAfter returns the size on disk of the entries after an index. It takes time in proportion to
// their number.
func (l *Log) BytesAfter(index uint64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index.bytesAfter(index)
}

// Err returns the error that stopped the log, nil while it works.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Failed returns a channel that is closed when an error stops the log. Err returns the error from
// then on.
func (l *Log) Failed() <-chan struct{} { return l.failed }

// fail stops the log with err, if it is the first error, and returns err.
func (l *Log) fail(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
		close(l.failed)
		l.segments.halt(err)
	}
	return err
}

// stopped returns the error for calls after the log has failed.
func (l *Log) stopped() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		return nil
	}
	return fmt.Errorf("log stopped by an earlier error: %w", l.err)
}

// lock locks writeMu or voteMu. It returns an error if the log is closed or has failed.
func (l *Log) lock(mu chan struct{}) error {
	select {
	case mu <- struct{}{}:
	case <-l.closed:
		return ErrClosed
	}
	if err := l.stopped(); err != nil {
		<-mu
		return err
	}
	return nil
}

// Summary is what the log knows of an entry without reading the disk.
type Summary struct {
	Term uint64
	Kind uint8
	// TimeMax is the Time of the entry, or that of a later one in the same second.
	TimeMax int64
	// Bytes is the size of the entry on disk.
	Bytes int
	// Cached is true if the whole entry is in memory.
	Cached bool
}

// Summary describes the entry at index, and reports whether the log has it. It never reads the disk.
func (l *Log) Summary(index uint64) (Summary, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	position, ok := l.index.position(index)
	if !ok {
		return Summary{}, false
	}
	run := l.index.runs[l.index.runsUpTo(index)-1]
	_, cached := l.cache.entry(index)
	return Summary{Term: run.term, Kind: run.kind, TimeMax: run.latest, Bytes: int(position.length), Cached: cached}, true
}

// Entry reads the entry at index, or returns ErrNotFound. For a damaged entry it returns
// ErrCorrupt, which Damage reports from then on. Any other failure of the disk stops the log.
func (l *Log) Entry(index uint64) (Entry, error) {
	l.mu.Lock()
	if l.closing {
		l.mu.Unlock()
		return Entry{}, ErrClosed
	}
	if e, ok := l.cache.entry(index); ok {
		l.mu.Unlock()
		return e, nil
	}
	s, ok := l.index.position(index)
	if !ok {
		l.mu.Unlock()
		return Entry{}, ErrNotFound
	}
	l.segments.acquire(s.segment)
	l.mu.Unlock()

	e, err := s.read(index)
	l.segments.release(s.segment)
	switch {
	case err == nil:
		return e, nil
	case errors.Is(err, ErrCorrupt):
		l.noteDamage(s.segment, err)
		return Entry{}, err
	}
	return Entry{}, l.fail(err)
}

// Close writes a record that marks a clean end, and closes the files. It returns the error that
// stopped the log, if there is one. It must be the last call; concurrent calls finish first or
// return ErrClosed.
func (l *Log) Close() error {
	select {
	case l.writeMu <- struct{}{}:
	case <-l.closed:
		return nil
	}
	close(l.closed)
	l.voteMu <- struct{}{}
	l.marking.Wait()

	err := l.stopped()
	if err == nil {
		err = l.writeRecord(record{kind: recordClose})
	}
	if err == nil {
		err = l.saveMarker(true)
	}
	l.mu.Lock()
	l.closing = true
	l.mu.Unlock()
	open := l.segments.stop()
	if err == nil {
		err = l.stopped() // the segment pool may have failed meanwhile
	}
	for _, s := range open {
		err = errors.Join(err, s.close())
	}
	return errors.Join(err, l.markerFile.Close(), l.votes.file.Close())
}
