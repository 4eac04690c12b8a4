package storage_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
)

func numbered(i int) []byte { return fmt.Appendf(nil, "k%05d", i) }

// The stored keys fill several portions. An unmerged batch and the batch itself have deleted long runs of them, which other scans jump.
func TestBatch_ScanAhead_ShowsWhatScanShows(t *testing.T) {
	rng := seeds.Random(t)
	for _, size := range []struct{ keys, valueBytes int }{{1023, 0}, {1024, 10}, {1025, 10}, {5000, 10}, {1500, 2000}} {
		s := mustOpenMem(t)
		must(t, commit(s, storage.Meta{Index: 1}, func(b *storage.Batch) {
			for i := range size.keys {
				b.Set(storage.Data, numbered(i), value(rng, size.valueBytes))
			}
		}))
		change := func(b *storage.Batch) {
			first := rng.IntN(size.keys)
			for i := range size.keys / 4 {
				b.Delete(storage.Data, numbered(first+i))
			}
			b.Set(storage.Data, numbered(rng.IntN(size.keys)), []byte("new"))
			b.Accept()
		}
		view := s.View()
		earlier := view.Begin()
		change(earlier)
		b := view.BeginAfter([]storage.Unmerged{earlier.Share()}, storage.Meta{Revision: 2})
		change(b)
		want := scanned(b.Scan(storage.Data, nil, nil).All())
		if got := scanned(b.ScanAhead(storage.Data, nil, nil).All()); !slices.Equal(got, want) {
			t.Errorf("%+v: ScanAhead shows %d keys, and Scan %d, or they differ", size, len(got)/2, len(want)/2)
		}
		for key, value := range b.ScanAhead(storage.Data, nil, nil).All() {
			if got, _ := b.Get(storage.Data, key); !slices.Equal(got, value) {
				t.Fatalf("%+v: Get(%s) differs from the scan", size, key)
			}
		}
		view.Release()
	}
}

// The bubble fails if a goroutine remains, and Close if an iterator does.
func TestBatch_ScanAhead_EndedEarly_LeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, vfs.NewMem())
		defer mustClose(t, s)
		must(t, commit(s, storage.Meta{Index: 1}, func(b *storage.Batch) {
			for i := range 5000 {
				b.Set(storage.Data, numbered(i), nil)
			}
		}))
		view := s.View()
		defer view.Release()
		for _, count := range []int{0, 1, 1024, 1025, 4999} {
			scan := view.Begin().ScanAhead(storage.Data, nil, nil)
			for i := range count {
				if key, _, _ := scan.Next(); !slices.Equal(key, numbered(i)) {
					t.Fatalf("key %d is %q", i, key)
				}
			}
			scan.Close()
		}
	})
}
