package storage_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
)

const dir = "data/state-1"

func options(fs vfs.FS) storage.Options {
	return storage.Options{FS: fs, Dir: dir, Log: slog.New(slog.DiscardHandler)}
}

func mustOpen(t testing.TB, fs vfs.FS) *storage.Store {
	t.Helper()
	s, err := storage.Open(options(fs))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// mustOpenMem opens a store in memory and closes it at the end of the test.
func mustOpenMem(t testing.TB) *storage.Store {
	t.Helper()
	s := mustOpen(t, vfs.NewMem())
	t.Cleanup(func() { mustClose(t, s) })
	return s
}

func mustClose(t testing.TB, c io.Closer) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Errorf("Close: %v", err)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// begin opens a batch on the current state.
func begin(s *storage.Store) *storage.Batch { return s.View().Begin() }

// commit writes to the current state and commits it with m. It derives Revision, Chain and the
// counters of m.
func commit(s *storage.Store, m storage.Meta, write func(*storage.Batch)) error {
	view := s.View()
	defer view.Release()
	b := view.Begin()
	write(b)
	b.Accept()
	m.Revision, m.Chain, m.ExpiryStats = view.Meta().Revision+1, view.Meta().Chain*31+m.Index, b.ExpiryStats()
	return b.Commit(m)
}

// mustPut commits keys and values of the Data space, given in turns.
func mustPut(t testing.TB, s *storage.Store, index uint64, pairs ...string) {
	t.Helper()
	must(t, commit(s, storage.Meta{Index: index, Term: 1, Clock: logtime.State{Time: logtime.Time(index)}}, func(b *storage.Batch) {
		for i := 0; i < len(pairs); i += 2 {
			b.Set(storage.Data, []byte(pairs[i]), []byte(pairs[i+1]))
		}
	}))
}

func mustHash(t testing.TB, s *storage.Store) uint64 {
	t.Helper()
	v := s.View()
	defer v.Release()
	hash, err := v.ContentHash()
	must(t, err)
	return hash
}

func seeded(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }

// model is a state as a map from the space and key to the value.
type model map[string]string

func (m model) key(space storage.Space, key []byte) string { return string(byte(space)) + string(key) }

// scan returns the keys and values of a range of a space, in order and in turns.
func (m model) scan(space storage.Space, start, end []byte) []string {
	var found []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		if key[0] != byte(space) || key[1:] < string(start) || end != nil && key[1:] >= string(end) {
			continue
		}
		found = append(found, key[1:], m[key])
	}
	return found
}

// scanned returns the keys and values of a scan in turns.
func scanned(scan func(func([]byte, []byte) bool)) []string {
	var found []string
	for key, value := range scan {
		found = append(found, string(key), string(value))
	}
	return found
}

// reversed reverses the order of the keys in a list of keys and values in turns.
func reversed(pairs []string) []string {
	turned := slices.Clone(pairs)
	slices.Reverse(turned)
	for i := 0; i < len(turned); i += 2 {
		turned[i], turned[i+1] = turned[i+1], turned[i]
	}
	return turned
}

// mustShow scans a range of a state in both directions and compares it with a model.
func mustShow(t rapid.TB, who string, state core.ReadState, m model, start, end []byte) {
	t.Helper()
	want := m.scan(storage.Data, start, end)
	if got := scanned(state.Scan(start, end)); !slices.Equal(got, want) {
		t.Fatalf("%s shows %.20q from %q to %q, want %.20q", who, got, start, end, want)
	}
	if got, want := scanned(state.ScanBackward(start, end)), reversed(want); !slices.Equal(got, want) {
		t.Fatalf("%s shows %.20q from %q back to %q, want %.20q", who, got, end, start, want)
	}
	if view, ok := state.(*storage.View); ok {
		mustShowKeys(t, view.Keys(start, end), want)
		for key, value := range view.Keys(start, end) {
			if value != nil {
				t.Fatalf("%s has read the value of %q in a scan of keys", who, key)
			}
		}
	}
}

