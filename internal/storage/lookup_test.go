package storage_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
)

// mostlyAscending returns all numbers below a count in the order of their digits, with random ones and repetitions in between.
func mostlyAscending(rng *rand.Rand, count int) (keys [][]byte) {
	for n := range count {
		keys = append(keys, fmt.Append(nil, n))
	}
	slices.SortFunc(keys, bytes.Compare)
	for range count / 8 {
		keys = slices.Insert(keys, rng.IntN(len(keys)), fmt.Append(nil, rng.IntN(count)))
		at := rng.IntN(len(keys))
		keys = slices.Insert(keys, at, keys[at])
	}
	return keys
}

// Keys of different lengths are prefixes of each other, and each flush adds a table that overlaps the earlier ones.
func TestView_Get_ManyKeys(t *testing.T) {
	const keys = 300
	rng := seeds.Random(t)
	spaces := []storage.Space{storage.Data, storage.Expiry}
	s, want := mustOpenMem(t), model{}
	for index := range uint64(6) {
		must(t, commit(s, storage.Meta{Index: index + 1}, func(b *storage.Batch) {
			for range keys {
				space, key := spaces[rng.IntN(2)], fmt.Append(nil, rng.IntN(keys))
				if rng.IntN(3) == 0 {
					b.Delete(space, key)
					delete(want, want.key(space, key))
				} else {
					written := value(rng, rng.IntN(128)) // both short and long
					b.Set(space, key, written)
					want[want.key(space, key)] = string(written)
				}
			}
		}))
		must(t, s.Flush())
		view := s.View()
		batch := view.BeginRead()
		for _, key := range mostlyAscending(rng, keys) {
			for _, space := range spaces {
				got, found := batch.Get(space, key)
				if stored, exists := want[want.key(space, key)]; found != exists || string(got) != stored {
					t.Fatalf("after flush %d, key %c%s is %q, %v; want %q, %v", index, space, key, got, found, stored, exists)
				}
			}
		}
		view.Release()
	}
}

// Pebble refuses to close with an open iterator.
func TestView_Get_ManyKeys_WhileReleasedAndClosed(t *testing.T) {
	for round := range 50 {
		s := mustOpen(t, vfs.NewMem())
		mustPut(t, s, 1, "key", "value")
		must(t, s.Flush())
		view := s.View()
		read := func() {
			for key := range byte(100) {
				view.Get([]byte{key})
			}
			for range 2 {
				if got, found := view.Get([]byte("key")); string(got) != "value" && (found || view.Err() == nil) {
					t.Errorf("the view shows %q, %v", got, found)
				}
			}
		}
		read()
		var running sync.WaitGroup
		running.Go(read)
		if round%2 == 0 {
			running.Go(view.Release)
		}
		mustClose(t, s)
		running.Wait()
	}
}
