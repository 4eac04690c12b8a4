package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/level"
)

// decoder decodes a snapshot. It does not trust the sender. Memory for the compressed bytes of a
// block grows as they arrive, whatever size is announced, to at most twice their size plus 64 KiB.
// The buffer for the raw bytes is allocated only after the checksum has matched, with the announced
// size, which is at most blockBytesMax; a block that decompresses to more is refused.
type decoder struct {
	in    io.Reader
	bytes int64 // number of bytes read from in
	sum   checksumWriter
	last  []byte // key of the previous record
	// spaces counts the records of each space.
	spaces map[Space]uint64

	// zstd is nil before the first block.
	zstd blockDecoder
	// compressed and raw are reused for every block.
	compressed, raw []byte
}

// blockDecoder is a zstd.Decoder, hidden as blockEncoder is.
type blockDecoder interface {
	DecodeAll(compressed, dst []byte) ([]byte, error)
	Close()
}

const (
	// readBytesStep is the memory that is allocated before the first byte of a block arrives.
	readBytesStep = 32 << 10
	// compressedBytesMax is the maximum size of a compressed block. Incompressible data grows by a
	// few bytes in each 128 KiB.
	compressedBytesMax = blockBytesMax + blockBytesMax/64
)

func newDecoder(in io.Reader) *decoder {
	return &decoder{in: in, sum: checksumWriter{hash: xxhash.New()}, spaces: make(map[Space]uint64)}
}

// close frees the memory of the decoder, which cannot be used any more.
func (d *decoder) close() {
	if d.zstd != nil {
		d.zstd.Close()
	}
}

// decode reads a whole snapshot. It passes the records of each block to store, which decodes them
// with record and must not keep them.
func (d *decoder) decode(group uint64, store func(raw []byte) error) (Meta, error) {
	m, err := d.header(group)
	if err != nil {
		return Meta{}, err
	}
	for {
		raw, err := d.block()
		if err != nil {
			return Meta{}, err
		}
		if raw == nil {
			break
		}
		if err := store(raw); err != nil {
			return Meta{}, err
		}
	}
	if err := d.trailer(); err != nil {
		return Meta{}, err
	}
	if n, ages := d.spaces[Replies]+d.spaces[UserReplies], d.spaces[RepliesByAge]; n != m.CachedReplies || n > ages || n != ages && m.Sessions == 0 {
		return Meta{}, fmt.Errorf("there are %d cached replies and %d keys for their ages, but the header says %d", n, ages, m.CachedReplies)
	}
	if n := d.spaces[Sessions]; n != m.Sessions {
		return Meta{}, fmt.Errorf("there are %d keys of sessions, but the header says %d", n, m.Sessions)
	}
	if n, queue := d.spaces[Expiry], d.spaces[ExpiryQueue]; n != m.ExpiringKeys || n != queue {
		return Meta{}, fmt.Errorf("there are %d keys that expire and %d in the queue, but the header says %d", n, queue, m.ExpiringKeys)
	}
	return m, nil
}

// The keys in the Data space under which package statemachine stores the number of voters, and the removed members.
const (
	VotersKey   = "\x00voters"
	RemovalsKey = "\x00removals"
)

// IsMembershipKey reports whether a key of the Data space, without the byte of that space, is one of those keys.
func IsMembershipKey(key []byte) bool { return string(key) == VotersKey || string(key) == RemovalsKey }

// Contents describes a snapshot that was read to its end.
type Contents struct {
	Meta
	// Keys is the number of keys in the Data space, without the record of shapes and the keys of the membership.
	Keys uint64
	// Hash is the View.ContentHash of the state.
	Hash uint64
}

// Verify reads a snapshot to its end, and returns an error unless Restore would accept it and
// nothing follows it.
func Verify(group uint64, r io.Reader) (Contents, error) {
	in := newDecoder(r)
	defer in.close()
	var records uint64
	m, err := in.decode(group, func(raw []byte) (err error) {
		for len(raw) > 0 && err == nil {
			var key []byte
			key, _, raw, err = in.record(raw)
			if isShape(key) || len(key) > 0 && Space(key[0]) == Data && IsMembershipKey(key[1:]) {
				records++
			}
		}
		return err
	})
	if err == nil {
		err = ExpectEnd(r)
	}
	return Contents{m, in.spaces[Data] - records, in.sum.hash.Sum64()}, err
}

// ExpectEnd returns an error if anything follows a snapshot.
func ExpectEnd(r io.Reader) error {
	if extra, err := io.ReadFull(r, make([]byte, 1)); extra > 0 || err != io.EOF {
		return errors.Join(errors.New("unexpected data after the end of the snapshot"), err)
	}
	return nil
}

// readChecked reads a part that ends with its checksum. The first have bytes of it were read
// before.
func (d *decoder) readChecked(part []byte, have int) ([]byte, error) {
	if err := d.read(part[have:]); err != nil {
		return nil, err
	}
	body := part[:len(part)-4]
	if binary.LittleEndian.Uint32(part[len(body):]) != crc32.Checksum(body, castagnoli) {
		return nil, errors.New("a checksum does not match")
	}
	return body, nil
}

