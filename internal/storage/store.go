// Package storage keeps the state on disk, in Pebble, with the newest writes in a memtable above
// it.
//
// It keeps one rule: what it holds is always the effect of the log up to the index that is stored
// with it, no less and no more. The index is in the same atomic batch as the effects (Meta).
//
// Pebble runs without a log of its own. A crash loses the memtable, and maybe the newest batches,
// but always the last ones together with their index; the raft log replays them. Only Flush makes a
// state durable. Writing through a memtable of our own means that a key which is written again and
// again reaches Pebble once.
//
// A flipped bit on disk is reported as an error, or it is in bytes that nobody reads: Pebble has
// checksums over all its files but OPTIONS, which it only compares with the options of this
// program. A snapshot has checksums of its own, and its sender is not trusted.
// Damage that a call or a compaction meets fails the store with ErrDamaged (damage.go). VerifyTables finds it
// earlier, and VerifyMetadata checks the files that Pebble reads only when it opens.
//
// Commands, sessions and log entries are the business of internal/state/statemachine.
package storage

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage/memtable"
)

// Large values stay in the tables. Pebble's value separation would rewrite them less often, but verification and the accounting
// of free space do not cover its blob files, in this release or after a rollback.
//
// A start opens the state twice, first read-only. Pebble deletes the tables that its manifest does not list, which after damage
// may be all the data.

// Space is the first byte of every key. It separates kinds of data.
type Space byte

// The spaces, in the order of their keys.
const (
	Data         Space = 'd' // what commands write
	Expiry       Space = 'e' // key in Data -> log time at which it expires
	meta         Space = 'm' // Meta
	ExpiryQueue  Space = 'q' // log time of expiry, key in Data -> nothing
	Replies      Space = 'r' // call id -> fingerprint and reply
	RepliesByAge Space = 's' // log time, revision -> key of a reply, or name of a session
	Sessions     Space = 't' // session, number -> page of replies, or the position of the session
	UserReplies  Space = 'u' // user, call id -> fingerprint and reply; from level.UserReplies on
)

// spaces holds all spaces but meta.
var spaces = [...]Space{Data, Expiry, ExpiryQueue, Replies, RepliesByAge, Sessions, UserReplies}

// keyBytesMax is the maximum length of a key without its space.
const keyBytesMax = core.RawPrefixBytes + quorate.KeyBytesMax + expiryBytes

// The longest key and its space must fit a record of the memtable.
const _ = uint(memtable.KeyBytesMax - (keyBytesMax + 1))

// withinLimits reports whether the state can hold a value of a length under a key, which begins
// with its space.
func withinLimits(key []byte, valueBytes int) bool {
	head := 1
	if Space(key[0]) == ExpiryQueue {
		head += expiryBytes
	}
	fits := len(key) <= head+quorate.KeyBytesMax || core.CountedKeyBytes(key[head:]) <= quorate.KeyBytesMax
	return fits && valueBytes <= core.StoredBytesMax && slices.Contains(spaces[:], Space(key[0]))
}

// metaKey is the only key of its space.
var metaKey = []byte{byte(meta)}

// Meta describes a state, and says which part of the log it reflects.
type Meta struct {
	// Index and Term belong to the last log entry that was applied, even if it changed nothing.
	// Index never decreases.
	Index, Term uint64
	// Revision is the number of transactions in the state. It identifies the state permanently: it
	// never decreases, not with a new term, a restart or a snapshot.
	Revision uint64
	// Chain is the log hash: a hash over all merged entries, in order. Nodes with the same Revision
	// have the same log hash.
	Chain uint64
	// Clock is log time: the newest timestamp, and the offset that turns it into the time of day.
	Clock logtime.State
	// CachedReplies is the number of keys in Replies and UserReplies.
	CachedReplies uint64
	// ExpiryStats describes the keys that expire.
	ExpiryStats
	// Sessions is the number of keys in Sessions.
	Sessions uint64
	// raised is how far the level of the cluster is above level.First. It never decreases.
	raised uint8
}

// Level returns the level of the cluster.
func (m Meta) Level() int { return level.First + int(m.raised) }

