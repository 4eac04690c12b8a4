// Package localdata opens and closes what one node stores for its raft group: the log, the state and the note of log time.
// A replica runs on that data. Restores, recoveries and migrations change it while no group runs.
//
// Most of its tests need whole nodes:
//
//	go test ./node -run 'Test(Start|Restore|RecoverDirectory)_|PowerFailure'
package localdata

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/replication/clocksync"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/stall"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/sys/platform"
)

// The directories of the log and of temporary files in Config.Dir.
const (
	LogDir     = "wal"
	scratchDir = "rehearsal"
)

// Config configures Data. Group, Service, Dir, Platform and CallTimeout are required. Restore and AdoptState also
// need SaveTimeNote.
type Config struct {
	// Group is the id of the raft group. It is part of every format.
	Group   uint64
	Service *quorate.Service
	// Dir holds the log, in LogDir, and the state.
	Dir         string
	Platform    platform.Platform
	Log         *slog.Logger
	CallTimeout time.Duration
	// Failed is called when the node has to stop. It returns immediately.
	Failed func(error)
	// Cluster returns the id of the cluster.
	Cluster func() string
	// TimeNote is the note of log time that SaveTimeNote saved last, before a restart.
	TimeNote     logtime.Note
	SaveTimeNote func(logtime.Note) error
	// LevelRecord records the level of the cluster outside the state.
	LevelRecord statemachine.LevelRecord
	// FrozenAt is nil unless the node is frozen. It returns the time of the backup from which the state is, or zero.
	FrozenAt func() time.Time
	// HasOthers is true if the directory knows other members, from which a state that cannot be opened can be refilled.
	HasOthers bool
	// Check, if it is set, may refuse the data before Open has changed a file. It gets a preview that can only be read, has no
	// Clock, and is closed afterwards.
	Check func(preview *Data) error
	// MakeRoom, if it is set, is called after the checks and before the first change.
	MakeRoom func()

	// A replica sets the fields below. Without Integrity, damage is an error.
	Integrity *integrity.Monitor
	Syncs     *stats.Durations
	OnTrigger func(statemachine.TriggerRun) (pauseMin, pauseMax time.Duration)
}

// Data is the log, the state and the log time of one node. Open sets the exported fields.
type Data struct {
	config Config
	// Platform has the sizes that fit the disk.
	Platform  platform.Platform
	Stall     stall.Watchdog
	WAL       *wal.Log
	Snapshots *snapshots.Store
	Machine   *statemachine.Machine
	Clock     *clocksync.Clock
	aborted   atomic.Bool
	// lastWrite is the time of day in the state as it was opened or restored.
	lastWrite atomic.Pointer[time.Time]
}

// New returns data that is not open yet.
func New(config Config) *Data {
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	if config.Failed == nil {
		config.Failed = func(error) {}
	}
	if config.Check == nil {
		config.Check = func(*Data) error { return nil }
	}
	if config.MakeRoom == nil {
		config.MakeRoom = func() {}
	}
	return &Data{config: config}
}

// Use opens the data of a node that does not run, calls fn, and closes the data.
func Use(config Config, fn func(*Data) error) error {
	d := New(config)
	err := d.Open()
	if err == nil {
		err = fn(d)
	}
	return errors.Join(err, d.Close())
}

// errInspected ends the Open of Inspect.
var errInspected = errors.New("the data was inspected")

// Inspect is like Use, but changes no file. fn gets what Config.Check gets.
func Inspect(config Config, fn func(*Data) error) error {
	config.Check = func(preview *Data) error { return cmp.Or(fn(preview), preview.Unusable(), errInspected) }
	if err := Use(config, nil); !errors.Is(err, errInspected) {
		return err
	}
	return nil
}

// Open opens the log and the state. It changes no file until it has read both, and has checked them against each other.
// After an error, Close must be called.
func (d *Data) Open() (err error) {
	d.Platform = d.config.Platform.FitDisk(d.config.Dir)
	c, disk := d.config, d.Stall.Watch(d.Platform.FS)
	d.Snapshots, err = snapshots.Open(snapshots.Options{
		FS: disk, Dir: c.Dir, Group: c.Group, Log: c.Log, Failed: d.stateFailed, MemtableBytes: d.Platform.MemtableBytes,
		CacheBytes: d.Platform.Memory.BlockCache(), AlwaysCold: d.Platform.AlwaysCold, AcceptDamaged: c.HasOthers, AsideFolder: d.asideFolder,
		Check: d.openCheckedLog,
	})
	if err != nil {
		return err
	}
	term := func() uint64 { return d.WAL.Vote().Term }
	d.Clock = clocksync.New(d.newClock(), c.SaveTimeNote, term, c.Log)
	d.Machine = statemachine.New(statemachine.Config{
		Service: c.Service, Store: d.Snapshots.State(), Limits: statemachine.DefaultLimits, Log: c.Log, WallOffset: d.Clock.Target,
		Timeout: c.CallTimeout, OnMerge: d.merged, LevelRecord: c.LevelRecord, LevelMax: c.Platform.LevelMax, Triggers: true,
		OnTrigger: c.OnTrigger, Cluster: c.Cluster, Tolerate: d.tolerate, Overwritten: d.overwritten, AdmitsUnfit: c.Platform.AdmitsUnfit,
		Memory: d.Platform.Memory, Frozen: c.FrozenAt != nil,
	})
	if d.config.Integrity != nil {
		d.config.Integrity.Restore(d.Machine.Store(), d.Snapshots.Generation())
	}
	return d.Machine.RecordLevel(d.Machine.Meta())
}