// mustShowKeys compares the keys of a scan with those of a result of scanned.
func mustShowKeys(t rapid.TB, scan iter.Seq2[[]byte, []byte], want []string) {
	t.Helper()
	got := scanned(scan)
	equal := len(got) == len(want)
	for i := 0; equal && i < len(got); i += 2 {
		equal = got[i] == want[i]
	}
	if !equal {
		t.Fatalf("a scan of keys shows %.20q, want the keys of %.20q", got, want)
	}
}

// mustEqual compares the whole Data space of a store with a model.
func mustEqual(t testing.TB, s *storage.Store, m model) {
	t.Helper()
	v := s.View()
	defer v.Release()
	mustShow(t, "the state", v, m, nil, nil)
	must(t, v.Err())
}

// bounds draws a range; one in four has no upper bound.
func bounds(rng *rand.Rand) (start, end []byte) {
	start = shortKey(rng)
	if rng.IntN(4) > 0 {
		end = shortKey(rng)
	}
	return start, end
}

// shortKey returns one of a few keys, so that keys repeat often.
func shortKey(rng *rand.Rand) []byte { return fmt.Appendf(nil, "%02d", rng.IntN(30)) }

var space = []storage.Space{storage.Data, storage.Data, storage.Replies, storage.RepliesByAge}

// effects holds the writes of one log entry. A write without a value is a delete.
type effects struct {
	index  uint64
	writes [][2]string
}

// randomEntries returns count entries from first on, with gaps between their indexes.
func randomEntries(rng *rand.Rand, first uint64, count, size int) []effects {
	entries := make([]effects, count)
	index := first
	for i := range entries {
		entries[i].index = index
		index += 1 + rng.Uint64N(2)
		for range rng.IntN(5) {
			write := [2]string{string(shortKey(rng))}
			if rng.IntN(3) > 0 {
				write[1] = string(value(rng, 1+rng.IntN(size)))
			}
			entries[i].writes = append(entries[i].writes, write)
		}
	}
	return entries
}

func value(rng *rand.Rand, size int) []byte {
	v := make([]byte, 0, size+8)
	for len(v) < size {
		v = binary.LittleEndian.AppendUint64(v, rng.Uint64())
	}
	return v[:size]
}

// apply applies entries to a store in one batch.
func apply(s *storage.Store, entries []effects) error {
	last := entries[len(entries)-1].index
	return commit(s, storage.Meta{Index: last, Term: 1 + last/100, Clock: logtime.State{Time: logtime.Time(last) * 1000}}, func(b *storage.Batch) {
		for _, e := range entries {
			for _, w := range e.writes {
				if w[1] == "" {
					b.Delete(storage.Data, []byte(w[0]))
				} else {
					b.Set(storage.Data, []byte(w[0]), []byte(w[1]))
				}
				b.Accept()
			}
		}
	})
}

// play returns the model after some entries.
func play(m model, entries []effects) model {
	m = maps.Clone(m)
	for _, e := range entries {
		for _, w := range e.writes {
			key := m.key(storage.Data, []byte(w[0]))
			if m[key] = w[1]; w[1] == "" {
				delete(m, key)
			}
		}
	}
	return m
}

// mustSnapshot returns a snapshot of a store as bytes.
func mustSnapshot(t testing.TB, s *storage.Store, group uint64) []byte {
	t.Helper()
	snapshot, err := s.View().Snapshot(group)
	must(t, err)
	defer mustClose(t, snapshot)
	data, err := io.ReadAll(snapshot)
	must(t, err)
	return data
}

// receive restores a snapshot in memory. The store is closed at the end of the test.
func receive(t testing.TB, group uint64, data []byte) (*storage.Store, error) {
	t.Helper()
	s, n, err := storage.Restore(options(vfs.NewMem()), group, bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { mustClose(t, s) })
	if n > int64(len(data)) {
		t.Fatalf("%d bytes were read of %d", n, len(data))
	}
	return s, nil
}

// trailerHash returns the hash in the trailer of a snapshot.
func trailerHash(data []byte) uint64 { return binary.LittleEndian.Uint64(data[len(data)-12:]) }
