package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/quorate/quorate/internal/base/level"
)

// # Segment
//
// A file NNNNNNNNNNNNNNNN.wal, named by its sequence number in hex:
//
//	+---------+----------+----------+-----+---------------------------------+
//	| header  | record   | record   | ... | zeros, or bytes of an older use |
//	+---------+----------+----------+-----+---------------------------------+
//	0         48
//
// The file gets its name only after the header and the whole file are durable. So a segment with an
// invalid header, or one that is shorter than its header says, is damaged, not unfinished. A record
// that is larger than a segment makes the file longer. All numbers are little-endian.
//
//	segment header (48 bytes)
//	 0  magic       8  "quorwal\n"
//	 8  version     1  1
//	 9  zero        7
//	16  group       8
//	24  sequence    8  1 for the first segment of a log, then without a gap
//	32  salt        8  random
//	40  size        4  of the file when it was created; 0 in a file of an older
//	                   version, which has no marks
//	44  checksum    4  CRC32C of bytes 0..44; the seed of all checksums below
//
// # Record
//
//	 0         4         8          12        16    17    18    19      24
//	+---------+---------+----------+---------+-----+-----+-----+-------+
//	| header  | payload | payload  | extens. |type |flags|kind | zero  |
//	| checksum| checksum| length   | length  |     |     |     |       |
//	+---------+---------+----------+---------+-----+-----+-----+-------+
//	 24                 32                   40                48      56
//	+-------------------+--------------------+-----------------+-------+
//	| batch             | index              | term            | time  |
//	+-------------------+--------------------+-----------------+-------+
//	 56
//	+-------------------+--------------------+-------------------------+
//	| data              | extensions         | zeros to 8 bytes        |
//	+-------------------+--------------------+-------------------------+
//
// The payload is data and extensions; its checksum also covers the zeros after it. The header
// checksum covers bytes 4..56, which include the payload checksum. Both are CRC32C, seeded with the
// checksum of the segment header, so that records of a previous use of the file are invalid.
//
// All records of a batch have its number, and the last one has the flag 1. A batch never crosses the
// end of a segment. The numbers of batches are consecutive over the whole life of the log.
//
// The header of a segment and each batch are followed by a mark of eight bytes, for which there is
// always room. It is written as zeros together with the bytes before it, and the next batch
// overwrites it. If the stream continues in the next segment, which exists from then on, the mark is
// "goes on\n". A record begins with either of them once in 2^64 times, so any other bytes are the
// rest of a torn batch.
//
//	type  index                     term                       meaning
//	1     index of the entry        term of the entry          entry, with kind and time
//	2     last entry that is left   first entry at that time   all later entries are removed
//	3     first entry that is left  last entry at that time    all earlier entries are removed
//	4     0                         0                          a session begins, or continues after damage
//	5     0                         0                          the session ended cleanly
//
// # Example
//
// A segment of group 1 with sequence 1, salt 0x1122334455667788 and 16 MiB has this header
// (format_internal_test.go checks both examples):
//
//	00000000  71 75 6f 72 77 61 6c 0a  01 00 00 00 00 00 00 00  |quorwal.........|
//	00000010  01 00 00 00 00 00 00 00  01 00 00 00 00 00 00 00  |................|
//	00000020  88 77 66 55 44 33 22 11  00 00 00 01 d2 eb 08 40  |.wfUD3"........@|
//
// The entry {Index: 7, Term: 2, Kind: 0, Data: "inc hits", Time: 1000, Extensions: "x"}, alone in
// batch 5, is this record in it:
//
//	00000000  0f c3 4f f0 9c 28 d1 11  09 00 00 00 01 00 00 00  |..O..(..........|
//	00000010  01 01 00 00 00 00 00 00  05 00 00 00 00 00 00 00  |................|
//	00000020  07 00 00 00 00 00 00 00  02 00 00 00 00 00 00 00  |................|
//	00000030  e8 03 00 00 00 00 00 00  69 6e 63 20 68 69 74 73  |........inc hits|
//	00000040  78 00 00 00 00 00 00 00                           |x.......|
const (
	segmentMagic   = "quorwal\n"
	FormatVersion  = 1  // of segments and the vote
	headerBytes    = 48 // of a segment
	markBytes      = 8  // of the mark after a batch
	continued      = "goes on\n"
	recordBytes    = 56 // of a record without payload
	alignment      = 8
	flagFinal      = 1
	payloadMax     = 64 << 20 // see checkEntries
	_              = uint(segmentBytesMin - headerBytes - recordBytes - markBytes)
	_              = uint(len(continued)-markBytes) + uint(markBytes-len(continued))
	_              = uint(1<<32 - 1 - segmentBytesMax - recordBytes - payloadMax)
	checksumOffset = headerBytes - 4
)

