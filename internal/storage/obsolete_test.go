package storage_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
)

const (
	photoCount = 48
	photoBytes = 200 << 10
)

var (
	roomyDisk = vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 39}
	tightDisk = vfs.DiskUsage{TotalBytes: 96 * mib, AvailBytes: 20 * mib}
)

// album is a store with a few large values between many small ones, so Pebble never rewrites a table for its tombstones.
type album struct {
	*storage.Store
	t      *testing.T
	fs     *vfs.MemFS
	photos map[int][]byte
	views  []albumView
}

type albumView struct {
	*storage.View
	photos map[int][]byte
}

func photoKey(n int) []byte { return fmt.Append(nil, n, "/photo") }

func newAlbum(t *testing.T, disk vfs.DiskUsage, photo []byte) *album {
	a := &album{t: t, fs: vfs.NewMem(), photos: make(map[int][]byte)}
	a.fs.TestingSetDiskUsage(disk)
	a.Store = mustOpen(t, a.fs)
	t.Cleanup(func() { mustClose(t, a.Store) })
	must(t, commit(a.Store, storage.Meta{Index: 1, Term: 1}, func(b *storage.Batch) {
		for n := range photoCount * 50 {
			b.Set(storage.Data, fmt.Append(nil, n/50, "/", n%50), []byte("1"))
		}
	}))
	a.write(0, photoCount, photo)
	must(t, a.Flush())
	return a
}

// write replaces the photos from first up to end. A nil photo deletes them.
func (a *album) write(first, end int, photo []byte) {
	must(a.t, commit(a.Store, storage.Meta{Index: a.Meta().Index + 1, Term: 1}, func(b *storage.Batch) {
		for n := first; n < end; n++ {
			a.photos[n] = photo
			if photo == nil {
				b.Delete(storage.Data, photoKey(n))
			} else {
				b.Set(storage.Data, photoKey(n), photo)
			}
		}
	}))
}

func (a *album) openView() { a.views = append(a.views, albumView{a.View(), maps.Clone(a.photos)}) }

// releaseView checks the contents of a view and releases it.
func (a *album) releaseView(i int) {
	view := a.views[i]
	a.views = slices.Delete(a.views, i, i+1)
	defer view.Release()
	want := photoCount * 50
	for n, photo := range view.photos {
		if got, _ := view.Get(photoKey(n)); string(got) != string(photo) {
			a.t.Fatalf("a view has a wrong photo %d, with %d bytes instead of %d", n, len(got), len(photo))
		}
		if photo != nil {
			want++
		}
	}
	for range view.Scan(nil, nil) {
		want--
	}
	if want != 0 {
		a.t.Fatalf("a view lacks %d keys", want)
	}
}

func (a *album) releaseViews() {
	for len(a.views) > 0 {
		a.releaseView(0)
	}
}

func (a *album) restart() {
	a.releaseViews()
	must(a.t, a.Flush())
	mustClose(a.t, a.Store)
	a.Store = mustOpen(a.t, a.fs)
}

// settle reclaims space as a node does, and returns the size of the state. One round must be enough.
func (a *album) settle() int64 {
	a.t.Helper()
	for round := 0; ; round++ {
		headroom, err := a.Headroom()
		must(a.t, err)
		switch {
		case !headroom.Tight && !headroom.Wasteful:
			return headroom.State
		case round > 0:
			a.t.Fatalf("the store asks for another compaction: %+v", headroom)
		case headroom.Tight:
			must(a.t, a.Reclaim(a.t.Context()))
		default:
			must(a.t, a.ReclaimAll(a.t.Context()))
		}
	}
}

func TestStore_Reclaim_AfterAView(t *testing.T) {
	for i := range 8 {
		tight, overwrite, restart := i&1 != 0, i&2 != 0, i&4 != 0
		t.Run(fmt.Sprintf("tight=%v,overwrite=%v,restart=%v", tight, overwrite, restart), func(t *testing.T) {
			disk, replacement := roomyDisk, []byte(nil)
			if tight {
				disk = tightDisk
			}
			if overwrite {
				replacement = []byte("small")
			}
			a := newAlbum(t, disk, noise(photoBytes))
			a.openView()
			a.write(0, photoCount, replacement)
			must(t, a.ReclaimAll(t.Context()))
			if size := a.settle(); size < photoCount*photoBytes {
				t.Fatalf("the state has only %d bytes while the view is open", size)
			}
			a.releaseViews()
			if restart {
				a.restart()
			}
			a.openView() // a later view postpones nothing
			if size := a.settle(); size > mib {
				t.Errorf("the state has %d bytes after the view", size)
			}
			a.releaseViews()
		})
	}
}

func TestStore_Reclaim_DeletedBeforeARestart(t *testing.T) {
	a := newAlbum(t, roomyDisk, noise(photoBytes))
	must(t, a.ReclaimAll(t.Context()))
	a.write(0, photoCount, nil)
	a.restart()
	if size := a.settle(); size > mib {
		t.Errorf("the state has %d bytes", size)
	}
}

func TestStore_Reclaim_RandomViews(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			rng := seeded(seed)
			disk := [...]vfs.DiskUsage{roomyDisk, roomyDisk, tightDisk}[seed%3]
			a := newAlbum(t, disk, value(rng, photoBytes))
			for range 24 {
				a.randomStep(rng)
			}
			a.write(0, photoCount*3/4, nil)
			must(t, a.ReclaimAll(t.Context())) // only a compaction finds overwritten values
			a.releaseViews()
			if rng.IntN(2) == 0 {
				a.restart()
			}
			live := int64(256 << 10) // the small values, and what each table adds
			for _, photo := range a.photos {
				live += int64(len(photo))
			}
			if size := a.settle(); size > live+4*mib {
				t.Errorf("the state has %d bytes, of which %d are live", size, live)
			}
			must(t, a.ReclaimAll(t.Context()))
			if size := a.settle(); size > live {
				t.Errorf("after ReclaimAll the state has %d bytes, of which %d are live", size, live)
			}
			a.openView()
			a.releaseViews()
		})
	}
}

func (a *album) randomStep(rng *rand.Rand) {
	first := rng.IntN(photoCount)
	end := min(photoCount, first+1+rng.IntN(photoCount/2))
	switch rng.IntN(12) {
	case 0, 1, 2:
		a.openView()
	case 3:
		if len(a.views) > 0 {
			a.releaseView(rng.IntN(len(a.views)))
		}
	case 4, 5:
		a.write(first, end, nil)
	case 6, 7:
		a.write(first, end, value(rng, 1+rng.IntN(photoBytes)))
	case 8:
		must(a.t, a.Flush())
	case 9:
		must(a.t, a.ReclaimAll(a.t.Context()))
	case 10:
		a.settle()
	case 11:
		a.restart()
	}
}
