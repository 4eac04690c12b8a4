package storage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/core"
)

// A snapshot of the state is sent to another node as a stream. Its numbers are little-endian:
//
//	┌──────────────────────┬───────────┬──────┬───────┐
//	│ "QRTSNAP" u8 version │ group u64 │ Meta │ crc32 │   header
//	├─────────┬────────────┼───────────┴──────┴───────┤
//	│ raw u32 │ packed u32 │ crc32  zstd bytes        │   blocks
//	├─────────┴────────────┴───────┬──────────────────┤
//	│ 0 u32   0 u32   0 u32        │                  │   end of the blocks
//	├───────────┬──────────┬───────┴──────────────────┤
//	│ count u64 │ hash u64 │ crc32                    │   trailer
//	└───────────┴──────────┴──────────────────────────┘
//
// A block is compressed; raw and packed are its sizes before and after. It holds records, sorted by
// key over the whole stream: length (uvarint) and key with its space, length (uvarint) and value.
// The trailer holds their number and the xxhash of all their bytes. A crc32 is the CRC32C of the
// bytes before it in the same part, in a block that of the compressed bytes.
//
// Example: the header of group 1 begins with, and the value 2c 01 of the key "hits" in the Data
// space is the record
//
//	51 52 54 53 4e 41 50 04 | 01 00 00 00 00 00 00 00
//	05 64 68 69 74 73 | 02 2c 01
//
// A program refuses a snapshot with a space that it does not know: without it, its state would
// diverge.

const (
	streamMagic = "QRTSNAP"
	// StreamVersion is the version of the format above.
	StreamVersion = 4
	// blockBytes is the size at which a block is full: large enough to compress well, small enough
	// for a frame between nodes.
	blockBytes = 512 << 10
	// blockBytesMax is the maximum size of a block before compression: one byte less than full,
	// plus the largest record.
	blockBytesMax = blockBytes + keyBytesMax + core.StoredBytesMax + 1<<10

	prefixBytes      = len(streamMagic) + 1 + 8
	headerBytes      = prefixBytes + metaBytes + 4
	blockHeaderBytes = 12
	trailerBytes     = 8 + 8 + 4

	// snapshotCacheBytes is by how much a snapshot may fill the block cache. It reads each block once.
	snapshotCacheBytes = 16 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Snapshot is a snapshot of the state as a stream, encoded while it is read. It must be closed.
type Snapshot struct {
	view       *View
	blocks     blockReader
	encoder    blockEncoder
	freeCache  func()
	compressed []byte       // reused
	buffered   bytes.Buffer // encoded, but not read yet
	err        error        // returned after buffered; nil while there is more
}

// blockEncoder is a zstd.Encoder, whose generic types must not reach a user's package: see pebble.go.
type blockEncoder interface {
	EncodeAll(raw, dst []byte) []byte
	Close() error
}

// checksumWriter counts and hashes records.
type checksumWriter struct {
	count uint64
	hash  *xxhash.Digest
}

// Snapshot returns the state of the view as a stream for a raft group. The stream releases the
// view. It fails once the store has RowDamage.
func (v *View) Snapshot(group uint64) (*Snapshot, error) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(blockBytes))
	if err = cmp.Or(err, v.store.RowDamage()); err == nil {
		err = v.acquire()
	}
	if err != nil {
		v.Release()
		return nil, err
	}
	defer v.release()
	s := &Snapshot{view: v, blocks: v.blocks(), encoder: encoder, freeCache: v.store.reserveCache(snapshotCacheBytes)}
	s.buffered.Write(encodeHeader(group, v.meta))
	return s, nil
}

// blockReader reads the records of a snapshot block by block: all spaces but meta, which is in the
// header. No iterator of Pebble is open between two blocks.
type blockReader struct {
	view   *View
	spaces []Space // left to read
	lower  []byte  // first key left to read in spaces[0]; nil for all of it
	sum    checksumWriter
	raw    []byte
}

func (v *View) blocks() blockReader {
	return blockReader{view: v, spaces: spaces[:], sum: checksumWriter{hash: xxhash.New()}}
}