// read fills part.
func (d *decoder) read(part []byte) error {
	got, err := io.ReadFull(d.in, part)
	d.bytes += int64(got)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// ReadMeta reads the header of a snapshot of a group, and no more.
func ReadMeta(group uint64, r io.Reader) (Meta, error) { return (&decoder{in: r}).header(group) }

func (d *decoder) header(group uint64) (Meta, error) {
	part := make([]byte, headerBytes)
	if err := d.read(part[:prefixBytes]); err != nil {
		return Meta{}, err
	}
	// Check this before the rest: another version may have a header of another length.
	magic, version := string(part[:len(streamMagic)]), int(part[len(streamMagic)])
	if magic == streamMagic && version > StreamVersion {
		return Meta{}, level.NewerFormat("the snapshot", version, StreamVersion)
	}
	if magic != streamMagic || version != StreamVersion {
		return Meta{}, errors.New("not a snapshot, or one of another version")
	}
	head, err := d.readChecked(part, prefixBytes)
	if err != nil {
		return Meta{}, err
	}
	if got := binary.LittleEndian.Uint64(head[len(streamMagic)+1:]); got != group {
		return Meta{}, fmt.Errorf("the snapshot is of group %d, not of %d", got, group)
	}
	return readMeta(head[prefixBytes:])
}

// block returns the records of the next block, nil after the last one.
func (d *decoder) block() ([]byte, error) {
	var head [blockHeaderBytes]byte
	if err := d.read(head[:]); err != nil {
		return nil, err
	}
	if head == [blockHeaderBytes]byte{} {
		return nil, nil
	}
	rawBytes := binary.LittleEndian.Uint32(head[0:])
	packedBytes := binary.LittleEndian.Uint32(head[4:])
	if rawBytes == 0 {
		return nil, errors.New("a block is empty")
	}
	if rawBytes > blockBytesMax || packedBytes > compressedBytesMax {
		return nil, fmt.Errorf("a block of %d bytes is over the limit of %d", max(rawBytes, packedBytes), blockBytesMax)
	}
	if err := d.readCompressed(int(packedBytes)); err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint32(head[8:]) != crc32.Checksum(d.compressed, castagnoli) {
		return nil, errors.New("the checksum of a block does not match")
	}
	if err := d.decompress(int(rawBytes)); err != nil {
		return nil, err
	}
	d.sum.write(d.raw)
	return d.raw, nil
}

// readCompressed reads n bytes into d.compressed. If it has to grow, it reads them in steps first,
// so that announcing a size allocates nothing.
func (d *decoder) readCompressed(n int) error {
	if n <= cap(d.compressed) {
		d.compressed = d.compressed[:n]
		return d.read(d.compressed)
	}
	var parts [][]byte
	for rest := n; rest > 0; {
		part := make([]byte, min(rest, readBytesStep))
		if err := d.read(part); err != nil {
			return err
		}
		parts = append(parts, part)
		rest -= len(part)
	}
	d.compressed = slices.Concat(parts...)
	return nil
}

// decompress decompresses d.compressed into d.raw, which must become n bytes long.
func (d *decoder) decompress(n int) error {
	if d.zstd == nil {
		blocks, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxMemory(blockBytesMax), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return err
		}
		d.zstd = blocks
	}
	if n > cap(d.raw) {
		// At least double it: blocks that grow by a byte each would need a new buffer every time.
		d.raw = make([]byte, 0, min(max(n, 2*cap(d.raw)), blockBytesMax))
	}
	raw, err := d.zstd.DecodeAll(d.compressed, d.raw[:0:n])
	if err != nil {
		return fmt.Errorf("decompress a block to %d bytes: %w", n, err)
	}
	if len(raw) != n {
		return fmt.Errorf("a block decompresses to %d bytes, not to %d", len(raw), n)
	}
	d.raw = d.raw[:n]
	invariant.Must(&raw[0] == &d.raw[0], "a block is decompressed into the buffer that was allocated for it")
	return nil
}

// record decodes the first of the records in raw and returns the others as rest.
func (d *decoder) record(raw []byte) (key, value, rest []byte, err error) {
	key, rest, sound := readBytes(raw)
	if !sound || len(key) == 0 {
		return nil, nil, nil, errors.New("a record is damaged")
	}
	if value, rest, sound = readBytes(rest); !sound {
		return nil, nil, nil, errors.New("a record is damaged")
	}
	if !withinLimits(key, len(value)) {
		return nil, nil, nil, fmt.Errorf("a record of kind %q with a key of %d bytes and a value of %d bytes is unknown; a newer version may have written it",
			key[0], len(key)-1, len(value))
	}
	if bytes.Compare(d.last, key) >= 0 {
		return nil, nil, nil, errors.New("a record is out of order")
	}
	d.last = append(d.last[:0], key...)
	d.sum.count++
	d.spaces[Space(key[0])]++
	return key, value, rest, nil
}

// readBytes reads a length as uvarint, and as many bytes.
func readBytes(raw []byte) (part, rest []byte, ok bool) {
	n, size := binary.Uvarint(raw)
	if size <= 0 || n > uint64(len(raw)-size) {
		return nil, nil, false
	}
	return raw[size : size+int(n)], raw[size+int(n):], true
}

func (d *decoder) trailer() error {
	tail, err := d.readChecked(make([]byte, trailerBytes), 0)
	if err != nil {
		return err
	}
	if count := binary.LittleEndian.Uint64(tail); count != d.sum.count {
		return fmt.Errorf("%d records arrived of %d", d.sum.count, count)
	}
	if binary.LittleEndian.Uint64(tail[8:]) != d.sum.hash.Sum64() {
		return errors.New("the hash of the records does not match")
	}
	return nil
}
