// Package collection stores streams, and hashes, lists, sets and sorted sets that are too long for one row. A command
// reads and writes few rows of bounded size, however many elements there are: finding an element by its
// name, its position or its score, adding one and removing one take a time that grows with the logarithm.
//
// The elements are in a tree, those of a sorted set in a second one by name too. The key of a collection
// holds the roots of its trees, and the other nodes are rows of Table. So a list of 150 elements, each pushed
// at its end, is stored as
//
//	key   [["list" 5 4] root]    its type, its number and that of the next node; the root
//	5 0   "key"                  the owner
//	5 1   elements 1 to 64
//	5 2   elements 65 to 128
//	5 3   elements 129 to 150
//
// The root has the numbers of the nodes 1, 2 and 3, and how many elements each has.
//
// # Deleted collections
//
// A key is deleted, replaced or expires by one write to its own row, without code of this package. The
// rows of its collection are garbage then: no key refers to their number any more. The leader finds them among
// the writes of each entry and marks them, and a trigger deletes them in steps: see Collector. A command that
// knows of the end makes the first step itself, with Clean.
//
// Beside its own tests, it is tested through the Redis commands:
//
//	go test ./kv/redis -run 'Test(Collections|Garbage|Streams)_'
package collection

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/values"
)

// Types of collections, as Redis names them.
const (
	Hash = "hash"
	List = "list"
	Set  = "set"
	ZSet = "zset"
)

// ItemsMax is how many items a node has at most: elements, or other nodes. Tests lower it before they use
// a collection, so that few elements need many nodes. Larger nodes remain valid.
var ItemsMax = 64

// BytesMax is the size at which a node with several elements is split.
const BytesMax = 8 << 10

// Large is a collection with rows of its own. A list consists of its elements, and a stream of entries. All others alternate names
// and values: true in a set, the score in a sorted set.
type Large struct {
	Type string
	// State is that of a stream. Write stores it.
	State StreamState
	rows  rows
	// elements has them in the order in which they are read. names has them by name, and is the same
	// tree in hashes and sets. Lists and streams have none.
	elements, names *tree
	trees           [2]tree // their memory
	// last is the latest result of findName, until the next change, and the path of names leads there. Most commands
	// look for their name twice.
	last named
}

// named is what a collection has under a name.
type named struct {
	key   Key // NameKey; zero for no name at all
	found bool
	value quorate.Value
}

// New returns an empty collection.
func New(from quorate.Reader, typ string) *Large {
	empty := codec.AppendHead(nil, values.KindList, 0)
	return open(from, typ, 0, ownerNode+1, empty, empty)
}

// Open returns the collection that the value of a key refers to.
func Open(from quorate.Reader, value quorate.Value) *Large {
	return OpenEncoded(from, codec.AppendElements(nil, value))
}

// OpenEncoded is Open for an encoded value. It returns nil if that refers to no collection.
func OpenEncoded(from quorate.Reader, value []byte) *Large {
	kind, roots, rest := codec.CutHead(value)
	if kind != values.KindList || roots < 2 || values.Kind(rest[0]) != values.KindList {
		return nil
	}
	_, _, rest = codec.CutHead(rest)
	typ, rest := codec.CutElement(rest)
	number, rest := codec.CutElement(rest)
	next, rest := codec.CutElement(rest)
	elements, names := rest, rest
	if typ.Text() == ZSet || typ.Text() == Stream {
		size := min(codec.ElementBytes(rest), len(rest))
		elements, names = rest[:size], rest[size:]
	}
	l := open(from, typ.Text(), number.Uint(), next.Uint(), elements, names)
	if l.Type == Stream {
		state, _ := codec.CutElement(names)
		l.State = decodeState(state)
	}
	return l
}

func open(from quorate.Reader, typ string, number, next uint64, elements, names []byte) *Large {
	l := released.Get().(*Large)
	l.Type, l.rows.from, l.rows.width, l.rows.collection, l.rows.next = typ, from, 2, number, next
	switch typ {
	case List:
		l.rows.width = 1
		l.elements = l.trees[0].open(&l.rows, nil, elements)
	case Stream:
		l.rows.width, l.State = entryWidth, StreamState{}
		l.elements = l.trees[0].open(&l.rows, entryKey, elements)
	case ZSet:
		l.elements = l.trees[0].open(&l.rows, scoreKey, elements)
		l.names = l.trees[1].open(&l.rows, nameKey, names)
	default:
		l.elements = l.trees[0].open(&l.rows, nameKey, elements)
		l.names = l.elements
	}
	return l
}

