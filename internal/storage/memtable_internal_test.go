package storage

import (
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"
	"weak"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/memtable"
	"github.com/quorate/quorate/internal/test/testkit"
)

// TestBatch_Commit_Allocations commits to a memtable that is not full.
func TestBatch_Commit_Allocations(t *testing.T) {
	testkit.Sequential(t)
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "data", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const writes = 1000
	key, value, index := make([]byte, 8), make([]byte, 8), uint64(0)
	var data []byte // as in a log entry
	commit := func() {
		index++
		v := s.View()
		defer v.Release()
		b := v.Begin()
		for i := range writes {
			binary.BigEndian.PutUint64(key, uint64(i))
			b.Set(Data, key, value)
			b.Accept()
		}
		data = b.Append(data[:0])
		if err := b.Commit(Meta{Index: index}); err != nil {
			t.Fatal(err)
		}
	}
	commit()
	// The view, the batch and the state, and sometimes a chunk and the list of chunks.
	if got := testing.AllocsPerRun(50, commit); got > 8 {
		t.Errorf("a commit of %d writes allocates %v times", writes, got)
	}
	merge := func() {
		index++
		if err := s.Merge(data, Meta{Index: index}); err != nil {
			t.Fatal(err)
		}
	}
	if got := testing.AllocsPerRun(50, merge); got > 5 {
		t.Errorf("a merge of %d writes allocates %v times", writes, got)
	}
}

// put commits an index as the value of one key.
func put(t *testing.T, s *Store, index uint64) {
	t.Helper()
	v := s.View()
	defer v.Release()
	b := v.Begin()
	b.Set(Data, []byte("key"), []byte{byte(index)})
	b.Accept()
	if err := b.Commit(Meta{Index: index}); err != nil {
		t.Fatal(err)
	}
}

// TestMemtable_FreedAfterFlushAndRelease opens views of many memtables and releases them.
func TestMemtable_FreedAfterFlushAndRelease(t *testing.T) {
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "data", Log: slog.New(slog.DiscardHandler), MemtableBytes: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var views []*View
	var gone []weak.Pointer[memtable.Table]
	for index := range uint64(20) {
		put(t, s, index)
		views = append(views, s.View())
		gone = append(gone, weak.Make(s.current.Load().mutable().Table))
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	for index, v := range views {
		if got, _ := v.Get([]byte("key")); len(got) != 1 || int(got[0]) != index {
			t.Errorf("a view at %d has the value %v", index, got)
		}
		if gone[index].Value() == nil {
			t.Errorf("memtable %d was freed although a view uses it", index)
		}
	}
	for _, v := range views {
		v.Release()
	}
	views = nil
	// The last flush may still be running.
	there := func(l weak.Pointer[memtable.Table]) bool { return l.Value() != nil }
	for until := time.Now().Add(testkit.Timeout); slices.ContainsFunc(gone, there); runtime.GC() {
		if time.Now().After(until) {
			t.Fatal("a memtable that no view uses is still in memory")
		}
	}
	if now := s.current.Load(); len(now.memtables) != 1 || now.pebble.refs.Load() != 1 {
		t.Errorf("there are %d memtables and %d references to the Pebble snapshot, want 1 and 1", len(now.memtables), now.pebble.refs.Load())
	}
	if got := s.db.Metrics().Snapshots.Count; got != 1 {
		t.Errorf("there are %d Pebble snapshots, want 1", got)
	}
}

// TestFlush_StoresTheIndexOfTheMemtable flushes a memtable that was rotated before the newest
// commit.
func TestFlush_StoresTheIndexOfTheMemtable(t *testing.T) {
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "data", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	put(t, s, 1)
	frozen := s.current.Load().mutable()
	frozen.meta, frozen.sequence = s.Meta(), 1
	s.updateState(func(now *state) { now.memtables = []*flushable{newFlushable(s.seed), frozen} })
	put(t, s, 2)
	if err := s.flushMemtable(frozen); err != nil {
		t.Fatal(err)
	}
	m, err := loadMeta(s.db)
	value, _ := get(s.db, s.fail, []byte("dkey"))
	if err != nil || m.Index != 1 || len(value) != 1 || value[0] != 1 {
		t.Errorf("Pebble is at %d with the value %v (%v), want 1", m.Index, value, err)
	}
	if v, ok := s.View().Get([]byte("key")); !ok || v[0] != 2 || s.Meta().Index != 2 {
		t.Errorf("the store is at %d with the value %v, want 2", s.Meta().Index, v)
	}
}

// A snapshot fills only a part of the block cache.
func TestSnapshot_BlockCache(t *testing.T) {
	testkit.Long(t)
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "data", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	random := rand.NewChaCha8([32]byte{})
	for index := range uint64(32) {
		b := s.View().Begin()
		value := make([]byte, 1<<20-1<<10)
		_, _ = random.Read(value) // it never fails
		b.Set(Data, binary.BigEndian.AppendUint64(nil, index), value)
		b.Accept()
		if err := b.Commit(Meta{Index: index + 1}); err != nil {
			t.Fatal(err)
		}
	}
	view, err := s.FlushedView()
	if err != nil {
		t.Fatal(err)
	}
	before := s.cache.Size()
	snapshot, err := view.Snapshot(1)
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	if _, err := io.Copy(io.Discard, snapshot); err != nil {
		t.Error(err)
	}
	if more := s.cache.Size() - before; more > snapshotCacheBytes+2<<20 {
		t.Errorf("the block cache has grown by %d bytes", more)
	}
}

func TestReserveCache_Twice_KeepsTheCache(t *testing.T) {
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "state", Log: slog.New(slog.DiscardHandler), CacheBytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := errors.Join(s.SetMeta(Meta{Index: 1}), s.Flush()); err != nil {
		t.Fatal(err)
	}
	if _, err := loadMeta(s.db); err != nil {
		t.Fatal(err)
	}
	before := s.cache.Size()
	defer s.reserveCache(snapshotCacheBytes)()
	defer s.reserveCache(snapshotCacheBytes)()
	if after := s.cache.Size(); before == 0 || after < before {
		t.Errorf("the cache had %d bytes, and has %d", before, after)
	}
}
