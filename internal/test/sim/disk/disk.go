package disk

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// DataDir is the data directory on a node's disk, and LogDir its raft log.
const (
	DataDir = "data"
	LogDir  = DataDir + "/wal"
)

var errDisk = errors.New("the disk is broken")

// Disk is the disk of one process: a file system in memory that reports which log records become
// durable, and on which the log can be slow or fail.
//
// Of Pebble's files, only the reads of tables can hang. Pebble writes under locks, and a sleeping goroutine
// that holds a lock stops virtual time; Pebble also leaks goroutines when its files fail.
type Disk struct {
	vfs.FS
	Mem *vfs.MemFS
	// OnSync is called for each log record that became durable, in order.
	OnSync func(WALRecord)
	// OnVote is called for each vote that became durable; it may be nil.
	OnVote func(Vote)
	// OnBadWrite is called for writes to the log that are not records.
	OnBadWrite func(error)
	// Faulted is set once the disk has failed.
	Faulted atomic.Bool
	// Hardware belongs to the machine. HasSize means that the disk tells its free space.
	Hardware *Hardware
	HasSize  bool
	// LogReads counts the bytes that were read from the log, except by its verification.
	LogReads atomic.Int64
	// waiting counts the syncs that take long now.
	waiting atomic.Int32

	// mu guards the fields below.
	mu sync.Mutex
	// slow is the longest that a sync takes; random draws each duration.
	slow   time.Duration
	random *rand.Rand
	// hangs counts the faults that make syncs hang.
	hangs int
	// hangBegan and hangEnded bound the last period with such faults.
	hangBegan, hangEnded time.Time
	// hanging is closed when syncs go on; nil if they never hung.
	hanging chan struct{}
	// awaitReads waits while reads of tables hang; nil if they do not.
	awaitReads func()
	// failing is what fails from the next operation of its kind on.
	failing Failure
}

// Failure is how a disk fails.
type Failure struct {
	Syncs, Writes bool
	// Once means that only one operation fails and later ones succeed.
	Once bool
}

// Mount returns a disk without faults on a file system. The caller sets OnSync and OnBadWrite.
func Mount(mem *vfs.MemFS, random *rand.Rand) *Disk {
	return &Disk{FS: mem, Mem: mem, Hardware: new(Hardware), random: random}
}

// SlowDown makes every sync of the log take up to the given time.
func (d *Disk) SlowDown(by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slow = by
}

// Hang makes every sync of the log wait until resume is called.
func (d *Disk) Hang() (resume func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	hanging := make(chan struct{})
	d.hanging = hanging
	if d.hangs++; d.hangs == 1 {
		d.hangBegan = time.Now()
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.hangs--
		d.hangEnded = time.Now()
		close(hanging)
	}
}

// RecentHang returns how long ago the disk began to hang, or 0 if it has not hung within some time.
func (d *Disk) RecentHang(within time.Duration) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hangs == 0 && time.Since(d.hangEnded) > within {
		return 0
	}
	return time.Since(d.hangBegan)
}

// IsStalled reports whether syncs hang or fail.
func (d *Disk) IsStalled() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hangs > 0 || d.failing != Failure{} || d.Faulted.Load()
}

// delay returns the least that a fault adds to a sync.
func (d *Disk) delay() time.Duration { return time.Duration(d.Hardware.ExtraSync.Load()) }

// HangReads makes every read of a table wait until resume is called. The first one calls hit.
func (d *Disk) HangReads(hit func()) (resume func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	hanging, first := make(chan struct{}), sync.OnceFunc(hit)
	d.awaitReads = func() {
		first()
		<-hanging
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.awaitReads = nil
		close(hanging)
	}
}

// Ailment returns how long a sync may take, unless it hangs, and whether the disk has any fault.
func (d *Disk) Ailment() (syncTime time.Duration, ails bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	syncTime = d.delay() + d.slow
	return syncTime, syncTime > 0 || d.waiting.Load() > 0 || d.awaitReads != nil || d.failing != Failure{} || d.Faulted.Load() || d.Hardware.Free.Load() > 0
}

// awaitResume waits while the disk hangs.
func (d *Disk) awaitResume() {
	d.mu.Lock()
	hanging := d.hanging
	d.mu.Unlock()
	if hanging != nil {
		<-hanging
	}
}

// Fail makes the log fail as f says. The zero value repairs the disk.
func (d *Disk) Fail(f Failure) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failing = f
}

// pause returns how long the next sync takes.
func (d *Disk) pause() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.slow <= 0 {
		return d.delay()
	}
	return d.delay() + time.Duration(d.random.Int64N(int64(d.slow)))
}

// broken returns an error if an operation must fail.
func (d *Disk) broken(sync bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if sync && !d.failing.Syncs || !sync && !d.failing.Writes {
		return nil
	}
	if d.failing.Once {
		d.failing = Failure{}
	}
	d.Faulted.Store(true)
	return errDisk
}

