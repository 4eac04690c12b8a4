package collection

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/codec"
	"github.com/quorate/quorate/internal/invariant"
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
	// items is the end of row. Neither is ever modified, so that the state and decoded texts can share their memory.
	// Until the node has changed, row may lack its head.
	row, items []byte
	ends       []int32 // of each item in items
	counts     []int   // of each child: the elements in and below it
	changed    bool
	// scratch is memory for the items that a splice puts into the node.
	scratch []byte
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
		_, at = uvarintAt(items, at)
		count, at = uvarintAt(items, at)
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
	for shift := uint(0); at < len(b) && shift < 64; shift += 7 {
		c := b[at]
		n |= uint64(c&0x7f) << shift
		at++
		if c < 0x80 {
			return n, at
		}
	}
	return 0, len(b) + 1
}

// openRow makes n, which has no items, the node of a row. It returns false if the row is damaged.
func (n *node) openRow(row []byte) (ok bool) {
	kind, length, rest := codec.CutHead(row)
	switch {
	case kind == values.KindBytes:
		return n.openText(rest[:length])
	case kind != values.KindList || length == 0:
		return false
	}
	n.row, n.items = row, rest
	n.ends, ok = codec.AppendEnds(slices.Grow(n.ends, length/n.width+1), rest, n.width)
	return ok && n.len()*n.width == length
}

// openText is openRow for the text of a node with children.
func (n *node) openText(text []byte) (ok bool) {
	if len(text) < 1+childBytesMin || text[0] == 0 {
		return false
	}
	n.level, n.row, n.items = int(text[0]), text, text[1:]
	room := min(len(n.items)/childBytesMin, ItemsMax) + 1
	n.ends, n.counts, ok = appendChildren(slices.Grow(n.ends, room), slices.Grow(n.counts, room), n.items)
	return ok
}

// openRoot is openRow for what value has returned.
func (n *node) openRoot(v quorate.Value) {
	if v.Kind() == values.KindList {
		n.replace(0, 0, codec.AppendElements(make([]byte, 0, bytesOf(v.List())), v.List()...))
		return
	}
	ok := n.openText(unsafe.Slice(unsafe.StringData(v.Text()), len(v.Text())))
	invariant.Must(ok, "the root of a collection is complete")
}

// value returns a root as the key of its collection holds it.
func (n *node) value() quorate.Value {
	if n.level == 0 {
		return values.List(codec.DecodeElements(make([]quorate.Value, 0, n.len()*n.width), n.items)...)
	}
	return values.Bytes(inPlace(n.row[len(n.row)-len(n.items)-1:]))
}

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

// find returns the position of the element of a leaf that has a name, or -1.
func (n *node) find(name string) int {
	var room [textMax]byte
	prefix := codec.AppendElements(room[:0], values.Bytes(name))
	start, last := 0, len(prefix)-1
	for i, end := range n.ends {
		// Names often differ only near their ends.
		if item := n.items[start:end]; len(item) > last && item[last] == prefix[last] && bytes.HasPrefix(item, prefix) {
			return i
		}
		start = int(end)
	}
	return -1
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

	size := len(n.items) + grown
	head := make([]byte, 0, codec.HeadBytesMax+1)
	if n.level == 0 {
		head = codec.AppendHead(head, values.KindList, n.len()*n.width)
	} else {
		head = append(codec.AppendHead(head, values.KindBytes, 1+size), byte(n.level))
	}
	// Join does not clear the memory first.
	n.row = bytes.Join([][]byte{head, n.items[:low], with, n.items[high:]}, nil)
	n.items, n.changed = n.row[len(head):], true
}
