package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// life is a run of a store on a disk that records its operations.
type life struct {
	disk *memdisk.Disk
	// states holds the committed states by index.
	states map[uint64]model
	// durable holds the minimum index of the state from an operation on.
	durable []durableIndex
}

type durableIndex struct {
	operations int
	index      uint64
}

// minIndex returns the minimum index of the state after the first n operations.
func (f *life) minIndex(n int) uint64 {
	index := uint64(0)
	for _, o := range f.durable {
		if o.operations <= n {
			index = o.index
		}
	}
	return index
}

// live applies entries in batches, and flushes and closes the store in between.
func live(t *testing.T, rng *rand.Rand, batches, memtableBytes int) *life {
	t.Helper()
	f := &life{disk: memdisk.New(), states: map[uint64]model{0: {}}}
	open := func() *storage.Store {
		s, err := storage.Open(withMemtables(f.disk, memtableBytes))
		must(t, err)
		return s
	}
	s, now, next := open(), model{}, uint64(1)
	for range batches {
		entries := randomEntries(rng, next, 1+rng.IntN(5), 2000)
		must(t, apply(s, entries))
		now = play(now, entries)
		next = s.Meta().Index + 1
		f.states[s.Meta().Index] = now
		switch rng.IntN(4) {
		case 0:
			must(t, s.Flush())
			f.durable = append(f.durable, durableIndex{f.disk.Len(), s.Meta().Index})
		case 1:
			mustClose(t, s)
			s = open()
			// Without a flush the state is older. The log would apply the missing entries again.
			now = f.states[s.Meta().Index]
			next = s.Meta().Index + 1
		}
	}
	mustClose(t, s)
	return f
}

// losses returns some power failures after an operation.
func losses(seed uint64, n, random int) []memdisk.Loss {
	rng := rand.New(rand.NewPCG(seed, uint64(n)))
	all := []memdisk.Loss{memdisk.Worst(), memdisk.None()}
	for range random {
		all = append(all, memdisk.Sectors(rng), memdisk.Files(rng))
	}
	return all
}

// TestOpen_AfterPowerFailureAtAnyOperation crashes after each operation in turn, with several kinds
// of power failure.
func TestOpen_AfterPowerFailureAtAnyOperation(t *testing.T) {
	testkit.Sequential(t)
	for seed := range seeds.From(t, 2) {
		// Even seeds flush with each commit, odd ones use the default memtable size.
		f, images := live(t, rand.New(rand.NewPCG(seed, 1)), 8, int(1-seed%2)), 0
		for n := 0; n <= f.disk.Len(); n += testkit.Size(19, 1) {
			for i, loss := range losses(seed, n, 1) {
				fs, err := f.disk.After(n, loss)
				must(t, err)
				where := fmt.Sprintf("seed %d, %d operations, loss %d", seed, n, i)
				mustRecover(t, fs, f.states, f.minIndex(n), where)
				images++
			}
		}
		t.Logf("seed %d: %d operations, %d images", seed, f.disk.Len(), images)
	}
}

// What Open has read from a manifest whose sync had failed survives a power failure. That is up to Pebble: it
// replays its empty log, flushes, and so writes a new manifest before it removes a table (open.go: replayWAL).
func TestOpen_AfterAFailedSyncOfTheManifest(t *testing.T) {
	disk := memdisk.New()
	s := mustOpen(t, disk)
	entries := []effects{{index: 1, writes: [][2]string{{"key", "value"}}}}
	must(t, apply(s, entries))
	must(t, s.Flush())
	mustClose(t, s)
	names, err := disk.List(dir)
	must(t, err)
	for _, name := range names {
		if strings.HasPrefix(name, "MANIFEST-") {
			leaveInCache(t, disk, disk.PathJoin(dir, name))
		}
	}
	s = mustOpen(t, disk)
	fs, err := disk.After(disk.Len(), memdisk.Worst())
	mustClose(t, s)
	must(t, err)
	mustRecover(t, fs, map[uint64]model{1: play(model{}, entries)}, 1, "after a failed sync")
}

// leaveInCache replaces a file with a copy whose sync has failed.
func leaveInCache(t *testing.T, disk *memdisk.Disk, path string) {
	t.Helper()
	old, err := disk.Open(path)
	must(t, err)
	data, err := io.ReadAll(old)
	must(t, errors.Join(err, old.Close()))
	file, err := disk.Create(path, vfs.WriteCategoryUnspecified)
	must(t, err)
	defer mustClose(t, file)
	_, err = file.Write(data)
	must(t, err)
	disk.FailSync(1)
	if err := file.Sync(); !errors.Is(err, memdisk.ErrSync) {
		t.Fatalf("Sync = %v", err)
	}
}

func mustRecover(t *testing.T, fs vfs.FS, states map[uint64]model, minIndex uint64, where string) {
	t.Helper()
	s, err := storage.Open(options(fs))
	if err != nil {
		t.Fatalf("%s: %v", where, err)
	}
	index := s.Meta().Index
	want, border := states[index]
	if !border || index < minIndex {
		t.Fatalf("%s: the state is at %d (committed: %v), but %d was flushed", where, index, border, minIndex)
	}
	mustEqual(t, s, want)
	more := []effects{{index: index + 1, writes: [][2]string{{"more", where}}}}
	must(t, apply(s, more))
	must(t, s.Flush())
	mustClose(t, s)
	s = mustOpen(t, fs)
	defer mustClose(t, s)
	mustEqual(t, s, play(want, more))
}

// TestRestore_PowerFailureAtAnyOperation crashes after each operation of a Restore in turn. The
// remains must open as an empty state or as the complete one, or fail to open.
func TestRestore_PowerFailureAtAnyOperation(t *testing.T) {
	testkit.Sequential(t)
	for seed := range seeds.From(t, 1) {
		rng := rand.New(rand.NewPCG(seed, 2))
		from := mustOpenMem(t)
		for i := range uint64(3) {
			mustPut(t, from, i+1, fmt.Sprint("key ", i), string(value(rng, 300<<10)))
		}
		data, want := mustSnapshot(t, from, 1), mustHash(t, from)
		disk := memdisk.New()
		s, _, err := storage.Restore(options(disk), 1, bytes.NewReader(data))
		must(t, err)
		received := disk.Len()
		mustClose(t, s)
		images := 0
		for n := 0; n <= disk.Len(); n += testkit.Size(5, 1) {
			for i, loss := range losses(seed, n, 1) {
				fs, err := disk.After(n, loss)
				must(t, err)
				images++
				s, err := storage.Open(options(fs))
				if err != nil {
					if n >= received {
						t.Fatalf("seed %d, %d operations, loss %d: %v", seed, n, i, err)
					}
					continue
				}
				whole := s.Meta() == from.Meta() && mustHash(t, s) == want
				empty := s.Meta() == storage.Meta{} && len(scanned(s.View().Scan(nil, nil))) == 0
				if !whole && (!empty || n >= received) {
					t.Fatalf("seed %d, %d operations, loss %d: the state is at %+v", seed, n, i, s.Meta())
				}
				mustClose(t, s)
			}
		}
		t.Logf("seed %d: %d operations, %d images", seed, disk.Len(), images)
	}
}