// newClock returns the clock of log time. That of a frozen node stands at its backup, or at the last write of the log after that.
// Only log time expires rows, so nothing else needs to know.
func (d *Data) newClock() *logtime.Clock {
	c := d.config
	if c.FrozenAt == nil {
		return logtime.NewClock(d.Platform.SinceBoot, d.Platform.Now, c.TimeNote)
	}
	d.noteLastWrite(d.Snapshots.State().Meta().Clock)
	boot := d.Platform.SinceBoot()
	wall := func() time.Time {
		return slices.MaxFunc([]time.Time{c.FrozenAt(), *d.lastWrite.Load()}, time.Time.Compare)
	}
	return logtime.NewClock(func() time.Duration { return boot }, wall, c.TimeNote)
}

func (d *Data) noteLastWrite(clock logtime.State) {
	date := clock.Time.Date(clock.Offset)
	if clock.Time == 0 { // the state has had no write
		date = d.Platform.Now()
	}
	d.lastWrite.Store(&date)
}

// openCheckedLog opens the log, unless the checks refuse it together with the read-only state. It accepts damage that the
// newest snapshot covers.
func (d *Data) openCheckedLog(readOnly *snapshots.Store) (err error) {
	c, disk := d.config, d.Stall.Watch(d.Platform.FS)
	machine := statemachine.New(statemachine.Config{Service: c.Service, Store: readOnly.State(), Limits: statemachine.DefaultLimits, Log: c.Log})
	defer machine.Close() // it has written nothing
	var refusal error
	covered, coveredTerm := readOnly.Last()
	d.WAL, err = wal.Open(wal.Options{
		FS: disk, Dir: disk.PathJoin(c.Dir, LogDir), Group: c.Group, SegmentBytes: d.Platform.SegmentBytes, Log: c.Log,
		CacheBytes: d.Platform.Memory.LogCache(), Syncs: c.Syncs, OnDamage: d.noteLogDamage, Covered: covered, CoveredTerm: coveredTerm,
		Check: func(log *wal.Log) error {
			preview := &Data{config: c, Platform: d.Platform, WAL: log, Snapshots: readOnly, Machine: machine}
			refusal = preview.accept()
			return refusal
		},
	})
	return cmp.Or(refusal, err) // a refusal need not be about the log
}

// accept returns why the data in a preview is refused, or makes room for the first change.
func (d *Data) accept() error {
	if err := cmp.Or(d.Snapshots.CheckNote(d.WAL), d.config.Check(d)); err != nil {
		return err
	}
	if err := d.Unusable(); err != nil && !d.config.HasOthers { // a check has met a damaged block
		return err
	}
	d.config.MakeRoom()
	return nil
}

// merged is called with each entry that is about to change the state.
func (d *Data) merged(before, after storage.Meta) {
	if after.Clock.Time > before.Clock.Time {
		d.Clock.Merged(before.Clock.Time, after.Clock, after.Index)
	}
	if merged := d.config.Platform.Merged; merged != nil {
		merged(after.Revision, after.Clock.Time.Date(0)) // corrections of the time of day would move leases
	}
}

// LastIndex is the last log entry that this node has, in the log or in a snapshot.
func (d *Data) LastIndex() uint64 {
	return max(d.WAL.LastIndex(), d.Snapshots.Index())
}

// Missing is the path of a file or directory that no longer exists;
// "" if there is none, or if the disk does not tell.
func (d *Data) Missing() string {
	if path := d.WAL.Missing(); path != "" {
		return path
	}
	return d.Snapshots.Missing()
}

// LogEnd is the newest entry that this node has, in the log or in a snapshot.
func (d *Data) LogEnd() raftgroup.LogEnd {
	return raftgroup.EndOf(d.WAL, d.Snapshots, d.Machine.Meta())
}

// Scratch returns the location of temporary files.
func (d *Data) Scratch() storage.Scratch {
	return storage.Scratch{FS: d.Platform.FS, Dir: d.Platform.FS.PathJoin(d.config.Dir, scratchDir)}
}

// ContentHash returns a hash over every key and value of the state, and the index of the last entry that the state reflects.
func (d *Data) ContentHash(ctx context.Context) (hash, index uint64, err error) {
	view := d.Machine.View()
	defer view.Release()
	hash, err = view.ContentHashContext(ctx)
	return hash, view.Meta().Index, err
}

// Abort notes that the node has failed. Close then flushes nothing, and ignores an error of the log.
func (d *Data) Abort() { d.aborted.Store(true) }

// Aborted reports whether Abort was called.
func (d *Data) Aborted() bool { return d.aborted.Load() }

// Close closes the log and the state. A state that was flushed saves the next start the work of applying the log again.
func (d *Data) Close() error {
	var errs []error
	if d.Machine != nil {
		if !d.aborted.Load() && d.Machine.Store().Unusable() == nil {
			errs = append(errs, d.unlessRepairable(d.Machine.Flush()))
		}
		errs = append(errs, d.unlessRepairable(d.Machine.Close()))
		if store := d.Machine.Store(); store.Unusable() != nil {
			store.Release() // a restart in this process needs its lock
		}
	}
	if d.WAL != nil {
		err := d.WAL.Close()
		if !d.aborted.Load() {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
