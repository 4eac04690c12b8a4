package storage_test

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestOpen_AfterFlushAndClose(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	if s.Meta() != (storage.Meta{}) {
		t.Fatalf("an empty state has %+v", s.Meta())
	}
	b := begin(s)
	b.Set(storage.Data, []byte("key"), []byte("value"))
	b.Accept()
	meta := storage.Meta{
		Index: 5, Term: 2, Revision: 4, Chain: 0xdead, Clock: logtime.State{Time: 3, Term: 2, Offset: -3},
		CachedReplies: 7, ExpiryStats: storage.ExpiryStats{ExpiringKeys: 8, NextExpiry: 9}, Sessions: 10,
	}
	must(t, b.Commit(meta))
	must(t, s.Flush())
	mustClose(t, s)
	mustClose(t, s) // a second call does nothing

	s = mustOpen(t, fs)
	defer mustClose(t, s)
	if s.Meta() != meta {
		t.Errorf("Meta() = %+v, want %+v", s.Meta(), meta)
	}
	if v, ok := begin(s).Get(storage.Data, []byte("key")); !ok || string(v) != "value" {
		t.Errorf("Get = %q, %v", v, ok)
	}
}

func TestView_DoesNotSeeLaterCommits(t *testing.T) {
	s := mustOpenMem(t)
	mustPut(t, s, 1, "a", "1", "b", "1")
	v := s.View()
	defer v.Release()
	before, err := v.ContentHash()
	must(t, err)
	mustPut(t, s, 2, "a", "2", "c", "2")
	must(t, s.Flush())
	if got := scanned(v.Scan(nil, nil)); len(got) != 4 || got[1] != "1" {
		t.Errorf("the view shows %q", got)
	}
	if got, _ := v.Get([]byte("a")); string(got) != "1" {
		t.Errorf("the view has %q", got)
	}
	if after, err := v.ContentHash(); err != nil || after != before || v.Meta().Index != 1 {
		t.Errorf("hash %x, before %x, at %d, %v", after, before, v.Meta().Index, err)
	}
	if mustHash(t, s) == before {
		t.Error("two different states have the same hash")
	}
}

