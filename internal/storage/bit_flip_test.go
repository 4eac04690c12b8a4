package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// files returns the files of a directory.
func files(t testing.TB, fs vfs.FS) map[string][]byte {
	t.Helper()
	names, err := fs.List(dir)
	must(t, err)
	all := make(map[string][]byte)
	for _, name := range names {
		f, err := fs.Open(fs.PathJoin(dir, name))
		must(t, err)
		all[name], err = io.ReadAll(f)
		must(t, errors.Join(err, f.Close()))
	}
	return all
}

// diskOf returns a new disk with the files.
func diskOf(t testing.TB, files map[string][]byte) vfs.FS {
	t.Helper()
	fs := vfs.NewMem()
	must(t, fs.MkdirAll(dir, 0o755))
	for name, data := range files {
		f, err := fs.Create(fs.PathJoin(dir, name), vfs.WriteCategoryUnspecified)
		must(t, err)
		_, err = f.Write(bytes.Clone(data))
		must(t, errors.Join(err, f.Close()))
	}
	return fs
}

// outcome is the effect of a flipped bit.
type outcome string

const (
	harmless outcome = "harmless" // the state is unchanged
	detected outcome = "detected" // an error
	older    outcome = "older"    // an earlier state with its own index
	wrong    outcome = "wrong"
)

// witness records the states that a store had.
type witness struct {
	metas  map[uint64]storage.Meta
	hashes map[uint64]uint64
	last   uint64
}

func (w *witness) see(t testing.TB, s *storage.Store) {
	t.Helper()
	w.last = s.Meta().Index
	w.metas[w.last], w.hashes[w.last] = s.Meta(), mustHash(t, s)
}

// judge opens a state and compares it with the recorded ones.
func (w *witness) judge(fs vfs.FS) (outcome, error) {
	s, err := storage.Open(options(fs))
	if err != nil && strings.Contains(err.Error(), "<corruption detail carrier>") { // operators read this error in the status
		return wrong, err
	}
	if err != nil {
		return detected, err
	}
	v := s.View()
	hash, err := v.ContentHash()
	err = errors.Join(err, s.Err(), s.Close())
	m := s.Meta()
	switch {
	case err != nil:
		return detected, err
	case m != w.metas[m.Index] || hash != w.hashes[m.Index]:
		return wrong, fmt.Errorf("%+v with hash %x", m, hash)
	case m.Index != w.last:
		return older, fmt.Errorf("the state is at %d", m.Index)
	}
	return harmless, nil
}

// Pebble stops reading its manifest at the first invalid record. What it opens then must accept the missing entries again.
func TestOpen_AfterDamageToTheManifest_CatchesUpOrRefuses(t *testing.T) {
	mem := vfs.NewMem()
	entries := randomEntries(seeded(1), 1, 40, 60)
	var want uint64
	// The second run begins a new manifest, whose first record lists the table of the first run.
	for part := range slices.Chunk(entries, len(entries)/2) {
		s := mustOpen(t, mem)
		must(t, apply(s, part))
		must(t, s.Flush())
		want = mustHash(t, s)
		mustClose(t, s)
	}
	all, manifest := files(t, mem), ""
	for name := range all {
		if strings.HasPrefix(name, "MANIFEST-") {
			manifest = max(manifest, name)
		}
	}
	intact := all[manifest]
	for at := 0; at < len(intact); at += testkit.Size(5, 1, 1) {
		flipped := bytes.Clone(intact)
		flipped[at] ^= 1
		for damage, content := range map[string][]byte{"a flipped bit": flipped, "the end of the file": intact[:at]} {
			all[manifest] = content
			s, err := storage.Open(options(diskOf(t, all)))
			if errors.Is(err, storage.ErrDamaged) {
				continue
			}
			must(t, err)
			must(t, apply(s, slices.DeleteFunc(slices.Clone(entries), func(e effects) bool { return e.index <= s.Meta().Index })))
			must(t, s.Flush())
			must(t, s.ReclaimAll(t.Context()))
			if mustHash(t, s) != want {
				t.Errorf("with %s at byte %d, the state has wrong contents", damage, at)
			}
			mustClose(t, s)
		}
	}
}

// TestOpen_AfterAnyFlippedBit flips bits of every file of a small state. An older state is
// acceptable because its index is right: a node refuses it if the log does not have the entries
// after it.
func TestOpen_AfterAnyFlippedBit(t *testing.T) {
	testkit.Long(t)
	goroutines := runtime.NumGoroutine()
	t.Cleanup(func() {
		for until := time.Now().Add(testkit.Timeout); runtime.NumGoroutine() > goroutines+10; runtime.Gosched() {
			if time.Now().After(until) {
				t.Fatalf("%d goroutines are left, %d at the start", runtime.NumGoroutine(), goroutines)
			}
		}
	})
	mem := vfs.NewCrashableMem()
	w := &witness{metas: map[uint64]storage.Meta{0: {}}, hashes: make(map[uint64]uint64)}
	rng := rand.New(rand.NewPCG(1, 1))
	var all map[string][]byte
	for range 2 {
		s := mustOpen(t, mem)
		w.see(t, s) // the empty state, since the last writes may be lost as a whole
		for range 3 {
			must(t, apply(s, randomEntries(rng, s.Meta().Index+1, 4, 60)))
			must(t, s.Flush())
			w.see(t, s)
		}
		// As after a kill. Merges still run, so the files of the running store cannot be read one by one.
		all = files(t, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rng}))
		mustClose(t, s)
	}
	for name, data := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			counts := make(map[outcome]int)
			pick := rand.New(rand.NewPCG(seeds.First(t), uint64(len(data))))
			for bit := range 8 * len(data) {
				if pick.IntN(testkit.Size(100, 100, 1)) > 0 {
					continue
				}
				changed := bytes.Clone(data)
				changed[bit/8] ^= 1 << (bit % 8)
				mine := map[string][]byte{}
				for other := range all {
					mine[other] = all[other]
				}
				mine[name] = changed
				got, err := w.judge(diskOf(t, mine))
				if got == wrong || got == older {
					t.Logf("byte %d bit %d: %s: %v", bit/8, bit%8, got, err)
				}
				if got == wrong {
					t.Fail()
				}
				counts[got]++
			}
			t.Logf("%d bytes: %v", len(data), counts)
		})
	}
}