// recordKind is the type of a record.
type recordKind uint8

const (
	recordEntry         recordKind = 1
	recordTruncateBack  recordKind = 2
	recordTruncateFront recordKind = 3
	recordOpen          recordKind = 4
	recordClose         recordKind = 5
)

// record is the header of a record.
type record struct {
	kind       recordKind
	final      bool
	entryKind  uint8
	payload    uint32 // length of data and extensions
	extensions uint32 // length, at most payload
	sum        uint32 // checksum of the payload
	batch      uint64
	index      uint64
	term       uint64
	time       int64
}

// castagnoli is the polynomial that processors compute in hardware.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// padded rounds the length of a payload up to the alignment.
func padded(n int64) int64 { return (n + alignment - 1) &^ (alignment - 1) }

// size returns the number of bytes of the record in its segment.
func (r record) size() int64 { return recordBytes + padded(int64(r.payload)) }

// entryBytes returns the number of bytes of an entry in its segment.
func entryBytes(e Entry) int64 {
	return recordBytes + padded(int64(len(e.Data))+int64(len(e.Extensions)))
}

// appendRecord appends the encoded r and its payload to b. It sets the lengths and checksums.
func appendRecord(b []byte, r record, data, extensions []byte, seed uint32) []byte {
	start := len(b)
	r.payload = uint32(len(data) + len(extensions))
	r.extensions = uint32(len(extensions))
	b = append(b, make([]byte, recordBytes)...)
	b = append(b, data...)
	b = append(b, extensions...)
	b = append(b, make([]byte, padded(int64(r.payload))-int64(r.payload))...)
	r.sum = crc32.Update(seed, castagnoli, b[start+recordBytes:])
	putRecord(b[start:start+recordBytes], r, seed)
	return b
}

// putRecord encodes the header r into b.
func putRecord(b []byte, r record, seed uint32) {
	le := binary.LittleEndian
	le.PutUint32(b[4:], r.sum)
	le.PutUint32(b[8:], r.payload)
	le.PutUint32(b[12:], r.extensions)
	b[16] = byte(r.kind)
	if r.final {
		b[17] = flagFinal
	}
	b[18] = r.entryKind
	le.PutUint64(b[24:], r.batch)
	le.PutUint64(b[32:], r.index)
	le.PutUint64(b[40:], r.term)
	le.PutUint64(b[48:], uint64(r.time))
	le.PutUint32(b[0:], crc32.Update(seed, castagnoli, b[4:recordBytes]))
}

// parseRecord decodes the header at the start of b. It returns false if there is no valid one. The
// cheap checks come first: searchLaterBatches calls it for every eighth byte of a segment.
func parseRecord(b []byte, seed uint32) (record, bool) {
	if len(b) < recordBytes || b[16] < byte(recordEntry) || b[16] > byte(recordClose) ||
		b[17]&^flagFinal != 0 || b[19] != 0 || b[20]|b[21]|b[22]|b[23] != 0 {
		return record{}, false
	}
	le := binary.LittleEndian
	r := record{
		kind:       recordKind(b[16]),
		final:      b[17]&flagFinal != 0,
		entryKind:  b[18],
		sum:        le.Uint32(b[4:]),
		payload:    le.Uint32(b[8:]),
		extensions: le.Uint32(b[12:]),
		batch:      le.Uint64(b[24:]),
		index:      le.Uint64(b[32:]),
		term:       le.Uint64(b[40:]),
		time:       int64(le.Uint64(b[48:])),
	}
	if r.payload > payloadMax || r.extensions > r.payload {
		return record{}, false
	}
	return r, le.Uint32(b) == crc32.Update(seed, castagnoli, b[4:recordBytes])
}