// released holds collections that are empty, except for reusable memory. To allocate that would take about a third
// of the time of a command.
var released = sync.Pool{New: func() any { return new(Large) }}

// Release lets another collection reuse the memory of l, which cannot be used any more. The values that l has
// returned stay valid. A collection that is not released is left to the garbage collector.
func (l *Large) Release() {
	if l.rows.reset() {
		l.Type, l.elements, l.names, l.last = "", nil, nil, named{} // the trees refer only to reusable nodes
		released.Put(l)
	}
}

// TypeOf returns the type of a collection from the value of its key, and "" for any other value.
func TypeOf(value quorate.Value) string {
	if list := value.List(); value.Kind() == values.KindList && len(list) > 0 && list[0].Kind() == values.KindList && len(list[0].List()) > 0 {
		switch typ := list[0].List()[0].Text(); typ {
		case Hash, List, Set, ZSet, Stream:
			return typ
		}
	}
	return ""
}

// IsInline reports whether a value is a string, an integer, or a hash, list, set or sorted set with all its elements.
func IsInline(value quorate.Value) bool {
	isText := func(v quorate.Value) bool { return v.Kind() == values.KindBytes || v.Kind() == values.KindInt }
	list := value.List()
	for i, v := range list {
		if value.Kind() == values.KindMap && i%2 == 1 && (list[1].Kind() == values.KindBool || list[1].Kind() == values.KindFloat) {
			if v.Kind() != list[1].Kind() || v.Kind() == values.KindBool && !v.Bool() {
				return false
			}
		} else if !isText(v) {
			return false
		}
	}
	return len(list) > 0 || isText(value)
}

// Write writes the nodes that have changed, and returns prefix followed by the encoded value for the key of the
// collection, which does not change elsewhere meanwhile.
func (l *Large) Write(tx *quorate.Tx, key string, prefix []byte) (row []byte) {
	if l.Type != Stream || len(l.rows.used) > 0 {
		l.rows.write(tx, key)
	}
	var state []quorate.Value
	if l.Type == Stream {
		state = append(state, l.State.stored())
	}
	roots, rootsBytes := l.trees[:1], len(l.elements.root.items)
	if l.Type == ZSet {
		roots, rootsBytes = l.trees[:], rootsBytes+len(l.names.root.items)
	}
	head := codec.AppendHead(append(make([]byte, 0, 64), prefix...), values.KindList, 1+len(roots)+len(state))
	head = codec.AppendHead(head, values.KindList, 3)
	head = codec.AppendElements(head, values.Bytes(l.Type), values.Uint(l.rows.collection), values.Uint(l.rows.next))
	row = append(bridge.Handle(&tx.View).Alloc(len(head)+len(roots)*headBytesMax+rootsBytes), head...)
	for i := range roots {
		row = roots[i].appendRoot(row)
	}
	return codec.AppendElements(row, state...)
}

// ScoreKey returns the place of a member in a sorted set.
func ScoreKey(score float64, name string) Key { return Key{Number: score, Text: name} }

func scoreKey(element []byte) Key {
	name, rest := codec.CutElement(element)
	score, _ := codec.CutElement(rest)
	return ScoreKey(score.Float(), name.Text())
}

// NameKey returns the place of a name in a collection: by a hash, so that it does not depend on other
// names. Its Number is an integer from 1 to 2^52.
func NameKey(name string) Key {
	const numberBits = 52
	sum := sha256.Sum256([]byte(name)) // no client can find names with the same hash
	return Key{Number: float64(binary.BigEndian.Uint64(sum[:])>>(64-numberBits) + 1), Text: name}
}

func nameKey(element []byte) Key {
	name, _ := codec.CutElement(element)
	return NameKey(name.Text())
}

// Len returns the number of elements.
func (l *Large) Len() int { return l.elements.len() }

// Slice returns the elements from one position up to, but not including, another one. It fails if they
// take more than bytesMax of memory.
func (l *Large) Slice(from, to, bytesMax int) ([]quorate.Value, error) {
	return l.elements.slice(from, to, bytesMax)
}

// Search returns how many elements of a sorted set come before a place: those for which before holds. It
// must hold for no element after one for which it does not.
func (l *Large) Search(before func(Key) bool) int { return l.elements.search(before) }

