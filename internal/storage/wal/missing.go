package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Missing returns the path of a file of the log that was removed or replaced, "" if there is none
// or the disk does not tell. Writes to such a file succeed and are lost at the next start. Missing
// reads a few bytes of the files by their paths; appends do not wait for it.
func (l *Log) Missing() string {
	if path := l.options.FS.PathJoin(l.options.Dir, voteName); l.missingAt(path, 0, nil) {
		return path
	}
	for _, newest := range []func() (*segment, int64, bool){l.segments.newest, l.newestEntry} {
		s, offset, ok := newest()
		if !ok {
			continue
		}
		lacks := l.missingAt(s.path, offset, s)
		l.segments.release(s)
		if lacks {
			return s.path
		}
	}
	return ""
}

// newestEntry returns the position of the newest entry. The caller must release the segment.
func (l *Log) newestEntry() (s *segment, offset int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	where, ok := l.index.position(l.index.lastIndex())
	if l.closing || !ok {
		return nil, 0, false
	}
	l.segments.acquire(where.segment)
	return where.segment, int64(where.offset), true
}

// missingAt reports whether the file at path lacks the record of s, or its header, at offset. If s
// is nil any file is right. If the open file of s has the same wrong bytes, it is in its place and is damaged.
func (l *Log) missingAt(path string, offset int64, s *segment) bool {
	file, err := l.options.FS.Open(path, vfs.RandomReadsOption)
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	defer file.Close()
	if s == nil {
		return false
	}
	durable := s.durable.Load() // before the read, because later bytes may not be written yet
	piece := make([]byte, headerBytes)
	if offset > 0 {
		piece = make([]byte, recordBytes)
	}
	if err := readFull(file, piece, offset); err != nil {
		if errors.Is(err, ErrCorrupt) && offset < durable {
			l.noteDamage(s, fmt.Errorf("%s at offset %d: %w", path, offset, err))
		}
		return errors.Is(err, io.ErrUnexpectedEOF) // any other error is one of the disk, which the next write reports
	}
	if s.isOwnHeader(piece, offset) {
		return false
	}
	own := make([]byte, len(piece))
	if readFull(s.file, own, offset) != nil || !bytes.Equal(own, piece) {
		return true
	}
	if offset < durable {
		l.noteDamage(s, damagedInUse(path, offset, "a header is not what was written"))
	}
	return false
}

// isOwnHeader reports whether bytes are a valid header of the segment, or of one of its records if offset is positive.
func (s *segment) isOwnHeader(piece []byte, offset int64) bool {
	if offset > 0 {
		_, ok := parseRecord(piece, s.seed)
		return ok
	}
	_, seed, err := parseSegmentHeader(piece)
	return err == nil && seed == s.seed
}
