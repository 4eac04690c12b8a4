package wal

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/reread"
)

// segment is an open segment file.
type segment struct {
	sequence uint64
	path     string
	// file is nil for a segment that Open has dropped as a whole. Such a segment has damage and no entries.
	file vfs.File
	// seed is the seed of the checksums of its records.
	seed uint32
	// limit is the offset at which its batches end, unless one record is larger than a segment.
	limit int64
	// hasMarks says that the marks after its batches are valid.
	hasMarks bool
	// readers counts the current reads; segmentPool.mu guards it. While there are any, the file is not
	// closed, renamed or removed.
	readers int
	// damage is the first damage that was found in it; segmentPool.mu guards it.
	damage error
	// durable is the offset at which its durable batches end. The bytes before it never change.
	durable atomic.Int64
	// sealed says that the mark at durable is durable too, and that it is the mark continued.
	sealed atomic.Bool
}

// close closes the file.
func (s *segment) close() error {
	if s.file == nil {
		return nil
	}
	if err := s.file.Close(); err != nil {
		return fmt.Errorf("close %s: %w", s.path, err)
	}
	return nil
}

// read reads the entry with the given index and checks it.
func (s entryPos) read(index uint64) (Entry, error) {
	// The length is that of a record that was valid when it was written or replayed, so it is
	// within payloadMax.
	b := make([]byte, s.length)
	err := readFull(s.segment.file, b, int64(s.offset))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return Entry{}, damagedInUse(s.segment.path, int64(s.offset), "the file ends before entry "+strconv.FormatUint(index, 10)+" does")
	}
	if err != nil {
		return Entry{}, fmt.Errorf("read entry %d of %s at offset %d: %w", index, s.segment.path, s.offset, err)
	}
	r, payload, ok := parseRecordAndPayload(b, s.segment.seed)
	if !ok || r.kind != recordEntry || r.index != index {
		return Entry{}, damagedInUse(s.segment.path, int64(s.offset), "entry "+strconv.FormatUint(index, 10)+" is not what was written")
	}
	return r.entry(payload), nil
}

// readFull fills b from off. A file that ends early is an error, and an unreadable sector is an ErrCorrupt.
func readFull(f io.ReaderAt, b []byte, off int64) error {
	n, err := f.ReadAt(b, off)
	if n == len(b) {
		return nil
	}
	if err == nil || err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	if errors.Is(err, reread.ErrUnreadable) {
		return fmt.Errorf("%w: %w", err, ErrCorrupt)
	}
	return err
}

// damaged returns the error for bytes that are not what was written. It says where they are.
func damaged(path string, offset int64, what string) error {
	return fmt.Errorf("%s at offset %d: %s: %w; cutting it here would lose acknowledged entries", path, offset, what, ErrCorrupt)
}

// newSalt returns a salt that distinguishes the records of a segment from those of a previous use
// of its file.
func newSalt() uint64 { return rand.Uint64() }