// RaiseLevel raises the level of the cluster, unless it is that high already.
func (m *Meta) RaiseLevel(to int) { m.raised = uint8(max(to, m.Level()) - level.First) }

// Meta is a byte for the version, then eleven numbers of 8 bytes, little-endian, in the order of the struct.
// The version rises with the level, so an older release reads neither the state nor a snapshot of it.
const (
	firstMetaVersion = 4
	// MetaVersion is the version at level.Max.
	MetaVersion = firstMetaVersion + level.Max - level.First
)

const metaBytes = 1 + 11*8

func (m Meta) append(dst []byte) []byte {
	dst = append(dst, firstMetaVersion+m.raised)
	for _, n := range [...]uint64{
		m.Index, m.Term, m.Revision, m.Chain, uint64(m.Clock.Time), m.Clock.Term, uint64(m.Clock.Offset),
		m.CachedReplies, m.ExpiringKeys, uint64(m.NextExpiry), m.Sessions,
	} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return dst
}

func readMeta(data []byte) (Meta, error) {
	n := func(i int) uint64 { return binary.LittleEndian.Uint64(data[1+8*i:]) }
	if len(data) > 0 && int(data[0]) > MetaVersion {
		return Meta{}, level.NewerFormat("the state", int(data[0]), MetaVersion)
	}
	if len(data) != metaBytes || data[0] < firstMetaVersion {
		return Meta{}, errors.New("the description of the state has an unknown format")
	}
	return Meta{
		Index: n(0), Term: n(1), Revision: n(2), Chain: n(3),
		Clock:         logtime.State{Time: logtime.Time(n(4)), Term: n(5), Offset: logtime.Offset(n(6))},
		CachedReplies: n(7),
		ExpiryStats:   ExpiryStats{ExpiringKeys: n(8), NextExpiry: logtime.Time(n(9))},
		Sessions:      n(10),
		raised:        data[0] - firstMetaVersion,
	}, nil
}

// Options are the options of a store.
type Options struct {
	FS  vfs.FS
	Dir string
	Log *slog.Logger
	// Failed is called at most once, from any goroutine, when the disk fails. It must return at
	// once and must not use the store, which is unusable from then on. The error wraps ErrDamaged
	// if a file is missing or not what was written.
	Failed func(error)
	// MemtableBytes is the size at which the memtable is flushed; 0 means 32 MiB.
	MemtableBytes int
	// CacheBytes is the size of the block cache; 0 means 64 MiB.
	CacheBytes int64
	// AlwaysCold makes a ReadAhead treat each lookup as cold. It is for simulated disks, whose reads take no time.
	AlwaysCold bool
	// ReadOnly changes no file but Pebble's empty LOCK. Open then also checks the footer and the properties of each table, which
	// a writable store reads in the background. Nothing may be committed.
	ReadOnly bool
}

// Options of Pebble.
const (
	// pebbleMemtableBytes is small on purpose: a skiplist that does not fit the cache of the
	// processor costs more than the flushes that it saves. Few writes see it, because Pebble
	// flushes a batch of more than half this size directly, and nearly every full memtable of ours
	// is such a batch. Pebble takes the memory from the block cache.
	pebbleMemtableBytes = 4 << 20
	// pebbleMemtablesMax is the maximum number of memtables that wait to be flushed.
	pebbleMemtablesMax = 4
	// cacheBytes is the default of Options.CacheBytes.
	cacheBytes = 64 << 20
	// bloomBits is the number of filter bits for each key: 1 % of reads of absent keys go to the
	// disk.
	bloomBits = 10
	// PebbleFormat is the format of Pebble's files. Pebble raises a directory to it when it opens one, with no
	// way back, so it may change only with the cluster level.
	PebbleFormat = pebble.FormatValueSeparation
)

