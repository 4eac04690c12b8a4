package storage_test

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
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

// Few large values lie between many small ones, so Pebble would never rewrite their tables by itself.
func TestStore_ReclaimAll_WaitsForAnOlderView(t *testing.T) {
	fs := vfs.NewMem()
	fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 39})
	s := mustOpen(t, fs)
	defer mustClose(t, s)
	write := func(one func(b *storage.Batch, user int)) {
		must(t, commit(s, storage.Meta{Index: s.Meta().Index + 1, Term: 1}, func(b *storage.Batch) {
			for user := range 100 {
				one(b, user)
			}
		}))
	}
	expect := func(when string, wasteful, large bool) {
		t.Helper()
		if headroom, err := s.Headroom(); err != nil || headroom.Wasteful != wasteful || headroom.State > mib != large {
			t.Errorf("%s, the headroom is %+v, %v", when, headroom, err)
		}
	}
	values := noise(10 * mib)
	write(func(b *storage.Batch, user int) {
		b.Set(storage.Data, fmt.Append(nil, user, "/photo"), values[user*100<<10:][:100<<10])
		for field := range 50 {
			b.Set(storage.Data, fmt.Append(nil, user, "/", field), []byte("1"))
		}
	})
	must(t, s.ReclaimAll(t.Context())) // so that Pebble has no compaction of its own left
	view := s.View()
	write(func(b *storage.Batch, user int) { b.Delete(storage.Data, fmt.Append(nil, user, "/photo")) })
	must(t, s.ReclaimAll(t.Context()))
	expect("while the view is open", true, true)
	view.Release()
	later := s.View()
	defer later.Release()
	must(t, commit(s, storage.Meta{Index: s.Meta().Index + 1, Term: 1}, func(b *storage.Batch) { b.Set(storage.Data, []byte("z"), []byte("1")) }))
	must(t, s.ReclaimAll(t.Context()))
	expect("after the second ReclaimAll", false, false)
}
