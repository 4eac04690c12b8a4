package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The stream alone cannot show that its end was destroyed: a damaged last batch looks torn, and a zeroed sector looks
// unused. So the marker says how far the stream is durable. It is a file of its own, because it must not share a sector with
// the last batch, and because no append should wait for its sync. It is one block, overwritten in place, little-endian:
//
//	0       8      16       24        32      40     44       45         49      4096
//	+-------+------+--------+---------+-------+------+--------+----------+-------+
//	| batch | last | agreed | segment | limit | seed | closed | checksum | zeros |
//	+-------+------+--------+---------+-------+------+--------+----------+-------+
//
// The checksum is the CRC32C of markerMagic and the bytes before it. A marker that is missing, torn or damaged says nothing.
//
// Stored(v0.4.0): the file is named like a spare, so releases without a marker removed it before they wrote to the log.
// A marker is therefore never older than the last session.
const (
	markerName  = "0000000000000000" + spareSuffix
	markerMagic = "quormark1"
	markerBytes = 4 << 10 // a whole page, so that writing it reads nothing

	// TornWindow is how long after its sync a batch is written to the marker. If the process or the machine crashes
	// before that, Open takes damage to the batch for a torn write.
	TornWindow = 500 * time.Millisecond
)

// marker is the content of the file.
type marker struct {
	// Batch is durable. Later batches have no entries and no truncations, or are younger than TornWindow.
	Batch uint64
	// Last is the last entry if the log is Closed. Agreed is the argument of SetAgreed.
	Last, Agreed uint64
	// Segment, Limit and Seed replace the header of the newest segment if that is damaged. They then describe that
	// segment until it is obsolete.
	Segment uint64
	Limit   int64
	Seed    uint32
	// Closed is true from Close until the next Open.
	Closed bool
}

func (m marker) encode() []byte {
	b, _ := binary.Append([]byte(markerMagic), binary.LittleEndian, m) // all fields have a fixed size
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	block := make([]byte, markerBytes)
	copy(block, b[len(markerMagic):])
	return block
}

// readMarker returns the marker, or zero if it is missing or damaged.
func (d directory) readMarker() (m marker, err error) {
	b := make([]byte, binary.Size(m)+crc32.Size)
	file, err := d.fs.Open(d.fs.PathJoin(d.dir, markerName))
	if err == nil {
		err = errors.Join(readFull(file, b, 0), file.Close())
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, ErrCorrupt):
		return marker{}, nil
	case err != nil:
		return marker{}, fmt.Errorf("read %s: %w", markerName, err)
	}
	if _, err := binary.Decode(b, binary.LittleEndian, &m); err != nil || !bytes.HasPrefix(m.encode(), b) {
		return marker{}, nil
	}
	return m, nil
}

// checkEnd returns an error if a replayed stream ends before the marker.
func (m marker) checkEnd(p *replay) error {
	if p.last < m.Batch {
		return damaged(p.gapPath, p.gapOffset, fmt.Sprintf("batch %d is damaged, although the log was synced up to batch %d", p.last+1, m.Batch))
	}
	return nil
}

// SetAgreed records that the log agrees with the owner's snapshot at an index. While that snapshot is the newest, Open needs
// no other proof that the later entries follow it.
func (l *Log) SetAgreed(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.marker.Agreed = index
}

// advanceMarker is called after each sync of the stream. The caller holds writeMu.
func (l *Log) advanceMarker() {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, m := &l.stream, &l.marker
	if m.Segment != s.segment.sequence && (l.headerless == 0 || l.segments.needed()[0].sequence > l.headerless) {
		m.Segment, m.Limit, m.Seed = s.segment.sequence, s.segment.limit, s.segment.seed
	}
	if m.Batch == s.needed {
		return
	}
	m.Batch = s.needed
	select {
	case l.markerDue <- struct{}{}:
	default: // it is due already
	}
}

// startMarker writes the marker of a new session, and keeps it current until the log closes or fails.
func (l *Log) startMarker() (err error) {
	path := l.dir.fs.PathJoin(l.dir.dir, markerName)
	if l.markerFile, err = l.dir.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified); err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	if err := l.saveMarker(false); err != nil {
		return err
	}
	if err := l.dir.sync(); err != nil {
		return err
	}
	l.marking.Go(func() {
		var due <-chan time.Time
		for wake := l.markerDue; ; {
			select {
			case <-wake:
				wake, due = nil, time.After(TornWindow)
			case <-due:
				wake = l.markerDue
				_ = l.saveMarker(false) // an error stops the log
			case <-l.closed:
				return
			case <-l.failed:
				return
			}
		}
	})
	return nil
}

// saveMarker makes the marker durable. Calls do not overlap.
func (l *Log) saveMarker(closed bool) error {
	l.mu.Lock()
	m := l.marker
	m.Closed, m.Last = closed, l.index.lastIndex()
	select {
	case <-l.markerDue: // m has that batch
	default:
	}
	l.mu.Unlock()
	_, err := l.markerFile.WriteAt(m.encode(), 0)
	if err == nil {
		err = l.markerFile.SyncData()
	}
	if err != nil {
		return l.fail(fmt.Errorf("write %s: %w", l.dir.fs.PathJoin(l.dir.dir, markerName), err))
	}
	return nil
}