// Store is the state on disk. One goroutine writes; any number may read.
type Store struct {
	fs            vfs.FS
	tracked       *trackedFS // wraps fs for db
	dir           string
	db            database
	cache         blockCache // of db, which frees it
	reservation   cacheReservation
	fail          *failure
	seed          memtable.Seed
	memtableBytes int
	alwaysCold    bool
	note          []byte // see Note

	// writeMu is held while the mutable memtable is written to or rotated.
	writeMu chanmutex.Mutex
	// stateMu is held while current is replaced.
	stateMu sync.Mutex
	current atomic.Pointer[state]
	// holesMu is held while the holes of the current state are replaced. Commits never wait for it.
	holesMu sync.Mutex
	// l0Backlog is true while compactions do not keep up.
	l0Backlog atomic.Bool
	// writeCounts counts the writes since the store was opened, and reclaimed is those that the last
	// Reclaim has covered.
	writeCounts
	reclaimed writeCounts
	// reclaimSequence is the newest commit at the start of the last Reclaim or ReclaimAll.
	reclaimSequence atomic.Uint64
	// burst postpones compactions while much is deleted.
	burst deletionBurst
	// newlyDeletedBytes estimates the deleted data that flushes have left in Pebble since the last Reclaim or ReclaimAll.
	newlyDeletedBytes atomic.Int64
	// bufferedBytes estimates the batches that Pebble has not written to tables yet. Its metrics show only allocated memory.
	bufferedBytes atomic.Int64
	// tableBytes is the size of the tables at the last call of Headroom.
	tableBytes atomic.Int64
	// obsolete caches the result of measureTables.
	obsolete atomic.Pointer[obsoleteByTable]
	// reclaims is the number of calls of Reclaim that are running.
	reclaims atomic.Int32
	// spareWriteSet is the memory of a committed batch, for the next one.
	spareWriteSet atomic.Pointer[writeSet]

	// snapshots is the set of *pebbleSnapshot that are not closed.
	snapshots syncmap.Map
	// users counts the goroutines that use db. Close waits for them, because Pebble panics when it
	// is used after Close.
	users sync.WaitGroup
	// closeMu guards users: none is added once the store has failed or is being closed.
	closeMu sync.RWMutex
	closed  atomic.Bool
	// closing ends when Close is called.
	closing    context.Context
	beginClose context.CancelFunc
	// released is closed once Pebble is.
	released chan struct{}
	// distrust and suspicion are the arguments of Distrust and Suspect.
	distrust, suspicion atomic.Pointer[error]
}

// writeCounts counts writes, and the deletions among them.
type writeCounts struct{ writes, deletes atomic.Int64 }

// acquire lets the caller use db until it calls users.Done. It fails if the store has failed or was
// closed.
func (s *Store) acquire() error {
	s.closeMu.RLock()
	defer s.closeMu.RUnlock()
	if err := s.Err(); err != nil {
		return err
	}
	s.users.Add(1)
	return nil
}

// Open opens the state in a directory, or creates an empty one.
func Open(o Options) (*Store, error) {
	if o.ReadOnly {
		if exists, err := hasManifest(o); err != nil {
			return nil, openError(o.Dir, err)
		} else if !exists {
			return openEmpty(o)
		}
	}
	s := &Store{fs: o.FS, dir: o.Dir, fail: newFailure(o.Failed), seed: memtable.NewSeed(), writeMu: chanmutex.New(), memtableBytes: cmp.Or(o.MemtableBytes, memtableBytes)}
	s.tracked, s.alwaysCold = newTrackedFS(o.FS), o.AlwaysCold
	if !o.ReadOnly {
		s.note = readNote(o)
	}
	s.reclaimed.writes.Store(-1) // nothing is known of those before
	s.closing, s.beginClose = context.WithCancel(context.Background())
	s.released = make(chan struct{})
	err := s.openPebble(func() (database, error) {
		cache := pebble.NewCache(cmp.Or(o.CacheBytes, cacheBytes))
		defer cache.Unref()
		s.cache = cache
		options := pebbleOptions(o, s, cache)
		scheduler := newDelayedScheduler(s.postponesCompactions)
		options.Experimental.CompactionScheduler = scheduler
		db, err := pebble.Open(o.Dir, options)
		if err != nil {
			return nil, err
		}
		if !o.ReadOnly {
			scheduler.start()
		}
		return dbAdapter{db}, nil
	})
	if err != nil {
		return nil, openError(o.Dir, err)
	}
	m, err := loadMeta(s.db)
	if err == nil {
		err = s.checkSequence()
	}
	if err == nil && m == (Meta{}) {
		err = s.checkEmpty()
	}
	if err == nil && o.ReadOnly {
		_, err = s.db.SSTables(pebble.WithProperties())
	}
	if err != nil {
		return nil, errors.Join(openError(o.Dir, err), s.Close())
	}
	s.current.Store(&state{meta: m, memtables: []*flushable{newFlushable(s.seed)}, pebble: newPebbleSnapshot(s, 0)})
	return s, nil
}