// parseRecordAndPayload decodes the record at the start of b and returns it with its payload,
// without the padding. It allocates nothing.
func parseRecordAndPayload(b []byte, seed uint32) (record, []byte, bool) {
	r, ok := parseRecord(b, seed)
	if !ok || r.size() > int64(len(b)) {
		return record{}, nil, false
	}
	payload := b[recordBytes:r.size()]
	if r.sum != crc32.Update(seed, castagnoli, payload) {
		return record{}, nil, false
	}
	return r, payload[:r.payload], true
}

// entry returns the entry in a record of that type. It shares payload.
func (r record) entry(payload []byte) Entry {
	split := r.payload - r.extensions
	e := Entry{Index: r.index, Term: r.term, Kind: r.entryKind, Time: r.time}
	if split > 0 {
		e.Data = payload[:split:split]
	}
	if r.extensions > 0 {
		e.Extensions = payload[split:]
	}
	return e
}

// segmentHeader holds the variable fields of a segment header.
type segmentHeader struct {
	group, sequence, salt uint64
	// size is the size of the file when it was created, 0 if unknown.
	size uint32
}

// encode returns the header and the seed of the checksums of the records.
func (h segmentHeader) encode() ([]byte, uint32) {
	b := make([]byte, headerBytes)
	copy(b, segmentMagic)
	b[8] = FormatVersion
	le := binary.LittleEndian
	le.PutUint64(b[16:], h.group)
	le.PutUint64(b[24:], h.sequence)
	le.PutUint64(b[32:], h.salt)
	le.PutUint32(b[40:], h.size)
	seed := crc32.Checksum(b[:checksumOffset], castagnoli)
	le.PutUint32(b[checksumOffset:], seed)
	return b, seed
}

// isNewer reports whether a segment header or a vote block has a higher version, and not just a damaged version
// byte: then its checksum would be that of this version.
func isNewer(b []byte, sumOffset int) bool {
	if b[8] <= FormatVersion {
		return false
	}
	repaired := slices.Clone(b[:sumOffset])
	repaired[8] = FormatVersion
	return crc32.Checksum(repaired, castagnoli) != binary.LittleEndian.Uint32(b[sumOffset:])
}

// parseSegmentHeader decodes the header at the start of b and returns it with the seed. The error
// says what is wrong, without the name of the file.
func parseSegmentHeader(b []byte) (segmentHeader, uint32, error) {
	if len(b) < headerBytes || string(b[:8]) != segmentMagic {
		return segmentHeader{}, 0, errors.New("there is no segment header")
	}
	if isNewer(b, checksumOffset) {
		return segmentHeader{}, 0, level.NewerFormat("the segment", int(b[8]), FormatVersion)
	}
	if b[8] != FormatVersion {
		return segmentHeader{}, 0, fmt.Errorf("segment format %d, this program supports %d", b[8], FormatVersion)
	}
	le := binary.LittleEndian
	seed := le.Uint32(b[checksumOffset:])
	if seed != crc32.Checksum(b[:checksumOffset], castagnoli) {
		return segmentHeader{}, 0, errors.New("the checksum of the segment header does not match")
	}
	return segmentHeader{
		group:    le.Uint64(b[16:]),
		sequence: le.Uint64(b[24:]),
		salt:     le.Uint64(b[32:]),
		size:     le.Uint32(b[40:]),
	}, seed, nil
}
