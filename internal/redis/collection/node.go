package collection

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/values"
)

// A leaf is stored as the list of its elements. Another node is text, since it is read and written with
// each change below it, and has many numbers:
//
//	level                            a byte; that of leaves is 0
//	for each child:  node            uvarint
//	                 elements        uvarint: how many are below it
//	                 number          8 bytes, little-endian: the Key at or before that of its first
//	                 text            length as a uvarint, and the bytes
//
// A list with 64 elements in node 1 and 3 in node 2:
//
//	01   01 40 00 00 00 00 00 00 00 00 00   02 03 00 00 00 00 00 00 00 00 00

// node is a leaf, whose level is 0 and whose items are elements, or has children one level below as its items.
// The items stay encoded: a command needs few of them, and decoding all would take most of its time.
type node struct {
	level int
	width int // values of an element
	// values is how many the elements of a leaf have together.
	values int
	// items is the end of row. Once other code has them, they are never modified, so that the state and decoded texts
	// can share their memory. A root may have no row.
	row, items []byte
	// ends and counts are the index, which is made when it is needed: see indexed.
	ends     []int32 // of each item in items
	counts   []int   // of each child: the elements in and below it
	hasIndex bool
	// changed is set if the row is newer than the state.
	changed bool
	// scratch is memory for the items that a splice puts into the node, and rootItems for those of a root with new counts.
	scratch, rootItems []byte
}

// child is a node as its parent knows it.
type child struct {
	node  uint64 // its number
	count int    // elements in and below it
	first Key    // at or before that of its first element
}

const (
	// numberBytes is the size of the number of a Key.
	numberBytes = 8
	// childBytesMin is the size of the smallest child.
	childBytesMin = 3 + numberBytes
)

func (c child) append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, c.node), uint64(c.count))
	dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(c.first.Number))
	return append(binary.AppendUvarint(dst, uint64(len(c.first.Text))), c.first.Text...)
}

// appendChildren appends where in items each child ends, and its count. It returns false if one is damaged.
func appendChildren(ends []int32, counts []int, items []byte) (_ []int32, _ []int, ok bool) {
	for at := 0; at < len(items); {
		var count, length uint64
		count, at = uvarintAt(items, skipUvarint(items, at))
		length, at = uvarintAt(items, at+numberBytes)
		if at > len(items) || length > uint64(len(items)-at) {
			return nil, nil, false
		}
		at += int(length)
		ends, counts = append(ends, int32(at)), append(counts, int(count))
	}
	return ends, counts, true
}

// uvarintAt returns the uvarint at an offset, and the offset after it. That is beyond len(b) if there is none.
// Unlike binary.Uvarint on a part of b, this is fast for one byte.
func uvarintAt(b []byte, at int) (n uint64, next int) {
	if uint(at) < uint(len(b)) && b[at] < 0x80 {
		return uint64(b[at]), at + 1
	}
	for shift := uint(0); at < len(b); shift += 7 {
		c := b[at]
		n |= uint64(c&0x7f) << shift
		at++
		if c < 0x80 {
			return n, at
		}
	}
	return 0, len(b) + 1
}

// skipUvarint returns the offset after a uvarint, as uvarintAt does.
func skipUvarint(b []byte, at int) int {
	for uint(at) < uint(len(b)) && b[at] >= 0x80 {
		at++
	}
	return at + 1
}

// open makes n, which has no items, the node that an encoded Value holds. It returns false if the head is damaged.
func (n *node) open(value []byte) (ok bool) {
	kind, length, rest := codec.CutHead(value)
	if kind == values.KindBytes && length == len(rest) && length > childBytesMin && rest[0] > 0 {
		n.level, n.items = int(rest[0]), rest[1:]
		return true
	}
	n.values, n.items = length, rest
	return kind == values.KindList
}

// indexed returns n with its index, which all methods with positions need.
func (n *node) indexed() *node {
	if !n.hasIndex {
		invariant.Must(n.index(), "the items of a node are complete")
	}
	return n
}

// index makes the index. It returns false if the items are damaged.
func (n *node) index() (ok bool) {
	n.hasIndex = true
	if n.level > 0 {
		n.ends, n.counts, ok = appendChildren(n.ends[:0], n.counts[:0], n.items)
		return ok
	}
	n.ends, ok = codec.AppendEnds(slices.Grow(n.ends[:0], n.values/n.width+1), n.items, n.width)
	return ok && n.len()*n.width == n.values
}

