package storage_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestStore_Headroom_Wasteful(t *testing.T) {
	const count = 1000
	for _, flushed := range []bool{false, true} {
		fs := vfs.NewMem()
		fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 39})
		s := mustOpen(t, fs)
		write := func(keys int, one func(b *storage.Batch, key []byte)) {
			must(t, commit(s, storage.Meta{Index: s.Meta().Index + 1, Term: 1}, func(b *storage.Batch) {
				for n := range keys {
					one(b, fmt.Append(nil, n))
				}
			}))
		}
		expect := func(when string, wasteful bool) storage.Headroom {
			headroom, err := s.Headroom()
			if err != nil || headroom.Wasteful != wasteful {
				t.Errorf("%s (flushed: %v), the headroom is %+v, %v", when, flushed, headroom, err)
			}
			return headroom
		}
		remove := func(b *storage.Batch, key []byte) { b.Delete(storage.Data, key) }
		values := noise(10 * mib)
		write(count, func(b *storage.Batch, key []byte) {
			b.Set(storage.Data, key, values[:10<<10])
			values = values[10<<10:]
		})
		must(t, s.Flush())
		write(count/10, remove)
		expect("after few deletions", false)
		write(count, remove)
		if flushed {
			must(t, s.Flush())
		}
		expect("after all deletions", true)
		must(t, s.ReclaimAll(t.Context()))
		if headroom := expect("after ReclaimAll", false); headroom.State > mib {
			t.Errorf("the empty state has %d bytes", headroom.State)
		}
		mustClose(t, s)
	}
}

// A node asks for its headroom each second, and sessions delete small keys all the time.
func TestStore_Reclaim_LargeValuesAmongSmallDeletions(t *testing.T) {
	testkit.Sequential(t)
	synctest.Test(t, func(t *testing.T) { // in real time, a busy machine would shorten the samples
		for _, restart := range []bool{false, true} {
			a := newAlbum(t, roomyDisk, []byte("small"))
			a.write(0, 5, noise(mib))
			must(t, a.ReclaimAll(t.Context()))
			for second := range 50 {
				must(t, commit(a.Store, storage.Meta{Index: a.Meta().Index + 1, Term: 1}, func(b *storage.Batch) {
					for n := range 1000 {
						b.Delete(storage.Data, fmt.Append(nil, "expiry/", second, "/", n))
					}
				}))
				if second%10 == 9 {
					a.write(0, second/10+1, nil)
				}
				headroom, err := a.Headroom()
				if want := second >= 39; err != nil || headroom.Wasteful != want {
					t.Fatalf("in second %d, Wasteful is %v (%v)", second, headroom.Wasteful, err)
				}
			}
			if restart {
				a.restart()
			}
			if size := a.settle(); size > mib {
				t.Errorf("the state has %d bytes (restart: %v)", size, restart)
			}
		}
	})
}

// The deletions are half and twice what is worth a compaction, and each of the first is repeated.
func TestStore_Headroom_EstimatesSmallValues(t *testing.T) {
	testkit.Sequential(t)
	synctest.Test(t, func(t *testing.T) { // in real time, a busy machine would shorten the samples
		const count, size = 16_000, 512
		for _, step := range []int{500, count / 4} {
			a := newAlbum(t, roomyDisk, []byte("small"))
			a.write(0, count, noise(size))
			must(t, a.ReclaimAll(t.Context()))
			for _, deleted := range []int{count / 4, count / 4, count / 4, count} {
				var headroom storage.Headroom
				for first := 0; first < deleted; first += step {
					a.write(first, first+step, nil)
					var err error
					headroom, err = a.Headroom()
					must(t, err)
				}
				if headroom.Wasteful != (deleted == count) {
					t.Errorf("after %d deletions in steps of %d, Wasteful is %v", deleted, step, headroom.Wasteful)
				}
			}
		}
	})
}

func TestStore_Headroom_SlowDisk_AnswersFromASmallerSample(t *testing.T) {
	testkit.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		const count = 1000
		a := newAlbum(t, roomyDisk, []byte("small"))
		a.write(0, count, noise(32<<10))
		must(t, a.ReclaimAll(t.Context()))
		mustClose(t, a.Store)
		var slow atomic.Bool
		a.Store = mustOpen(t, errorfs.Wrap(a.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if slow.Load() && op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
				time.Sleep(time.Millisecond)
			}
			return nil
		})))
		a.write(0, count, nil)
		synctest.Wait()
		slow.Store(true)
		began := time.Now()
		headroom, err := a.Headroom()
		slow.Store(false)
		if took := time.Since(began); err != nil || !headroom.Wasteful || took < 50*time.Millisecond || took > 250*time.Millisecond {
			t.Errorf("after %v, Wasteful is %v (%v)", took, headroom.Wasteful, err)
		}
	})
}
