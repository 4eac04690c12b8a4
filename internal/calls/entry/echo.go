package entry

import (
	"encoding/binary"
	"errors"
	"math/bits"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/values"
)

// An echo is a reply without the bytes that repeat the arguments of its call, such as the value that PUT returns. Whoever
// reads a stored reply has the call too: a retry brings it, and a follower holds the calls that it has forwarded. An echo
// is never sent as the answer to a call.
//
//	┌─────────┬─────────┬────────────┬─────────┬─────────┬────────────┬───
//	│ kind    │ length  │ literal    │ count   │ offset  │ literal    │ …
//	│ u8 = 3  │ uvarint │ len, bytes │ uvarint │ uvarint │ len, bytes │
//	└─────────┴─────────┴────────────┴─────────┴─────────┴────────────┴───
//
// The length is that of everything after it. The encoded reply (reply.go) is the first literal, then count bytes of the
// source from the offset on, then the next literal, and so on. The source is all arguments, each encoded as a value of
// bytes. So a list that repeats many short arguments takes one copy. The format does not depend on the types of the
// operation, which the release that answers a retry may not know.
//
// Example: the reply "a long value" at revision 17, to a call with the arguments "key" and "a long value":
//
//	03 06 | 02 00 11 | 0e 05 | 00

const (
	// blockBytes is the length of the shortest copy.
	blockBytes = 8
	// echoedBytesMax bounds the reply that an echo stands for. No larger reply is cached.
	echoedBytesMax = core.StoredBytesMax
	// slotBitsMin makes the table large enough that the few blocks of a small call rarely collide.
	slotBitsMin = 8
	// keptBytesMax is the size of the source up to which an EchoEncoder reuses its memory.
	keptBytesMax = 64 << 10
	// After each skipBytes without a match, the search advances one byte more at a time. A long match is still found, and is
	// then extended backwards.
	skipBytes = 256
)

// EchoEncoder turns replies into echoes. The zero value is ready for use.
type EchoEncoder struct {
	source, pieces []byte
	// slots is a hash table of blocks of the source. A slot holds the offset of a block plus one, or 0.
	slots []uint32
}

// Shorten replaces the encoded reply in data[from:] by its echo, if that is shorter. It takes linear time.
func (e *EchoEncoder) Shorten(data []byte, from int, args [][]byte) []byte {
	whole := data[from:]
	if len(whole) > echoedBytesMax || !hasText(whole) {
		return data
	}
	e.index(args)
	pieces := e.split(whole)
	var buf [1 + binary.MaxVarintLen64]byte
	header := binary.AppendUvarint(append(buf[:0], replyEcho), uint64(len(pieces)))
	if len(header)+len(pieces) < len(whole) {
		data = append(append(data[:from], header...), pieces...)
	}
	if max(cap(e.source), cap(e.pieces)) > keptBytesMax {
		*e = EchoEncoder{}
	}
	return data
}

// hasText reports whether an encoded reply may hold text. Most replies are numbers, which need no search.
func hasText(whole []byte) bool {
	if whole[0] != replyValue {
		return true
	}
	_, size := binary.Uvarint(whole[1:])
	kind := values.Kind(whole[1+size])
	return len(whole) > 1+size+blockBytes && (kind == values.KindBytes || kind == values.KindList || kind == values.KindMap)
}

// appendSource appends an argument to a source.
func appendSource(source, arg []byte) []byte {
	return appendBytes(append(source, byte(values.KindBytes)), arg)
}

// index builds the source of some arguments, and the table of its blocks.
func (e *EchoEncoder) index(args [][]byte) {
	size := 0
	for _, arg := range args {
		size += 2 + len(arg)
	}
	count := 1 << max(slotBitsMin, bits.Len(uint(size/blockBytes)))
	e.slots = append(e.slots[:0], make([]uint32, count)...)
	e.source = e.source[:0]
	next := 0
	for _, arg := range args {
		start := len(e.source)
		e.source = appendSource(e.source, arg)
		if len(e.source)-start >= blockBytes {
			next = start // so that even an argument of one block is found
		}
		for ; next+blockBytes <= len(e.source); next += blockBytes {
			// Of equal blocks the first one stays, because it gives the longest copy from a run.
			if slot := e.slotOf(e.source[next:]); *slot == 0 {
				*slot = uint32(next + 1)
			}
		}
	}
}

// slotOf returns the slot of the block with which data begins.
func (e *EchoEncoder) slotOf(data []byte) *uint32 {
	const golden = 0x9e3779b97f4a7c15 // Fibonacci hashing: the top bits of the product
	slot, _ := bits.Mul64(binary.LittleEndian.Uint64(data)*golden, uint64(len(e.slots)))
	return &e.slots[slot]
}

// split returns the literals and copies that make an encoded reply.
func (e *EchoEncoder) split(whole []byte) []byte {
	e.pieces = e.pieces[:0]
	done := 0 // the pieces make whole[:done]
	for at := 0; at+blockBytes <= len(whole); {
		offset := int(*e.slotOf(whole[at:])) - 1
		if offset < 0 || string(e.source[offset:offset+blockBytes]) != string(whole[at:at+blockBytes]) {
			at += 1 + (at-done)/skipBytes
			continue
		}
		before := commonSuffix(e.source[:offset], whole[done:at])
		after := commonPrefix(e.source[offset:], whole[at:])
		e.pieces = appendBytes(e.pieces, whole[done:at-before])
		e.pieces = binary.AppendUvarint(e.pieces, uint64(before+after))
		e.pieces = binary.AppendUvarint(e.pieces, uint64(offset-before))
		at += after
		done = at
	}
	e.pieces = appendBytes(e.pieces, whole[done:])
	return e.pieces
}

var errEcho = errors.New("the reply repeats arguments that the call does not have")

// ReadStoredReply decodes what AppendReply has encoded, or its echo. The arguments must be those that Shorten got. Without
// arguments, every echo is an error.
func ReadStoredReply(data []byte, args [][]byte) (quorate.Reply, error) {
	r := reader{data: data}
	pieces, isEcho := r.echo()
	if !isEcho {
		return ReadReply(data)
	}
	if err := r.finish("echo"); err != nil {
		return quorate.Reply{}, err
	}
	whole, err := joinPieces(pieces, args)
	if err != nil {
		return quorate.Reply{}, err
	}
	return ReadReply(whole)
}

// echo decodes the pieces of an echo. It reads nothing if the next reply is of another kind.
func (r *reader) echo() (pieces []byte, isEcho bool) {
	if r.left() == 0 || r.data[r.at] != replyEcho {
		return nil, false
	}
	r.at++
	return r.bytes(r.count(1)), true
}

// joinPieces returns the encoded reply that the pieces of an echo make.
func joinPieces(pieces []byte, args [][]byte) ([]byte, error) {
	var source, whole []byte
	for _, arg := range args {
		source = appendSource(source, arg)
	}
	r := reader{data: pieces}
	whole = append(whole, r.bytes(r.count(1))...)
	for r.left() > 0 {
		count, offset := r.uvarint(), r.uvarint()
		if offset > uint64(len(source)) || count > uint64(len(source))-offset || uint64(len(whole))+count > echoedBytesMax {
			return nil, errEcho
		}
		whole = append(whole, source[offset:offset+count]...)
		whole = append(whole, r.bytes(r.count(1))...)
	}
	return whole, r.err
}
