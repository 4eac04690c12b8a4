package wal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"runtime"
	"testing"
)

// TestParseRecord_Allocations limits the cost of a damaged length.
func TestParseRecord_Allocations(t *testing.T) {
	b := appendRecord(nil, record{kind: recordEntry, batch: 1}, []byte("data"), nil, 0)
	for _, length := range []uint32{4, 5, 1 << 20, payloadMax, 1<<32 - 1} {
		binary.LittleEndian.PutUint32(b[8:], length)
		binary.LittleEndian.PutUint32(b, crc32.Update(0, castagnoli, b[4:recordBytes]))
		if n := testing.AllocsPerRun(10, func() { parseRecordAndPayload(b, 0) }); n != 0 {
			t.Errorf("%v allocations at length %d", n, length)
		}
	}
}

// FuzzRecord decodes arbitrary bytes. It fixes the checksums first, so that the fuzzer reaches the
// code after them. A decoded record must encode to the same bytes.
func FuzzRecord(f *testing.F) {
	const seed = 0xfeedbeef
	f.Add([]byte{}, uint8(0))
	f.Add(make([]byte, recordBytes), uint8(3))
	for kind := recordEntry; kind <= recordClose; kind++ {
		r := record{kind: kind, final: true, entryKind: 2, batch: 3, index: 4, term: 5, time: -6}
		f.Add(appendRecord(nil, r, []byte("data"), []byte("extensions"), seed), uint8(0))
		f.Add(appendRecord(nil, r, nil, nil, seed), uint8(3))
	}
	f.Fuzz(func(t *testing.T, b []byte, repair uint8) {
		if repair&1 != 0 && len(b) >= recordBytes {
			size := min(recordBytes+padded(int64(binary.LittleEndian.Uint32(b[8:]))), int64(len(b)))
			binary.LittleEndian.PutUint32(b[4:], crc32.Update(seed, castagnoli, b[recordBytes:size]))
		}
		if repair&2 != 0 && len(b) >= recordBytes {
			binary.LittleEndian.PutUint32(b, crc32.Update(seed, castagnoli, b[4:recordBytes]))
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r, payload, ok := parseRecordAndPayload(b, seed)
		e := r.entry(payload)
		runtime.ReadMemStats(&after)
		// Parsing allocates nothing, but other goroutines may allocate a little.
		if n := after.TotalAlloc - before.TotalAlloc; n > 64<<10 {
			t.Fatalf("parsing %d bytes allocated %d", len(b), n)
		}
		if !ok {
			return
		}
		again := appendRecord(nil, r, e.Data, e.Extensions, seed)
		// The padding of the payload is not part of the record, although its checksum is.
		filled := int64(recordBytes) + int64(r.payload)
		if filled == r.size() && !bytes.Equal(again, b[:r.size()]) {
			t.Fatalf("%x decodes to %+v, which encodes to %x", b[:r.size()], r, again)
		}
		if int64(len(again)) != r.size() || !bytes.Equal(again[8:filled], b[8:filled]) {
			t.Fatalf("%x decodes to %+v, which encodes to %x", b[:r.size()], r, again)
		}
	})
}

// FuzzVoteBlock decodes arbitrary blocks with a valid checksum.
func FuzzVoteBlock(f *testing.F) {
	f.Add(voteBlock{group: 1, sequence: 2, hasSegments: true, vote: Vote{3, 3, []byte("n1")}}.encode())
	f.Add(voteBlock{}.encode())
	f.Add([]byte(voteMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == voteBlockBytes {
			binary.LittleEndian.PutUint32(b[voteSumOffset:], crc32.Checksum(b[:voteSumOffset], castagnoli))
		}
		v, err := parseVoteBlock(b)
		if err != nil {
			return
		}
		again, err := parseVoteBlock(v.encode())
		if err != nil || !again.vote.equal(v.vote) || again.sequence != v.sequence || again.group != v.group || again.hasSegments != v.hasSegments {
			t.Fatalf("%+v became %+v: %v", v, again, err)
		}
	})
}

// FuzzSegment replays a segment with an arbitrary body in which one record has a valid checksum. It
// may return an error, but must not panic.
func FuzzSegment(f *testing.F) {
	header, seed := segmentHeader{group: 1, sequence: 1, salt: 1}.encode()
	body := appendRecord(nil, record{kind: recordOpen, final: true, batch: 1}, nil, nil, seed)
	body = appendRecord(body, record{kind: recordEntry, batch: 2, index: 9}, []byte("nine"), nil, seed)
	body = appendRecord(body, record{kind: recordEntry, final: true, batch: 2, index: 10}, []byte("ten"), nil, seed)
	body = appendRecord(body, record{kind: recordTruncateFront, final: true, batch: 3, index: 10, term: 10}, nil, nil, seed)
	body = appendRecord(body, record{kind: recordTruncateBack, final: true, batch: 4, index: 9, term: 10}, nil, nil, seed)
	for at := 0; at < len(body); at += 8 {
		f.Add(body, uint16(at), true)
	}
	f.Fuzz(func(t *testing.T, body []byte, at uint16, whole bool) {
		data := append(bytes.Clone(header), body...)
		if b := data[min(int(at)+headerBytes, len(data)):]; len(b) >= recordBytes {
			binary.LittleEndian.PutUint32(b, crc32.Update(seed, castagnoli, b[4:recordBytes]))
		}
		s := &segment{sequence: 1, path: "fuzz", seed: seed}
		p := replay{index: &index{}, complete: whole, anchor: s, offset: headerBytes}
		file := &window{segment: s, size: int64(len(data)), held: data}
		p.last = firstBatch(file, whole)
		end, err := p.replayFrom(0, s, file, headerBytes)
		if err == nil {
			err = p.searchLaterBatches(s, file, end)
		}
		if err == nil && (p.offset > int64(len(data)) || end > int64(len(data))) {
			t.Fatalf("replay stopped at %d and %d of %d", p.offset, end, len(data))
		}
	})
}