// TestView_Meta reads views while entries are committed. The content of each view must match its
// index.
func TestView_Meta(t *testing.T) {
	s := mustOpenMem(t)
	var readers sync.WaitGroup
	stop := make(chan struct{})
	for range 2 {
		readers.Go(func() {
			for {
				v := s.View()
				got, _ := v.Get([]byte("index"))
				if n := v.Meta().Index; n > 0 && string(got) != string(rune(n)) {
					t.Errorf("a view at %d has the value %q", n, got)
				}
				v.Release()
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}
	for i := uint64(1); i <= 2000; i++ {
		mustPut(t, s, i, "index", string(rune(i)))
	}
	close(stop)
	readers.Wait()
}

// TestOpen_AfterCrash crashes the machine after random commits and flushes, with any part of the
// unsynced data left on disk.
func TestOpen_AfterCrash(t *testing.T) {
	rng := seeds.Random(t)
	for _, unsynced := range testkit.Size([]int{50}, []int{0, 20, 50, 80, 100}) {
		for _, memtableBytes := range []int{1, 300 << 10, 0} {
			crashOnce(t, rng, unsynced, memtableBytes)
		}
	}
}

func crashOnce(t *testing.T, rng *rand.Rand, unsynced, memtableBytes int) {
	fs := vfs.NewCrashableMem()
	s, err := storage.Open(withMemtables(fs, memtableBytes))
	must(t, err)
	defer mustClose(t, s)
	// Values of 100 KiB fill memtables, so that they are also flushed without Flush.
	entries := randomEntries(rng, 1, 100, 100<<10)
	states := map[uint64]model{0: {}} // committed states by index
	flushed, now := uint64(0), model{}
	for rest := entries; len(rest) > 0; {
		n := 1 + rng.IntN(min(len(rest), 10))
		must(t, apply(s, rest[:n]))
		now = play(now, rest[:n])
		states[s.Meta().Index] = now
		rest = rest[n:]
		if rng.IntN(5) == 0 {
			must(t, s.Flush())
			flushed = s.Meta().Index
		}
		if rng.IntN(5) == 0 {
			mustBePrefix(t, fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsynced, RNG: rng}), states, flushed)
		}
	}
}

func mustBePrefix(t *testing.T, fs vfs.FS, states map[uint64]model, flushed uint64) {
	t.Helper()
	s := mustOpen(t, fs)
	defer mustClose(t, s)
	index := s.Meta().Index
	want, border := states[index]
	if !border || index < flushed {
		t.Fatalf("after a crash the state is at %d (committed: %v), but %d was flushed", index, border, flushed)
	}
	mustEqual(t, s, want)
}

// Pebble flushes a batch of more than half its memtable immediately, and nothing that follows it.
// What a power failure then leaves must have the index of that batch.
func TestFlush_IsAtomicWithTheIndex(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s, err := storage.Open(withMemtables(fs, 1))
	must(t, err)
	defer mustClose(t, s)
	mustPut(t, s, 1, "index", "1")
	must(t, s.Flush())
	large := strings.Repeat("x", 1<<20)
	mustPut(t, s, 2, "index", "2", "a", large, "b", large, "c", large)
	mustPut(t, s, 3) // hands the previous commit to Pebble, if that has not happened yet
	testkit.WaitFor(t, "Pebble to flush the large batch", func() error {
		left := mustOpen(t, fs.CrashClone(vfs.CrashCloneCfg{}))
		defer mustClose(t, left)
		got, _ := begin(left).Get(storage.Data, []byte("index"))
		if index := left.Meta().Index; string(got) != strconv.FormatUint(min(index, 2), 10) {
			t.Fatalf("a state at %d holds the effect of %s", index, got)
		}
		if string(got) != "2" {
			return errors.New("the disk has the first commit only")
		}
		return nil
	})
}

func TestOpen_KeysWithoutMeta(t *testing.T) {
	for _, key := range []string{"dkey", "rid", "sage"} {
		fs := vfs.NewMem()
		db, err := pebble.Open(dir, &pebble.Options{FS: fs, FormatMajorVersion: pebble.FormatNewest, Logger: quiet{}})
		must(t, err)
		must(t, db.Set([]byte(key), []byte("value"), nil))
		must(t, db.Flush())
		must(t, db.Close())
		if _, err := storage.Open(options(fs)); err == nil || !strings.Contains(err.Error(), "reflect") {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestOpen_MetaOfAnotherVersion(t *testing.T) {
	newer := string(rune(storage.MetaVersion + 1))
	for meta, want := range map[string]error{"": storage.ErrDamaged, "\x04short": storage.ErrDamaged, newer: level.ErrNewer, newer + strings.Repeat("0", 88): level.ErrNewer} {
		fs := vfs.NewMem()
		db, err := pebble.Open(dir, &pebble.Options{FS: fs, FormatMajorVersion: pebble.FormatNewest, Logger: quiet{}})
		must(t, err)
		must(t, db.Set([]byte("m"), []byte(meta), nil))
		must(t, db.Close())
		if _, err := storage.Open(options(fs)); !errors.Is(err, want) || want == level.ErrNewer && errors.Is(err, storage.ErrDamaged) {
			t.Errorf("%q: %v", meta, err)
		}
	}
}

// The format stays that of release v0.2.0, whatever Pebble offers.
func TestOpen_FormatOfPebble(t *testing.T) {
	fs := vfs.NewMem()
	s, err := storage.Open(options(fs))
	must(t, err)
	must(t, s.Close())
	must(t, fs.Rename(dir+"/marker.format-version.000011.024", dir+"/marker.format-version.000011.999"))
	if _, err := storage.Open(options(fs)); !errors.Is(err, level.ErrNewer) || errors.Is(err, storage.ErrDamaged) {
		t.Errorf("a newer format: %v", err)
	}
}

type quiet struct{}

func (quiet) Infof(string, ...any)           {}
func (quiet) Errorf(string, ...any)          {}
func (quiet) Fatalf(format string, _ ...any) { panic(format) }

func TestBatch_Commit_LowerIndexPanics(t *testing.T) {
	s := mustOpenMem(t)
	mustPut(t, s, 5, "a", "1")
	defer func() {
		if recover() == nil {
			t.Error("a commit with a lower index did not panic")
		}
	}()
	_ = s.SetMeta(storage.Meta{Index: 4, Revision: 1})
}

// TestStore_Close_UnderReaders closes a store with open views, scans and a snapshot that are never
// finished. They do not block Close, and read nothing afterwards.
func TestStore_Close_UnderReaders(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	var pairs []string
	for i := range 100 {
		pairs = append(pairs, fmt.Sprintf("%02d", i), string(value(seeded(1), 20_000)))
	}
	mustPut(t, s, 1, pairs...)
	older := s.View() // it reads an older Pebble snapshot
	must(t, s.Flush())
	mustPut(t, s, 2, "new", "1")
	view, batch := s.View(), begin(s)
	next, stop := iter.Pull2(view.Scan(nil, nil))
	defer stop()
	scan := batch.Scan(storage.Data, nil, nil)
	_, _, ok := next()
	if _, _, more := scan.Next(); !ok || !more {
		t.Fatal("a scan of an open store shows nothing")
	}
	snapshot, err := s.View().Snapshot(1)
	must(t, err)
	defer mustClose(t, snapshot)
	_, err = io.CopyN(io.Discard, snapshot, prefixBytes+1)
	must(t, err)

	mustReturn(t, "Close", func() { mustClose(t, s) })

	for name, v := range map[string]*storage.View{"new": view, "older": older, "opened after Close": s.View()} {
		for _, key := range []string{"new", "07"} {
			if _, found := v.Get([]byte(key)); found || v.Err() == nil {
				t.Errorf("a view (%s) of a closed store has the key %s; Err() = %v", name, key, v.Err())
			}
		}
		if scanned(v.Scan(nil, nil)) != nil {
			t.Errorf("a view (%s) of a closed store can be scanned", name)
		}
		if _, err := v.ContentHash(); err == nil {
			t.Errorf("a view (%s) of a closed store has a hash", name)
		}
		v.Release()
	}
	_, _, ok = next()
	if _, _, more := scan.Next(); ok || more || batch.Err() == nil {
		t.Errorf("a scan continues in a closed store: %v, of a batch: %v; Err() = %v", ok, more, batch.Err())
	}
	if _, err := io.Copy(io.Discard, snapshot); err == nil {
		t.Error("reading a snapshot of a closed store succeeded")
	}
	if _, err := s.View().Snapshot(1); err == nil {
		t.Error("a closed store returned a snapshot")
	}
	if s.Flush() == nil || s.SetMeta(storage.Meta{Index: 3, Revision: 3}) == nil || begin(s).Commit(storage.Meta{Index: 3, Revision: 3}) == nil {
		t.Error("a closed store accepted a write")
	}
}

// TestStore_Close_WhileViewsAreReleased releases the last views of many Pebble snapshots while the
// store closes. Pebble returns an error if one is left.
func TestStore_Close_WhileViewsAreReleased(t *testing.T) {
	testkit.Concurrent(t)
	for range 50 {
		s := mustOpen(t, vfs.NewMem())
		var views []*storage.View
		for index := range uint64(10) {
			mustPut(t, s, index+1, "key", "value")
			views = append(views, s.View())
			must(t, s.Flush())
		}
		var released sync.WaitGroup
		for _, v := range views {
			released.Go(v.Release)
		}
		mustClose(t, s)
		released.Wait()
	}
}

// TestView_Release_UnderAScan releases a view while another goroutine scans it.
func TestView_Release_UnderAScan(t *testing.T) {
	s := mustOpenMem(t)
	for index := range uint64(100) {
		mustPut(t, s, index+1, "a", "1", "b", "1")
		v := s.View()
		must(t, s.Flush()) // the view reads an older Pebble snapshot
		var scans sync.WaitGroup
		scans.Go(func() {
			for range 10 {
				scanned(v.Scan(nil, nil))
			}
		})
		v.Release()
		scans.Wait()
	}
	must(t, s.Err())
}

// TestView_Release_Twice releases a view twice and then uses it.
func TestView_Release_Twice(t *testing.T) {
	s := mustOpenMem(t)
	mustPut(t, s, 1, "a", "1")
	v := s.View()
	must(t, s.Flush()) // the view reads an older Pebble snapshot
	v.Release()
	v.Release()
	testkit.WaitFor(t, "the flush gives up the older snapshot too", func() error {
		if _, err := v.ContentHash(); err == nil {
			return errors.New("a released view returned a hash")
		}
		return nil
	})
	if scanned(v.Scan(nil, nil)) != nil || s.Err() != nil {
		t.Errorf("a released view can be read, or the store has failed: %v", s.Err())
	}
}

// Two readers may share a value, so an append to it must copy it.
func TestView_Get_ValuesHaveNoSpareCapacity(t *testing.T) {
	s := mustOpenMem(t)
	mustClipped := func(where string, value []byte) {
		t.Helper()
		if len(value) == 0 || cap(value) != len(value) {
			t.Errorf("%s: a value of %d bytes has a capacity of %d", where, len(value), cap(value))
		}
	}
	look := func(where string, b *storage.Batch) {
		for _, key := range []string{"short", "long"} {
			value, _ := b.Get(storage.Data, []byte(key))
			mustClipped(where, value)
		}
		for key, value := range b.Scan(storage.Data, nil, nil).All() {
			mustClipped(where+", in a scan", key)
			mustClipped(where+", in a scan", value)
		}
	}
	long := string(value(seeds.Random(t), 5001))
	b := begin(s)
	b.Set(storage.Data, []byte("short"), append(make([]byte, 0, 20), "value"...))
	b.Set(storage.Data, []byte("long"), append(make([]byte, 0, 9000), long...))
	look("in the batch", b)
	mustPut(t, s, 1, "short", "value", "long", long)
	look("in memory", begin(s))
	must(t, s.Flush())
	look("on disk", begin(s))
}