// next returns the records of the next block, none after the last one.
func (c *blockReader) next() ([]byte, error) {
	if err := c.view.acquire(); err != nil {
		return nil, err
	}
	defer c.view.release()
	c.raw = c.raw[:0]
	for len(c.spaces) > 0 && len(c.raw) < blockBytes {
		if err := c.read(); err != nil {
			return nil, c.view.store.noteScanError(err)
		}
	}
	c.sum.write(c.raw)
	return c.raw, nil
}

// read adds records of the first space that is left, until it ends or the block is full.
func (c *blockReader) read() error {
	lower, upper := bounds(c.spaces[0], nil, nil)
	if c.lower != nil {
		lower = c.lower
	}
	var records mergingIter
	for c.view.openIter(&records, lower, upper); records.valid && len(c.raw) < blockBytes; records.next() {
		c.raw = appendRecord(c.raw, records.fullKey, records.value)
		c.sum.count++
	}
	if c.lower = nil; records.valid {
		c.lower = bytes.Clone(records.fullKey)
	} else {
		c.spaces = c.spaces[1:]
	}
	return records.close()
}

// Meta describes the state in the snapshot.
func (s *Snapshot) Meta() Meta { return s.view.meta }

// View returns the state in the snapshot, which is valid until Close.
func (s *Snapshot) View() *View { return s.view }

func encodeHeader(group uint64, m Meta) []byte {
	head := append([]byte(streamMagic), StreamVersion)
	head = binary.LittleEndian.AppendUint64(head, group)
	head = m.append(head)
	return binary.LittleEndian.AppendUint32(head, crc32.Checksum(head, castagnoli))
}

// Read implements io.Reader.
func (s *Snapshot) Read(p []byte) (int, error) {
	for s.buffered.Len() == 0 && s.err == nil {
		if err := s.nextBlock(); err != nil {
			s.err = fmt.Errorf("read state for a snapshot: %w", err)
		}
	}
	if s.buffered.Len() == 0 {
		return 0, s.err
	}
	return s.buffered.Read(p)
}

// nextBlock encodes the next block or the trailer.
func (s *Snapshot) nextBlock() error {
	raw, err := s.blocks.next()
	if err = cmp.Or(err, s.view.store.RowDamage()); err != nil {
		return err
	}
	if len(raw) == 0 {
		s.trailer()
		return nil
	}
	invariant.Must(len(raw) <= blockBytesMax, "a block is not larger than a receiver accepts")
	s.compressed = s.encoder.EncodeAll(raw, s.compressed[:0])
	var head [blockHeaderBytes]byte
	binary.LittleEndian.PutUint32(head[0:], uint32(len(raw)))
	binary.LittleEndian.PutUint32(head[4:], uint32(len(s.compressed)))
	binary.LittleEndian.PutUint32(head[8:], crc32.Checksum(s.compressed, castagnoli))
	s.buffered.Write(head[:])
	s.buffered.Write(s.compressed)
	return nil
}

func (s *Snapshot) trailer() {
	s.err = io.EOF
	s.buffered.Write(make([]byte, blockHeaderBytes))
	tail := binary.LittleEndian.AppendUint64(nil, s.blocks.sum.count)
	tail = binary.LittleEndian.AppendUint64(tail, s.blocks.sum.hash.Sum64())
	s.buffered.Write(binary.LittleEndian.AppendUint32(tail, crc32.Checksum(tail, castagnoli)))
}

// Close releases the view.
func (s *Snapshot) Close() error {
	s.freeCache()
	s.view.Release()
	return s.encoder.Close()
}

func (s *checksumWriter) write(raw []byte) {
	// A Digest never fails to write.
	_, _ = s.hash.Write(raw)
}

func appendRecord(dst, key, value []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(key)))
	dst = append(dst, key...)
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	return append(dst, value...)
}

// ContentHash reads the whole view and returns the hash of its keys and values. It is the hash in
// the trailer of a Snapshot.
func (v *View) ContentHash() (uint64, error) { return v.ContentHashContext(context.Background()) }

// ContentHashContext is ContentHash, but gives up when ctx ends.
func (v *View) ContentHashContext(ctx context.Context) (uint64, error) {
	if err := v.acquire(); err != nil {
		return 0, err
	}
	defer v.store.reserveCache(snapshotCacheBytes)()
	v.release()
	c := v.blocks()
	for ctx.Err() == nil {
		if raw, err := c.next(); err != nil || len(raw) == 0 {
			return c.sum.hash.Sum64(), err
		}
	}
	return 0, ctx.Err()
}
