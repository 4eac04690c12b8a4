package logtime

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"time"
)

// Tolerance is how far off a note may be before it is rewritten. It is subtracted from log time
// when only notes are left, so that none of them is ahead.
const Tolerance = 100 * time.Millisecond

// noteAgeMax is the age at which a note is rewritten. A wall clock that is being corrected gains up
// to 500 µs a second, which is 30 ms a minute: less than Tolerance.
const noteAgeMax = time.Minute

// Note is what a node saves so that it can estimate log time after a restart: a reading, and the
// node's own wall clock at that moment. The zero Note says nothing.
type Note struct {
	Reading
	Wall Wall
}

// Note returns what a node would have noted at the newest stamp, if its wall clock had shown the time
// of day that the state has.
func (s State) Note() Note {
	return Note{Reading: Reading{Stamp: s.Time, Time: s.Time, Term: s.Term}, Wall: WallOf(s.Time.Date(s.Offset))}
}

// Read returns log time by the note when the wall clock shows now.
func (n Note) Read(now Wall) Reading {
	r := n.Reading
	r.Time = r.Time.Add(time.Duration(now - n.Wall))
	return r
}

// Stale reports whether the note must be rewritten, given that the node knows r and its wall clock
// shows now. Setting the wall clock makes the note wrong at once.
func (n Note) Stale(r Reading, now Wall) bool {
	if r.Term == 0 {
		return false
	}
	return r.Term != n.Term || time.Duration(now-n.Wall) >= noteAgeMax || n.Read(now).Time.Sub(r.Time).Abs() > Tolerance
}

// A note on disk, numbers little-endian:
//
//	┌──────────────┬───────────┬──────────┬──────────┬──────────┬────────────────────┐
//	│ version u8=1 │ stamp i64 │ time i64 │ term u64 │ wall i64 │ CRC32C of the rest │
//	└──────────────┴───────────┴──────────┴──────────┴──────────┴────────────────────┘

const (
	// NoteVersion is the version of the format above.
	NoteVersion = 1
	noteBytes   = 1 + 4*8 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Append appends the encoded note to dst.
func (n Note) Append(dst []byte) []byte {
	from := len(dst)
	dst = append(dst, NoteVersion)
	dst = n.Reading.Append(dst)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(n.Wall))
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[from:], castagnoli))
}

// ReadNote decodes a note.
func ReadNote(data []byte) (Note, error) {
	if len(data) != noteBytes || data[0] != NoteVersion {
		return Note{}, errors.New("not a log time note of a known version")
	}
	body := data[:noteBytes-4]
	if binary.LittleEndian.Uint32(data[noteBytes-4:]) != crc32.Checksum(body, castagnoli) {
		return Note{}, errors.New("wrong checksum")
	}
	r, rest, err := ReadReading(body[1:])
	return Note{Reading: r, Wall: Wall(binary.LittleEndian.Uint64(rest))}, err
}

// readingBytes is the size of an encoded Reading: stamp i64, time i64, term u64, little-endian.
const readingBytes = 3 * 8

// Append appends the encoded reading to dst.
func (r Reading) Append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(r.Stamp))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(r.Time))
	return binary.LittleEndian.AppendUint64(dst, r.Term)
}

// ReadReading decodes a reading and returns the bytes after it.
func ReadReading(data []byte) (Reading, []byte, error) {
	if len(data) < readingBytes {
		return Reading{}, nil, errors.New("log time reading is truncated")
	}
	n := func(i int) uint64 { return binary.LittleEndian.Uint64(data[8*i:]) }
	return Reading{Stamp: Time(n(0)), Time: Time(n(1)), Term: n(2)}, data[readingBytes:], nil
}
