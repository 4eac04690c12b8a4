package wal_test

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/memdisk"
)

// spareCounter counts the bytes that are written to new spares. It answers each reservation with an error, or nil.
type spareCounter struct {
	vfs.FS
	written atomic.Int64
	refusal error
}

func (c *spareCounter) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(path, category)
	if err != nil || !strings.HasSuffix(path, ".spare") {
		return f, err
	}
	return countedSpare{f, c}, nil
}

type countedSpare struct {
	vfs.File
	counter *spareCounter
}

func (f countedSpare) Write(p []byte) (int, error) {
	f.counter.written.Add(int64(len(p)))
	return f.File.Write(p)
}

func (f countedSpare) Preallocate(int64, int64) error { return f.counter.refusal }

func TestLog_LargeBatchesGetSegmentsWithoutZeros(t *testing.T) {
	const segmentBytes, large, small = 256 << 10, 120 << 10, 8 << 10
	for _, c := range []struct {
		name    string
		sizes   []int // of the entries that fill each segment
		refusal error
		filled  int64 // segments
	}{
		{"small", []int{small, small, small}, nil, 3},
		{"large", []int{large, large, large}, nil, 1},
		{"large after small", []int{small, large, large}, nil, 2},
		{"small after large", []int{large, small, small}, nil, 2},
		{"no reservations", []int{large, large, large}, syscall.EOPNOTSUPP, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := memdisk.New()
			counter := &spareCounter{FS: disk, refusal: c.refusal}
			o := wal.Options{FS: counter, Dir: dir, Group: 1, SegmentBytes: segmentBytes}
			l := mustOpen(t, o)
			var want state
			for i, size := range c.sizes {
				count := (segmentBytes - 1) / size
				if i == len(c.sizes)-1 {
					count = max(count/8, 1) // enough to reach the third segment, and too few to request a fourth
				}
				for range count {
					want.entries = append(want.entries, entry(want.last()+1, 1, size))
					mustAppend(t, l, want.entries[len(want.entries)-1])
				}
			}
			crashed, err := disk.After(disk.Len(), memdisk.Worst())
			if err != nil {
				t.Fatal(err)
			}
			mustClose(t, l)
			if got := counter.written.Load(); got != c.filled*segmentBytes {
				t.Errorf("%d bytes of zeros were written, want %d segments", got, c.filled)
			}
			o.FS = crashed
			l = mustOpen(t, o)
			defer mustClose(t, l)
			if d := mustRead(t, l).difference(want); d != "" {
				t.Errorf("after a power failure: %s", d)
			}
		})
	}
}
