package resp

import (
	"bytes"
	"errors"
	"io"
	"slices"
)

const (
	// chunkBytesMin is the memory of an idle connection that has sent something: 4 KiB x 10,000
	// connections are 40 MiB.
	chunkBytesMin = 4 << 10
	// chunkBytesMax is the most that one read takes, unless it is wide (widen.go): about 800 calls of 40 bytes. A busy connection
	// keeps one such chunk: 5,000 of them are 160 MiB.
	chunkBytesMax = 32 << 10
	// emptyReadsMax bounds how often a source may return neither bytes nor an error.
	emptyReadsMax = 100
)

// position is a position in the chunks of a buffer.
type position struct {
	chunk, offset int
}

// buffer holds the bytes that have arrived and were not returned yet. It grows by chunks, so that
// nothing is copied when it grows, and a chunk is never much larger than what has arrived before
// it.
//
//	chunks   [ . . s = = = m - ] [ - - - - - - n ] [ - - - _ _ _ ]
//	               │       │                   │           └ free
//	               │       │                   └ next: not scanned from here on
//	               │       └ mark: start of an incomplete call or reply
//	               └ start: complete, but not returned yet
type buffer struct {
	source io.Reader
	chunks [][]byte // only the last one has free capacity

	// Invariant: start <= mark <= next.
	start, mark, next position

	// chunkBytes is the size of the next chunk. It doubles when a chunk is full.
	chunkBytes int
	// lastBytes is the size of the last read, and filled whether it filled its chunk.
	lastBytes int
	filled    bool
	// err is an error that the source returned together with bytes. It is reported later.
	err error
	// scannedBytes counts the bytes that were scanned.
	scannedBytes int
}

func newBuffer(source io.Reader) buffer {
	return buffer{source: source, chunkBytes: chunkBytesMin}
}

// unscanned returns the rest of a chunk that is not scanned yet. It is empty only if everything is
// scanned.
func (b *buffer) unscanned() []byte {
	for b.next.chunk < len(b.chunks) {
		if piece := b.chunks[b.next.chunk][b.next.offset:]; len(piece) > 0 {
			return piece
		}
		if b.next.chunk == len(b.chunks)-1 {
			break
		}
		b.next = position{chunk: b.next.chunk + 1}
	}
	return nil
}

// scanned marks n bytes of what unscanned returned as scanned.
func (b *buffer) scanned(n int) {
	b.next.offset += n
	b.scannedBytes += n
}

// whole marks everything scanned as complete.
func (b *buffer) whole() { b.mark = b.next }

// partial reports whether an incomplete call or reply has begun to arrive.
func (b *buffer) partial() bool { return b.mark != b.next }

// empty reports whether everything that has arrived was complete and is released.
func (b *buffer) empty() bool {
	return b.start == b.mark && !b.partial() && len(b.unscanned()) == 0 && b.err == nil
}

// shrink frees the chunks of an empty buffer.
func (b *buffer) shrink() {
	b.chunks, b.start, b.mark, b.next = nil, position{}, position{}, position{}
	b.chunkBytes = chunkBytesMin
}

// release drops what is complete. Slices of it must not be used any more.
func (b *buffer) release() {
	drop := b.mark.chunk
	b.mark.chunk -= drop
	b.next.chunk -= drop
	b.chunks = slices.Delete(b.chunks, 0, drop)
	b.start = b.mark
}

// fill waits for more bytes. It returns an error of the source only after all bytes before it.
func (b *buffer) fill() error {
	if err := b.err; err != nil {
		b.err = nil
		return b.ended(err)
	}
	b.grow()
	last := &b.chunks[len(b.chunks)-1]
	for range emptyReadsMax {
		n, err := b.source.Read((*last)[len(*last):cap(*last)])
		*last = (*last)[:len(*last)+n]
		if n > 0 {
			b.err, b.lastBytes, b.filled = err, n, len(*last) == cap(*last)
			if b.filled && b.chunkBytes < chunkBytesMax {
				b.chunkBytes = min(2*b.chunkBytes, chunkBytesMax)
			}
			return nil
		}
		if err != nil {
			return b.ended(err)
		}
	}
	return io.ErrNoProgress
}

// ended returns io.ErrUnexpectedEOF instead of io.EOF within a call or reply.
func (b *buffer) ended(err error) error {
	if errors.Is(err, io.EOF) && b.partial() {
		return io.ErrUnexpectedEOF
	}
	return err
}

// grow makes free space in the last chunk. It is called only when nothing is complete, so a byte is
// moved at most once: the first call has put the remaining bytes at the front.
func (b *buffer) grow() {
	if len(b.chunks) == 1 && b.start.offset > 0 {
		into := b.chunks[0][:0]
		if b.chunkBytes >= chunkBytesMax && cap(into) < b.chunkBytes {
			into = make([]byte, 0, b.chunkBytes)
		}
		b.chunks[0] = append(into, b.chunks[0][b.start.offset:]...)
		b.next.offset -= b.start.offset
		b.start, b.mark = position{}, position{}
	}
	if len(b.chunks) == 1 && len(b.chunks[0]) == 0 && cap(b.chunks[0]) < b.chunkBytes {
		b.chunks = b.chunks[:0]
	}
	if n := len(b.chunks); n == 0 || len(b.chunks[n-1]) == cap(b.chunks[n-1]) {
		b.chunks = append(b.chunks, make([]byte, 0, b.chunkBytes))
	}
}

// from returns a cursor at a position.
func (b *buffer) from(at position) cursor {
	return cursor{piece: b.chunks[at.chunk][at.offset:], more: b.chunks[at.chunk+1:]}
}

// cursor reads bytes for the second time, when all that it will read has arrived.
type cursor struct {
	piece []byte // what follows, up to the end of a chunk
	more  [][]byte
}

// ahead returns the following bytes up to the end of a chunk, and at least one.
func (c *cursor) ahead() []byte {
	for len(c.piece) == 0 {
		c.piece, c.more = c.more[0], c.more[1:]
	}
	return c.piece
}

// number reads a line of a marker and a number.
func (c *cursor) number() int64 {
	if n, size, ok := shortNumber(c.piece); ok {
		c.piece = c.piece[size:]
		return n
	}
	var h header
	for {
		n, done := h.read(c.ahead())
		c.piece = c.piece[n:]
		if done {
			value, _ := h.number()
			return value
		}
	}
}

// appendTo appends the next n bytes to dst.
func (c *cursor) appendTo(dst []byte, n int) []byte {
	for n > 0 {
		piece := c.ahead()
		piece = piece[:min(n, len(piece))]
		dst = append(dst, piece...)
		c.piece = c.piece[len(piece):]
		n -= len(piece)
	}
	return dst
}

// skip skips the next n bytes.
func (c *cursor) skip(n int) {
	for n > 0 {
		size := min(n, len(c.ahead()))
		c.piece = c.piece[size:]
		n -= size
	}
}

// until returns the bytes before end and skips end, or returns all bytes. It copies them only if
// they cross a chunk boundary.
func (c *cursor) until(end byte) []byte {
	if i := bytes.IndexByte(c.piece, end); i >= 0 {
		line := c.piece[:i]
		c.piece = c.piece[i+1:]
		return line
	}
	size, found := len(c.piece), false
	for _, piece := range c.more {
		i := bytes.IndexByte(piece, end)
		if found = i >= 0; found {
			size += i
			break
		}
		size += len(piece)
	}
	line := c.appendTo(make([]byte, 0, size), size)
	if found {
		c.skip(1)
	}
	return line
}