// hasMoreChildrenThan needs no index.
func (n *node) hasMoreChildrenThan(children int) bool {
	at := 0
	for ; children > 0 && at < len(n.items); children-- {
		length, text := uvarintAt(n.items, skipUvarint(n.items, skipUvarint(n.items, at))+numberBytes)
		at = text + int(min(length, textMax))
	}
	return at < len(n.items)
}

// appendHead appends what precedes the items in the encoded Value of the node, if these have a size.
func (n *node) appendHead(dst []byte, size int) []byte {
	if n.level == 0 {
		return codec.AppendHead(dst, values.KindList, n.values)
	}
	return append(codec.AppendHead(dst, values.KindBytes, 1+size), byte(n.level))
}

// headBytesMax bounds what appendHead appends.
const headBytesMax = codec.HeadBytesMax + 1

// inPlace returns a text that shares the memory of a row.
func inPlace(text []byte) string { return unsafe.String(unsafe.SliceData(text), len(text)) }

// len returns the number of items.
func (n *node) len() int { return len(n.ends) }

// count returns the number of elements in and below the node.
func (n *node) count() int {
	if n.level == 0 {
		return n.len()
	}
	return sum(n.counts)
}

// elementBytes returns the size of the elements of a leaf, 0 for another node.
func (n *node) elementBytes() int {
	if n.level > 0 {
		return 0
	}
	return len(n.items)
}

func sum(counts []int) (all int) {
	for _, count := range counts {
		all += count
	}
	return all
}

// start returns where in items an item starts.
func (n *node) start(i int) int {
	if i == 0 {
		return 0
	}
	return int(n.ends[i-1])
}

// between returns the items from one position up to, but not including, another one.
func (n *node) between(from, to int) []byte { return n.items[n.start(from):n.start(to)] }

// item returns the item at a position.
func (n *node) item(i int) []byte { return n.items[n.start(i):n.ends[i]] }

// child decodes the child at a position.
func (n *node) child(i int) child {
	item := n.item(i)
	number, at := uvarintAt(item, 0)
	_, at = uvarintAt(item, at)
	bits := binary.LittleEndian.Uint64(item[at:])
	_, at = uvarintAt(item, at+numberBytes)
	return child{node: number, count: n.counts[i], first: Key{Number: math.Float64frombits(bits), Text: inPlace(item[at:])}}
}

// replace replaces the items from one position up to, but not including, another one. It does not keep with.
func (n *node) replace(from, to int, with []byte) {
	low, high := n.start(from), n.start(to)
	if bytes.Equal(n.items[low:high], with) {
		return
	}
	ends, counts, ok := make([]int32, 0, 4), make([]int, 0, 4), false
	if n.level == 0 {
		ends, ok = codec.AppendEnds(ends, with, n.width)
	} else {
		ends, counts, ok = appendChildren(ends, counts, with)
		n.counts = slices.Replace(n.counts, from, to, counts...)
	}
	invariant.Must(ok, "the items of a node are complete")
	for i := range ends {
		ends[i] += int32(low)
	}
	grown := len(with) - (high - low)
	for i := to; i < len(n.ends); i++ {
		n.ends[i] += int32(grown)
	}
	n.ends = slices.Replace(n.ends, from, to, ends...)

	n.rewrite(low, high, with, n.len()*n.width)
	n.hasIndex = true
}

// rewrite replaces the items between two offsets, and drops the index. A leaf then has so many values.
func (n *node) rewrite(low, high int, with []byte, values int) {
	if bytes.Equal(n.items[low:high], with) {
		return
	}
	n.values, n.hasIndex = values, false
	head := n.appendHead(append(make([]byte, 0, 1+headBytesMax), codec.RowVersion), len(n.items)+len(with)-(high-low))
	// Join does not clear the memory first.
	n.row = bytes.Join([][]byte{head, n.items[:low], with, n.items[high:]}, nil)
	n.items, n.changed = n.row[len(head):], true
}

// recount sets the count of a child.
func (n *node) recount(s step, count int) {
	with := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen64), uint64(count))
	end := skipUvarint(n.items, s.countAt)
	switch {
	case end-s.countAt != len(with):
		n.rewrite(s.countAt, end, with, 0)
		return
	case n.changed: // no other code has these items yet
	case n.row == nil:
		n.rootItems = append(n.rootItems[:0], n.items...)
		n.items = n.rootItems
	default:
		n.row = bytes.Clone(n.row)
		n.items = n.row[len(n.row)-len(n.items):]
	}
	copy(n.items[s.countAt:], with)
	if n.changed = true; n.hasIndex {
		n.counts[s.item] = count
	}
}