// hasManifest reports whether Pebble would open a state in the directory, and not create one.
func hasManifest(o Options) (bool, error) {
	names, err := o.FS.List(o.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, markerPrefix+"manifest.") }), err
}

// openEmpty returns an empty store in memory that stands for the directory.
func openEmpty(o Options) (*Store, error) {
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "empty", Log: o.Log, CacheBytes: 64 << 10}) // the cache also sizes the memtable
	if err != nil {
		return nil, err
	}
	s.fs, s.dir = o.FS, o.Dir
	return s, nil
}

// openPebble opens the database with open. It does not wait for open if the store fails meanwhile,
// as it does when Pebble finds damage in the background. A database that is opened after that is
// closed, or it would keep its lock and its goroutines.
func (s *Store) openPebble(open func() (database, error)) error {
	returned := make(chan struct{})
	err := s.fail.runGuarded(func() (err error) {
		defer close(returned)
		s.db, err = open()
		return err
	})
	if err != nil {
		go s.closeAfterOpen(returned)
	}
	return err
}

// closeAfterOpen closes the database once open has returned.
func (s *Store) closeAfterOpen(returned chan struct{}) {
	<-returned
	if s.db != nil {
		_ = s.fail.runGuarded(s.db.Close)
	}
}

// reserveCache lets the block cache grow by at most some bytes until free is called. The caller has acquired
// the store. Concurrent callers share the first reservation, because their sum would empty the cache.
func (s *Store) reserveCache(growth int64) (free func()) {
	r := &s.reservation
	r.mu.Lock()
	defer r.mu.Unlock()
	s.cache.Ref()
	r.holders++
	if r.holders == 1 {
		r.release = s.cache.Reserve(int(max(0, s.cache.MaxSize()-s.cache.Size()-growth)))
	}
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.holders--
		if r.holders == 0 {
			r.release()
		}
		s.cache.Unref()
	})
}

// cacheReservation is the part of the block cache that scans of the whole state must not fill.
type cacheReservation struct {
	mu      sync.Mutex // guards the fields below
	holders int
	release func()
}

// checkEmpty returns an error if there are keys without Meta. An interrupted Restore leaves such a
// state.
func (s *Store) checkEmpty() error {
	for _, space := range spaces {
		var it mergingIter
		lower, upper := bounds(space, nil, nil)
		it.open(nil, s.db, 0, lower, upper)
		found := it.valid
		if err := it.close(); err != nil {
			return err
		}
		if found {
			return errors.New("the state has keys, but no index of the log that they reflect")
		}
	}
	return nil
}