// SearchNames is Search in the order of NameKey.
func (l *Large) SearchNames(before func(Key) bool) int { return l.names.search(before) }

// SliceNames is Slice in the order of NameKey.
func (l *Large) SliceNames(from, to, bytesMax int) ([]quorate.Value, error) {
	return l.names.slice(from, to, bytesMax)
}

// Get returns the value of a name, none if there is no such name.
func (l *Large) Get(name string) quorate.Value { return l.findName(name).value }

func (l *Large) findName(name string) named {
	if l.last.key.Number != 0 && l.last.key.Text == name {
		return l.last
	}
	l.last = named{key: NameKey(name)}
	if element := l.names.find(l.last.key); element != nil {
		l.last.value, _ = codec.CutElement(element[codec.ElementBytes(element):])
		l.last.found = true
	}
	return l.last
}

// Find returns the position of a name, or -1.
func (l *Large) Find(name string) int {
	n := l.findName(name)
	if !n.found {
		return -1
	}
	if l.Type == ZSet {
		l.findScore(name, n.value)
	}
	return l.elements.path.position
}

// findScore makes the path of the elements of a sorted set lead to a member.
func (l *Large) findScore(name string, score quorate.Value) {
	invariant.Must(l.elements.find(ScoreKey(score.Float(), name)) != nil, "both trees of a sorted set have each member")
}

// Set sets the value of a name, and reports whether that was added.
func (l *Large) Set(name string, value quorate.Value) (added bool) {
	was := l.findName(name)
	l.last = named{}
	if l.Type == ZSet {
		if was.found {
			l.findScore(name, was.value)
			l.elements.change()
		}
		l.elements.placeScore(ScoreKey(value.Float(), name))
		l.elements.change(values.Bytes(name), value)
	}
	if !was.found {
		l.names.placeName(was.key)
	}
	l.names.change(values.Bytes(name), value)
	return !was.found
}

// Delete removes a name, and reports whether it existed.
func (l *Large) Delete(name string) (existed bool) {
	if l.Find(name) < 0 {
		return false
	}
	l.last = named{}
	l.names.change()
	if l.Type == ZSet {
		l.elements.change()
	}
	return true
}

// Remove removes the elements from one position up to, but not including, another one.
func (l *Large) Remove(from, to int) {
	if l.Type == ZSet && from == 0 && to == l.Len() {
		l.names.splice(0, to)
	} else if l.Type == ZSet {
		for at := from; at < to; at++ {
			member := l.findName(scoreKey(l.elements.at(at)).Text)
			invariant.Must(member.found, "both trees of a sorted set have each member")
			l.names.change()
			l.last = named{}
		}
	}
	l.elements.splice(from, to)
	l.last = named{}
}

// Splice replaces the elements of a list from one position up to, but not including, another one.
func (l *Large) Splice(from, to int, with []quorate.Value) { l.elements.splice(from, to, with...) }

// Fill adds all elements to an empty collection. Those of a sorted set are in their order.
func (l *Large) Fill(elements []quorate.Value) {
	l.last = named{}
	if l.names != nil {
		l.names.splice(0, 0, byName(elements)...)
	}
	if l.names != l.elements {
		l.elements.splice(0, 0, elements...)
	}
}

// byName returns pairs in the order of NameKey.
func byName(elements []quorate.Value) []quorate.Value {
	type pair struct {
		key     Key
		element []quorate.Value
	}
	pairs := make([]pair, 0, len(elements)/2)
	for element := range slices.Chunk(elements, 2) {
		pairs = append(pairs, pair{NameKey(element[0].Text()), element})
	}
	slices.SortFunc(pairs, func(a, b pair) int { return a.key.compare(b.key) })
	sorted := make([]quorate.Value, 0, len(elements))
	for _, p := range pairs {
		sorted = append(sorted, p.element...)
	}
	return sorted
}

// IsSmall reports whether the elements should be stored in one row: they fit, with room for more.
func (l *Large) IsSmall() bool {
	n := l.Len()
	return n <= 1 || n <= ItemsMax/2 && l.elements.root.level == 0 && l.elements.root.elementBytes() <= BytesMax/2
}

// Fits reports whether a number of elements can be stored in one row.
func Fits(elements []quorate.Value, number int) bool {
	return number <= 1 || number <= ItemsMax && bytesOf(elements) <= BytesMax
}
