package transport

// After the handshake (hello.go) a connection carries only frames, in both directions. All
// numbers are little-endian.
//
//	offset 0        4        8                 16       17     18
//	       +--------+--------+-----------------+--------+------+-- - - -
//	       | length | crc32c | id              | method | form | body
//	       +--------+--------+-----------------+--------+------+-- - - -
//	       | 4      | 4      | 8               | 1      | 1    | length-10
//
//	length  bytes after the first eight: 10 + the length of the body
//	crc32c  CRC-32C (Castagnoli) of those bytes
//	id      chosen by the dialer, increases by one with each call; an answer
//	        repeats the id of its call; in a ping or pong, 1 reports progress
//	method  number of the handler, in call frames; the Code of the error in
//	        failure frames; 0 in all others
//	form    1 call     dialer to acceptor; on Bulk the header of the stream
//	        2 answer   acceptor to dialer
//	        3 failure  acceptor to dialer: the body is the text of the error
//	        4 ping     on all classes but Bulk it asks for a pong
//	        5 pong     acceptor to dialer
//	        6 chunk    Bulk, dialer to acceptor: the next bytes of the stream
//	        7 end      Bulk, dialer to acceptor: the stream is complete
//	        8 abort    Bulk, dialer to acceptor: the stream failed, the body says why
//
// Example: the call with id 1 of method 7 with the body "hi":
//
//	0c 00 00 00              length 12
//	c9 e5 ac a2              crc32c of the 12 bytes below
//	01 00 00 00 00 00 00 00  id 1
//	07 01                    method 7, form call
//	68 69                    "hi"
//
// A wrong checksum, a length above the limit of the class, an unknown form, or a form that the
// other side may not send ends the connection: either the start of the next frame is unknown, or
// the sender is not a node.

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
)

// form is the type of a frame.
type form uint8

const (
	formCall    form = 1
	formAnswer  form = 2
	formFailure form = 3
	formPing    form = 4
	formPong    form = 5
	formChunk   form = 6
	formEnd     form = 7
	formAbort   form = 8
)

const (
	// framePrefixBytes is the length and the checksum.
	framePrefixBytes = 8
	// frameFixedBytes is what the length counts beside the body.
	frameFixedBytes = 10
	// frameHeaderBytes is everything before the body.
	frameHeaderBytes = framePrefixBytes + frameFixedBytes

	// bodyStepBytes is the most that a declared length alone makes the reader allocate. Beyond it,
	// the reader takes another bodyPiece each time that the last one is full. With the buffer below
	// and some bytes for an error, it is less than 64 KiB.
	bodyStepBytes = 28 << 10

	// readBufferBytes lets one read take many small frames. With eight other members, four classes
	// and both directions it costs 64 x 4 KiB.
	readBufferBytes = 4 << 10
	// pieceBytes is the size of a bodyPiece.
	pieceBytes = 32 << 10
)

// errMalformed is wrapped by the errors of bytes that are not a valid frame.
var errMalformed = errors.New("malformed frame")

// frame is one frame as it arrived.
type frame struct {
	id     uint64
	method Method
	form   form
	body   []byte
}

// checksum returns the CRC-32C of bytes. crc32.MakeTable returns a shared table, and the processor
// computes the checksum where it can.
func checksum(bytes []byte) uint32 {
	return crc32.Checksum(bytes, crc32.MakeTable(crc32.Castagnoli))
}

// appendFrame adds the bytes of f to dst.
func appendFrame(dst []byte, f frame) []byte {
	start := len(dst)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(frameFixedBytes+len(f.body)))
	dst = binary.LittleEndian.AppendUint32(dst, 0) // the checksum, filled below
	dst = binary.LittleEndian.AppendUint64(dst, f.id)
	dst = append(dst, byte(f.method), byte(f.form))
	dst = append(dst, f.body...)
	sum := checksum(dst[start+framePrefixBytes:])
	binary.LittleEndian.PutUint32(dst[start+4:], sum)
	return dst
}

// frameReader reads the frames of one connection.
type frameReader struct {
	source       *bufio.Reader
	bodyBytesMax int
	// inBody is true while next reads the body of a frame.
	inBody bool
}

func newFrameReader(source io.Reader, bodyBytesMax int) *frameReader {
	return &frameReader{source: bufio.NewReaderSize(source, readBufferBytes), bodyBytesMax: bodyBytesMax}
}

// next returns the next frame. Its body uses the memory of spare if it fits. The error is io.EOF
// only if the bytes end between two frames.
func (r *frameReader) next(spare []byte) (frame, error) {
	header, err := r.source.Peek(frameHeaderBytes)
	if err != nil {
		if len(header) > 0 && errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return frame{}, err
	}
	length := binary.LittleEndian.Uint32(header)
	if length < frameFixedBytes || int64(length) > int64(frameFixedBytes+r.bodyBytesMax) {
		return frame{}, fmt.Errorf("%w: length %d, limit %d", errMalformed, length, frameFixedBytes+r.bodyBytesMax)
	}
	want := binary.LittleEndian.Uint32(header[4:])
	f := frame{
		id:     binary.LittleEndian.Uint64(header[8:]),
		method: Method(header[16]),
		form:   form(header[17]),
	}
	sum := checksum(header[framePrefixBytes:])
	r.source.Discard(frameHeaderBytes) // cannot fail after Peek
	r.inBody = true
	f.body, err = readBody(r.source, spare, int(length)-frameFixedBytes)
	r.inBody = false
	if err != nil {
		return frame{}, err
	}
	if sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), f.body); sum != want {
		return frame{}, fmt.Errorf("%w: checksum is %08x, want %08x", errMalformed, want, sum)
	}
	return f, nil
}

// readBody reads length bytes, into spare if they fit. It allocates for the bytes that have
// arrived, not for the declared length: at most twice the length, and until all have arrived at
// most one piece more than their number.
func readBody(source io.Reader, spare []byte, length int) ([]byte, error) {
	if length <= cap(spare) {
		return readInto(source, spare[:length])
	}
	first, err := readInto(source, make([]byte, min(length, bodyStepBytes)))
	if err != nil || len(first) == length {
		return first, err
	}
	pieces := [][]byte{first}
	defer func() {
		for _, piece := range pieces[1:] {
			sparePieces.Put((*bodyPiece)(piece[:cap(piece)]))
		}
	}()
	for left := length - len(first); left > 0; left -= pieceBytes {
		piece, err := readInto(source, sparePieces.Get().(*bodyPiece)[:min(left, pieceBytes)])
		if err != nil {
			return nil, err
		}
		pieces = append(pieces, piece)
	}
	return bytes.Join(pieces, nil), nil
}

// bodyPiece holds a part of a body until all has arrived. At this size, a read does not pass through the buffer.
type bodyPiece [pieceBytes]byte

var sparePieces = sync.Pool{New: func() any { return new(bodyPiece) }}

// readInto fills body.
func readInto(source io.Reader, body []byte) ([]byte, error) {
	if _, err := io.ReadFull(source, body); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	return body, nil
}
