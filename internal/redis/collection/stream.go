package collection

import (
	"cmp"
	"encoding/binary"
	"math"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/values"
)

// A stream is a tree of entries in the order of their ids. An entry is three values: its id
// as 16 bytes, big-endian; the number of its block; and the list of its fields and values. The key also holds the
// StreamState, so that an empty stream keeps its last id:
//
//	key   [["stream" 5 4] root [last-id deleted-id added block block-entries block-bytes]]
//
// A stream that has never outgrown its root has the number 0, and no rows in Table.
//
// A block is a run of entries that Redis would keep in one node, whatever the nodes are here. Approximate trimming
// removes whole blocks, and so keeps as many entries as Redis does.

// Stream is the type of streams.
const Stream = "stream"

const (
	entryWidth = 3 // values of an entry
	// blockEntriesMax and blockBytesMax are stream-node-max-entries and stream-node-max-bytes of Redis.
	blockEntriesMax = 100
	blockBytesMax   = 4096
)

// streamItemsMax is ItemsMax for a stream. Its items are larger, and each new entry rewrites the last node of each level.
func streamItemsMax() int { return max(ItemsMax/2, 2) }

// ID is the id of an entry of a stream.
type ID struct{ Millis, Sequence uint64 }

// MaxID returns the highest id.
func MaxID() ID { return ID{math.MaxUint64, math.MaxUint64} }

// Compare returns -1, 0 or 1, as cmp.Compare does.
func (id ID) Compare(other ID) int {
	return cmp.Or(cmp.Compare(id.Millis, other.Millis), cmp.Compare(id.Sequence, other.Sequence))
}

// Next returns the id after this one, which is not MaxID.
func (id ID) Next() ID {
	if id.Sequence == math.MaxUint64 {
		return ID{Millis: id.Millis + 1}
	}
	return ID{id.Millis, id.Sequence + 1}
}

// String returns the id as Redis writes it.
func (id ID) String() string {
	return strconv.FormatUint(id.Millis, 10) + "-" + strconv.FormatUint(id.Sequence, 10)
}

// stored returns bytes that sort like the id.
func (id ID) stored() quorate.Value {
	return values.Bytes(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 16), id.Millis), id.Sequence))
}

func decodeID(text string) ID {
	return ID{binary.BigEndian.Uint64([]byte(text[:8])), binary.BigEndian.Uint64([]byte(text[8:]))}
}

// entryKey has the block as its Number and the id as its Text. Neither falls from one entry to the next.
func entryKey(entry []byte) Key {
	id, rest := codec.CutElement(entry)
	block, _ := codec.CutElement(rest)
	return Key{Number: float64(block.Uint()), Text: id.Text()}
}

// StreamState is what a stream has beside its entries.
type StreamState struct {
	// Last is not below the id of any entry. A new entry gets a higher id.
	Last ID
	// Deleted is the highest id that XDEL has deleted.
	Deleted ID
	// Added counts all entries that were ever added.
	Added uint64
	// block is the number of the newest block. Its sizes include deleted entries.
	block, blockEntries, blockBytes uint64
}

// StreamStateOf returns the state of a stream from the value of its key.
func StreamStateOf(value quorate.Value) StreamState { return decodeState(value.List()[2]) }

func decodeState(stored quorate.Value) StreamState {
	v := stored.List()
	return StreamState{decodeID(v[0].Text()), decodeID(v[1].Text()), v[2].Uint(), v[3].Uint(), v[4].Uint(), v[5].Uint()}
}

func (s StreamState) stored() quorate.Value {
	return values.List(s.Last.stored(), s.Deleted.stored(), values.Uint(s.Added), values.Uint(s.block), values.Uint(s.blockEntries), values.Uint(s.blockBytes))
}

// Append adds an entry to a stream. Its id is above State.Last, and its fields alternate names and values.
func (l *Large) Append(id ID, fields []quorate.Value) {
	const entryOverhead, valueOverhead = 8, 2 // in a node of Redis, which has the names once
	var all, kept uint64
	for i, field := range fields {
		all += uint64(len(field.Text()))
		if i%2 == 1 {
			kept += uint64(len(field.Text())) + valueOverhead
		}
	}
	s, n := &l.State, l.Len()
	if n == 0 || l.blockAt(n-1) != float64(s.block) || s.blockEntries >= blockEntriesMax || s.blockBytes+all >= blockBytesMax {
		s.block++
		s.blockEntries, s.blockBytes = 0, 0
	}
	s.blockEntries++
	s.blockBytes += entryOverhead + kept
	s.Added++
	s.Last = id
	l.elements.splice(n, n, id.stored(), values.Uint(s.block), values.List(fields...))
}

func (l *Large) blockAt(position int) float64 { return entryKey(l.elements.at(position)).Number }

// BlockStart returns the position of the first entry in the block of the entry at a position. For Len it returns Len.
func (l *Large) BlockStart(position int) int {
	if position == l.Len() {
		return position
	}
	block := l.blockAt(position)
	return l.Search(func(k Key) bool { return k.Number < block })
}

// Blocks returns the number of blocks from that of the first entry to that of the last.
func (l *Large) Blocks() int {
	if l.Len() == 0 {
		return 0
	}
	return int(l.blockAt(l.Len()-1)-l.blockAt(0)) + 1
}

// IDAt returns the id of the entry at a position.
func (l *Large) IDAt(position int) ID { return decodeID(entryKey(l.elements.at(position)).Text) }

// Below returns how many entries have an id below this one.
func (l *Large) Below(id ID) int {
	text := id.stored().Text()
	return l.Search(func(k Key) bool { return k.Text < text })
}

// UpTo returns how many entries have this id or a lower one.
func (l *Large) UpTo(id ID) int {
	text := id.stored().Text()
	return l.Search(func(k Key) bool { return k.Text <= text })
}

// Entries is Slice for a stream. Each entry is a list of its id as text, and the list of its fields and values.
func (l *Large) Entries(from, to, bytesMax int) ([]quorate.Value, error) {
	stored, err := l.Slice(from, to, bytesMax)
	entries := make([]quorate.Value, len(stored)/entryWidth)
	for i := range entries {
		entry := stored[i*entryWidth:]
		entries[i] = values.List(values.Bytes(decodeID(entry[0].Text()).String()), entry[2])
	}
	return entries, err
}
