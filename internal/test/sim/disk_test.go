package sim_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// dataDir is the data directory on a node's disk, and logDir its raft log.
const (
	dataDir = "data"
	logDir  = dataDir + "/wal"
)

var errDisk = errors.New("the disk is broken")

// disk is the disk of one process: a file system in memory that reports which log records become
// durable, and on which the log can be slow or fail.
//
// This affects only the log. Pebble works under locks, and a sleeping goroutine that holds a lock
// stops virtual time; Pebble also leaks goroutines when its files fail.
type disk struct {
	vfs.FS
	mem *vfs.MemFS
	// onSync is called for each log record that became durable, in order.
	onSync func(walRecord)
	// onVote is called for each vote that became durable; it may be nil.
	onVote func(vote)
	// onBadWrite is called for writes to the log that are not records.
	onBadWrite func(error)
	// faulted is set once the disk has failed.
	faulted atomic.Bool

	// mu guards the fields below.
	mu sync.Mutex
	// slow is the longest that a sync takes; random draws each duration.
	slow   time.Duration
	random *rand.Rand
	// hanging is closed when syncs go on; nil if they never hung.
	hanging chan struct{}
	// failing is what fails from the next operation of its kind on.
	failing failure
}

// failure is how a disk fails.
type failure struct {
	syncs, writes bool
	// once means that only one operation fails and later ones succeed.
	once bool
}

func newDisk(mem *vfs.MemFS, random *rand.Rand) *disk {
	return &disk{FS: mem, mem: mem, random: random}
}

// slowDown makes every sync of the log take up to the given time.
func (d *disk) slowDown(by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slow = by
}

// hang makes every sync of the log wait until resume is called.
func (d *disk) hang() (resume func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	hanging := make(chan struct{})
	d.hanging = hanging
	return func() { close(hanging) }
}

// awaitResume waits while the disk hangs.
func (d *disk) awaitResume() {
	d.mu.Lock()
	hanging := d.hanging
	d.mu.Unlock()
	if hanging != nil {
		<-hanging
	}
}

// fail makes the log fail as f says. The zero value repairs the disk.
func (d *disk) fail(f failure) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failing = f
}

// pause returns how long the next sync takes.
func (d *disk) pause() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.slow <= 0 {
		return 0
	}
	return time.Duration(d.random.Int64N(int64(d.slow)))
}

// broken returns an error if an operation must fail.
func (d *disk) broken(sync bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if sync && !d.failing.syncs || !sync && !d.failing.writes {
		return nil
	}
	if d.failing.once {
		d.failing = failure{}
	}
	d.faulted.Store(true)
	return errDisk
}

// isLog reports whether a file belongs to the raft log.
func isLog(name string) bool { return strings.Contains(name, logDir) }

// Create implements vfs.FS.
func (d *disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, category)
	return d.wrap(name, f, err)
}

// OpenReadWrite implements vfs.FS.
func (d *disk) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, category, options...)
	return d.wrap(name, f, err)
}

func (d *disk) wrap(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil || !isLog(name) {
		return f, err
	}
	return &logFile{File: f, disk: d, segment: strings.HasSuffix(name, ".wal")}, nil
}

// logFile is an open file of the raft log.
type logFile struct {
	vfs.File
	disk    *disk
	segment bool

	mu sync.Mutex
	// pending holds the written records that are not synced, and ballots the votes.
	pending []walRecord
	ballots []vote
}

// Write implements vfs.File.
func (f *logFile) Write(b []byte) (int, error) {
	if err := f.disk.broken(false); err != nil {
		return 0, err
	}
	return f.File.Write(b)
}

// WriteAt implements vfs.File.
func (f *logFile) WriteAt(b []byte, offset int64) (int, error) {
	if err := f.disk.broken(false); err != nil {
		return 0, err
	}
	var marks []walRecord
	if f.segment {
		var err error
		if marks, err = readWALRecords(b); err != nil {
			f.disk.onBadWrite(err)
		}
	}
	n, err := f.File.WriteAt(b, offset)
	if err == nil {
		f.mu.Lock()
		f.pending = append(f.pending, marks...)
		if v, ok := readVote(b); ok {
			f.ballots = append(f.ballots, v)
		}
		f.mu.Unlock()
	}
	return n, err
}

// Sync implements vfs.File.
func (f *logFile) Sync() error { return f.sync(f.File.Sync) }

// SyncData implements vfs.File.
func (f *logFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f *logFile) sync(inner func() error) error {
	f.disk.awaitResume()
	if wait := f.disk.pause(); wait > 0 {
		time.Sleep(wait)
	}
	f.mu.Lock()
	pending, ballots := f.pending, f.ballots
	f.pending, f.ballots = nil, nil
	f.mu.Unlock()
	// Records of a failed sync are dropped: the next sync succeeds without them.
	if err := f.disk.broken(true); err != nil {
		return err
	}
	if err := inner(); err != nil {
		return err
	}
	for _, m := range pending {
		f.disk.onSync(m)
	}
	for _, v := range ballots {
		if f.disk.onVote != nil {
			f.disk.onVote(v)
		}
	}
	return nil
}
