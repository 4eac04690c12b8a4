package wal_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/wal"
)

// Records of any size lie across the edges of the window, and most of the segment is unused.
func TestOpen_ReadsInPieces(t *testing.T) {
	o := wal.Options{FS: vfs.NewMem(), Dir: dir, Group: 1, SegmentBytes: 8 << 20}
	l, random := mustOpen(t, o), rand.New(rand.NewPCG(1, 0))
	var entries []wal.Entry
	for i := range 200 {
		entries = append(entries, wal.Entry{Index: uint64(i + 1), Term: 1, Data: bytes.Repeat([]byte{byte(i % 3)}, 1+random.IntN(1<<random.IntN(19)))})
	}
	if err := errors.Join(l.Append(entries), l.Close()); err != nil {
		t.Fatal(err)
	}
	if err := mustOpen(t, o).Close(); err != nil { // it writes the last batch again
		t.Fatal(err)
	}
	var largest int
	o.FS = measuredFS{o.FS, &largest}
	l = mustOpen(t, o)
	defer l.Close()
	for _, want := range entries {
		if got, err := l.Entry(want.Index); err != nil || !bytes.Equal(got.Data, want.Data) {
			t.Fatalf("entry %d differs: %v", want.Index, err)
		}
	}
	if largest == 0 || largest > 300<<10 {
		t.Errorf("the largest read has %d bytes", largest)
	}
}

// measuredFS notes the size of the largest read.
type measuredFS struct {
	vfs.FS
	largest *int
}

func (m measuredFS) OpenReadWrite(path string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := m.FS.OpenReadWrite(path, category, options...)
	return measuredFile{file, m.largest}, err
}

type measuredFile struct {
	vfs.File
	largest *int
}

func (m measuredFile) ReadAt(into []byte, offset int64) (int, error) {
	*m.largest = max(*m.largest, len(into))
	return m.File.ReadAt(into, offset)
}
