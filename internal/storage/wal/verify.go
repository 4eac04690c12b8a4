package wal

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/quorate/quorate/internal/storage/reread"
)

// Verify reads the segments with a sequence above after from the disk again, in ascending order, and calls verified
// after each. It checks what the next Open depends on: the size and the header of each file, including the prepared
// next segment, all durable records, and the mark that says that the stream continues.
//
// It skips what Open does not depend on: spares, and the bytes after the last durable record, which Open takes for a
// torn batch at worst. It also skips obsolete segments, which are being removed.
//
// Verify returns nil also if it has found damage; Damage reports that. No read error stops the log. Appends,
// truncations and Close do not wait for pace.
func (l *Log) Verify(after uint64, pace reread.Pace, verified func(segment uint64)) error {
	if err := l.usable(); err != nil {
		return err
	}
	for _, s := range l.segments.needed() {
		if s.sequence <= after {
			continue
		}
		damage, err := l.verifySegment(s, pace)
		if errors.Is(err, errObsolete) {
			continue
		}
		if damage != nil {
			l.noteDamage(s, damage)
			err = l.continueAfterDamage()
		}
		if err != nil {
			return err
		}
		verified(s.sequence)
	}
	return nil
}

// errObsolete ends the verification of a segment that is no longer needed.
var errObsolete = errors.New("the segment is obsolete")

// usable returns an error if the log is closed or has failed.
func (l *Log) usable() error {
	select {
	case <-l.closed:
		return ErrClosed
	default:
		return l.stopped()
	}
}

// verifySegment returns what is wrong with a segment, or the error that has kept it from finding out.
func (l *Log) verifySegment(s *segment, pace reread.Pace) (damage, err error) {
	// In this order: once a segment is sealed, its end does not change.
	sealed := s.sealed.Load()
	end := s.durable.Load()
	file := &reread.Reader{
		FS: l.options.FS, Path: s.path, Bytes: end, Pace: pace,
		Hold: func() (func(), error) { return l.holdSegment(s) },
	}
	if sealed {
		file.Bytes += markBytes
	}
	check := segmentCheck{segment: s, file: file, buffer: make([]byte, checkBufferBytes)}
	problem := check.run(end, sealed)
	switch err := file.Err(); {
	case errors.Is(err, reread.ErrUnreadable):
		problem = err.Error()
	case err != nil:
		return nil, err
	case problem == "":
		return nil, nil
	}
	return damagedInUse(s.path, check.offset, problem), nil
}

// holdSegment keeps a segment from being recycled until release is called.
func (l *Log) holdSegment(s *segment) (release func(), err error) {
	if l.segments.acquireNeeded(s) {
		return func() { l.segments.release(s) }, nil
	}
	if err := l.usable(); err != nil {
		return nil, err
	}
	return nil, errObsolete
}

// checkBufferBytes is the size of the pieces in which the checksum of a payload is computed.
const checkBufferBytes = 16 << 10

// segmentCheck checks the bytes of one segment in order.
type segmentCheck struct {
	segment *segment
	file    *reread.Reader
	buffer  []byte
	// offset is the position of the header, record or mark that is being checked.
	offset int64
}

// run describes the first damage in a segment whose durable records end at end. It returns "" if there is none.
// The result is meaningless if the file has an error.
func (c *segmentCheck) run(end int64, sealed bool) string {
	header, seed, err := parseSegmentHeader(c.read(0, headerBytes))
	switch {
	case err != nil || seed != c.segment.seed:
		return "the segment header is not what was written"
	case c.file.FileSize() < int64(header.size):
		c.offset = c.file.FileSize()
		return fmt.Sprintf("the file is cut short, it had %d bytes", header.size)
	}
	var batch uint64 // of the next record; 0 if unknown
	for c.offset = headerBytes; c.offset < end; {
		r, ok := parseRecord(c.read(c.offset, recordBytes), seed)
		if !ok || batch != 0 && r.batch != batch || c.offset+r.size() > end || !c.hasPayload(r) {
			return "a record is not what was written"
		}
		batch = r.batch
		if r.final {
			batch++
		}
		c.offset += r.size()
	}
	if sealed && !bytes.Equal(c.read(end, markBytes), []byte(continued)) {
		return "the mark after the last batch is not what was written"
	}
	return ""
}

// hasPayload reports whether the payload of the current record matches its checksum.
func (c *segmentCheck) hasPayload(r record) bool {
	sum, end := c.segment.seed, c.offset+r.size()
	for at := c.offset + recordBytes; at < end && c.file.Err() == nil; at += checkBufferBytes {
		sum = crc32.Update(sum, castagnoli, c.read(at, min(checkBufferBytes, end-at)))
	}
	return sum == r.sum
}

// read returns bytes of the segment, which are valid until the next call. It returns nil if they cannot be read.
func (c *segmentCheck) read(offset, length int64) []byte {
	if _, err := c.file.ReadAt(c.buffer[:length], offset); err != nil {
		return nil
	}
	return c.buffer[:length]
}

// VerifyVote reads both copies of the vote from the disk again. If either differs, it writes both from memory and
// returns true. The error for a missing file is fs.ErrNotExist. A failed write stops the log.
func (l *Log) VerifyVote() (rewritten bool, err error) {
	if err := l.lock(l.voteMu); err != nil {
		return false, err
	}
	defer func() { <-l.voteMu }()
	offset, found, err := l.findDamagedVote()
	if err != nil || !found {
		return false, err
	}
	// The damaged copy is written first, so that a crash cannot tear the only valid one.
	for _, at := range []int64{offset, voteBlockBytes - offset} {
		if err := l.votes.writeCopy(l.votes.block, at); err != nil {
			return false, l.fail(err)
		}
	}
	if _, found, err = l.findDamagedVote(); found {
		err = fmt.Errorf("%s still differs after it was written again: %w", l.votes.path, ErrCorrupt)
	}
	return true, err
}

// findDamagedVote returns the offset of a copy of the vote that differs on disk. The caller holds voteMu.
func (l *Log) findDamagedVote() (offset int64, found bool, err error) {
	want := l.votes.block.encode()
	for _, offset := range []int64{0, voteBlockBytes} {
		same, err := reread.MatchesAt(l.options.FS, l.votes.path, offset, want)
		if err != nil {
			return 0, false, fmt.Errorf("verify %s: %w", l.votes.path, err)
		}
		if !same {
			return offset, true, nil
		}
	}
	return 0, false, nil
}