func pebbleOptions(o Options, s *Store, cache *pebble.Cache) *pebble.Options {
	fail := s.fail
	options := &pebble.Options{
		FS:                          guardedFS{s.tracked, fail, s.urgent, s.flushUrgent},
		DisableWAL:                  true,
		ReadOnly:                    o.ReadOnly,
		MemTableSize:                uint64(min(pebbleMemtableBytes, cache.MaxSize()/4)),
		MemTableStopWritesThreshold: pebbleMemtablesMax,
		Cache:                       cache,
		MaxManifestFileSize:         manifestBytes,
		MaxOpenFiles:                share.StateFiles(),
		L0CompactionThreshold:       l0CompactionSublevels,
		L0StopWritesThreshold:       l0StopWritesSublevels,
		FormatMajorVersion:          PebbleFormat,
		Logger:                      logger{o.Log, fail},
		EventListener: &pebble.EventListener{
			BackgroundError: s.failInBackground,
			FlushEnd:        s.noteTablesWritten,
			// The reader that found the damage gets an error too, and fails the store if it needs the data.
			DataCorruption: func(info pebble.DataCorruptionInfo) { s.Distrust(corruptionError(info)) },
		},
	}
	options.Experimental.SpanPolicyFunc = s.regionOf
	for i := range options.Levels {
		options.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBits)
		// Pebble begins with tables of 2 MiB, which keys in ascending order keep through all levels. A read is several times
		// slower once the tables outnumber MaxOpenFiles.
		options.TargetFileSizes[i] = max(2<<20<<i, int64(min(s.memtableBytes, memtableBytes))/4)
	}
	return options
}

// Meta describes the current state.
func (s *Store) Meta() Meta { return s.current.Load().meta }

// Err returns the error that made the store unusable, nil while there is none.
func (s *Store) Err() error {
	if err := s.fail.get(); err != nil {
		return err
	}
	if s.closed.Load() {
		return errClosed
	}
	return nil
}

// SetMeta replaces Meta and changes nothing else.
func (s *Store) SetMeta(m Meta) error { return s.commit(nil, m) }

// commit adds writes to the memtable and makes them visible together with m.
func (s *Store) commit(all []write, m Meta) error {
	invariant.Must(m.Index >= s.Meta().Index && m.Revision >= s.Meta().Revision, "the index and the revision of a state never decrease")
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.users.Done()
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.makeRoomForWrite(); err != nil {
		return err
	}
	now := s.current.Load()
	sequence, deletes := now.sequence+1, int64(0)
	for group := range slices.Chunk(all, memtable.PrefetchMax) {
		deletes += now.mutable().put(sequence, group)
	}
	s.writes.Add(int64(len(all)))
	s.deletes.Add(deletes)
	s.burst.add(deletes, s.Bytes())
	shapes := now.shapesSequence
	if writesShapes(all) {
		shapes = sequence
	}
	end := writePosition{writes: now.end.writes + int64(len(all)), inTable: now.mutable().End()}
	s.updateState(func(now *state) { now.meta, now.sequence, now.shapesSequence, now.end = m, sequence, shapes, end })
	return nil
}

// Flush makes the current state durable.
func (s *Store) Flush() error {
	if err := s.acquire(); err != nil {
		return err
	}
	return s.fail.runGuarded(func() error {
		defer s.users.Done()
		if err := s.flushUpTo(s.current.Load().sequence); err != nil {
			return err
		}
		flushed, err := s.db.AsyncFlush()
		if err != nil {
			s.fail.set(fmt.Errorf("flush state: %w", err))
			return s.Err()
		}
		// Pebble retries a failed flush forever. It reports the error to s.fail, and then there is
		// nothing to wait for.
		select {
		case <-flushed:
			s.updateBacklog()
		case <-s.fail.failed:
		}
		return s.Err()
	})
}

// errClosed is returned after Close.
var errClosed = errors.New("the state is closed")

// Close closes the store. Views may still be open: what they return from then on is invalid, and
// their Err says so. Writes that were not flushed are in the raft log. The error is one of the disk
// while the store closes.
func (s *Store) Close() error {
	s.closeMu.Lock()
	wasClosed := s.closed.Swap(true)
	failed := s.fail.get()
	s.closeMu.Unlock()
	s.beginClose()
	closeAll := func() error {
		defer close(s.released)
		s.users.Wait()
		var errs []error
		for p := range s.snapshots.Range {
			errs = append(errs, p.(*pebbleSnapshot).close())
		}
		return errors.Join(append(errs, s.db.Close())...)
	}
	switch {
	case wasClosed:
		return nil
	case failed != nil:
		// Pebble may wait forever for a write that cannot succeed, so close it in the background.
		// That also ends its retries where possible.
		go func() { _ = s.fail.runGuarded(closeAll) }()
		return nil
	}
	return s.fail.runGuarded(closeAll)
}
