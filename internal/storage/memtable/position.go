package memtable

import (
	"encoding/binary"
	"iter"
)

// Position is a point between two writes of a table. The zero value is before the first one.
type Position struct {
	// current and used are the fields of the arena, and chunks is the number of its chunks.
	current, used, chunks int32
}

// End returns the position after the newest write. Only the writer may call it.
func (t *Table) End() Position {
	a := &t.arena
	return Position{current: int32(a.current), used: int32(a.used), chunks: int32(len(*a.chunks.Load()))}
}

// Between yields the writes between two positions, in no particular order.
func (t *Table) Between(from, to Position) iter.Seq[Record] {
	if from == (Position{}) {
		from = Position{used: firstAddress, chunks: 1}
	}
	return func(yield func(Record) bool) {
		more := t.arena.walk(from.current, from.used, to, yield)
		for chunk := from.chunks; more && chunk < to.chunks; chunk++ {
			more = t.arena.walk(chunk, 0, to, yield)
		}
	}
}

// walk yields the records of a chunk from an offset on that are before a position. It returns false if yield does.
func (a *arena) walk(chunk, offset int32, to Position, yield func(Record) bool) bool {
	data := (*a.chunks.Load())[chunk]
	if chunk == to.current {
		data = data[:to.used]
	}
	// The unused end of a chunk is zero, and no key is empty.
	for at := int(offset); at+recordHeaderBytes < len(data) && binary.LittleEndian.Uint16(data[at+keyLengthOffset:]) != 0; {
		r := a.at(uint32(chunk)<<chunkBits + uint32(at))
		if !yield(r) {
			return false
		}
		at += recordHeaderBytes + len(r.Key) + len(r.Value)
	}
	return true
}
