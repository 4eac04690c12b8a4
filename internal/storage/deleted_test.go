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