// isLog reports whether a file belongs to the raft log.
func isLog(name string) bool { return strings.Contains(name, LogDir) }

// GetDiskUsage implements vfs.FS. A full disk has less than the node reserves, and writes still succeed.
func (d *Disk) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	if !d.HasSize {
		return d.FS.GetDiskUsage(path)
	}
	const total = 16 << 30
	free := uint64(cmp.Or(d.Hardware.Free.Load(), total/2))
	return vfs.DiskUsage{AvailBytes: free, UsedBytes: total - free, TotalBytes: total}, nil
}

// Open implements vfs.FS.
func (d *Disk) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(name, options...)
	if err != nil {
		return nil, err
	}
	if f = (sectorFile{f, name}); strings.HasSuffix(name, ".sst") {
		return tableFile{f, d}, nil
	}
	return f, nil // the log opens a file for reading only to scan or verify it
}

// tableFile is an open table of Pebble.
type tableFile struct {
	vfs.File
	disk *Disk
}

// ReadAt implements vfs.File.
func (f tableFile) ReadAt(b []byte, offset int64) (int, error) {
	f.disk.mu.Lock()
	await := f.disk.awaitReads
	f.disk.mu.Unlock()
	if await != nil {
		await()
	}
	return f.File.ReadAt(b, offset)
}

// Create implements vfs.FS.
func (d *Disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == "pebble-compaction" && d.Hardware.Damaged.Load() {
		time.Sleep(10 * time.Millisecond) // Pebble retries a failed compaction without a pause, which would stop virtual time
	}
	f, err := d.FS.Create(name, category)
	return d.wrap(name, f, err)
}

// OpenReadWrite implements vfs.FS.
func (d *Disk) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, category, options...)
	return d.wrap(name, f, err)
}

func (d *Disk) wrap(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	if f = (sectorFile{f, name}); !isLog(name) {
		return f, nil
	}
	return &logFile{File: f, disk: d, segment: strings.HasSuffix(name, ".wal")}, nil
}

// logFile is an open file of the raft log.
type logFile struct {
	vfs.File
	disk    *Disk
	segment bool

	mu sync.Mutex
	// pending holds the written records that are not synced, and ballots the votes.
	pending []WALRecord
	ballots []Vote
	// rewritten holds the pieces of a batch that a start has not written completely again yet.
	rewritten []byte
}

// Write implements vfs.File.
func (f *logFile) Write(b []byte) (int, error) {
	if err := f.disk.broken(false); err != nil {
		return 0, err
	}
	return f.File.Write(b)
}

// ReadAt implements vfs.File.
func (f *logFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	f.disk.LogReads.Add(int64(n))
	return n, err
}

// trailerBytes is the size of what follows the records of a batch.
const trailerBytes = 8

// has reports whether the file has these bytes at an offset already.
func (f *logFile) has(b []byte, offset int64) bool {
	stored := make([]byte, len(b))
	n, _ := f.File.ReadAt(stored, offset)
	return string(stored[:n]) == string(b)
}

// rewriteBytes is the size of the pieces in which a start writes the last batch again.
const rewriteBytes = 1 << 20

// recordsOf returns the records that a write to a segment completes.
func (f *logFile) recordsOf(b []byte, offset int64) []WALRecord {
	f.mu.Lock()
	batch := append(f.rewritten, b...)
	f.rewritten = nil
	f.mu.Unlock()
	records, err := readWALRecords(batch)
	if err != nil && len(batch) >= trailerBytes && f.has(b, offset) {
		// Each start writes the last batch again, with whatever a crash has left in the place of its trailer.
		records, err = readWALRecords(batch[:len(batch)-trailerBytes])
		if err != nil && len(b) == rewriteBytes {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.rewritten = batch
			return nil
		}
	}
	if err != nil {
		f.disk.OnBadWrite(err)
	}
	return records
}

// WriteAt implements vfs.File.
func (f *logFile) WriteAt(b []byte, offset int64) (int, error) {
	if err := f.disk.broken(false); err != nil {
		return 0, err
	}
	var marks []WALRecord
	if f.segment {
		marks = f.recordsOf(b, offset)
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
	time.Sleep(time.Duration(f.disk.Hardware.UsualSync.Load()))
	f.disk.waiting.Add(1)
	f.disk.awaitResume()
	if wait := f.disk.pause(); wait > 0 {
		time.Sleep(wait)
	}
	f.disk.waiting.Add(-1)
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
		f.disk.OnSync(m)
	}
	for _, v := range ballots {
		if f.disk.OnVote != nil {
			f.disk.OnVote(v)
		}
	}
	return nil
}

// Hardware is the properties of a machine's disk that outlast a process.
type Hardware struct {
	// UsualSync is how long a sync takes without a fault, and ExtraSync how much a fault adds.
	UsualSync, ExtraSync atomic.Int64
	// Free is the free space in bytes while other programs have nearly filled the disk; otherwise 0.
	Free atomic.Int64
	// Damaged is set once the state has been damaged.
	Damaged atomic.Bool
}
