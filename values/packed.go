package values

import (
	"reflect"
	"strings"
	"sync/atomic"
	"unsafe"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/packed/layout"
)

// A list or map is either a tree, or packed: see package internal/types/packed. A cursor reads both.

func init() {
	gotype.Hooks.Value = reflect.TypeFor[Value]()
	gotype.Hooks.AppendExported = appendExported
	gotype.Hooks.AppendLossless = appendLossless
	layout.Hooks = layout.Funcs[Value]{
		Of: pack, FromWire: fromWire, ContentOf: Value.content, Unpack: Value.unpacked, Walk: Value.walk, HasNames: Value.hasNames,
		WithoutHidden: Value.withoutHidden, IntoKnown: Value.intoKnown, Sizer: func(t reflect.Type) func(reflect.Value) int { return planOf(t, false).size },
		Shown: Value.shown, ShownToWire: Value.shownToWire, ShownFromWire: Value.shownFromWire,
	}
}

// newPacked returns a packed value. It copies the slice of the parts.
func newPacked(data string, parts []Value, depth int) Value {
	list := make([]Value, len(parts), len(parts)+1) // see tree
	copy(list, parts)
	return Value{kind: Kind(data[0]), depth: uint8(min(depth, layout.DepthUnknown)), text: data, list: list}
}

func fromWire(data string, depthMax int) Value { return newPacked(data, nil, depthMax) }

func (v Value) isPacked() bool { return v.depth > 0 }

func (v Value) content() layout.Content[Value] {
	if !v.isPacked() {
		return layout.Content[Value]{}
	}
	return layout.Content[Value]{Data: v.text, Parts: v.list[:len(v.list):len(v.list)], Depth: int(v.depth)}
}

// unpacked returns a value that is not packed, with the same content and annotation.
func (v Value) unpacked() Value {
	if !v.isPacked() {
		return v
	}
	return Value{kind: v.kind, form: v.form, list: v.tree()}
}

// The states of the cell in which a packed value keeps its tree.
const (
	cellEmpty = iota
	cellClaimed
	cellFilled
)

// tree returns the elements of a packed value. It builds them once, so that a loop may call List or Field in each round.
//
// All copies of the value share one cell, which lies in the spare capacity of the parts. So a Value needs no further field,
// and reflect.DeepEqual does not see whether the tree exists. The field form of the cell is its state.
func (v Value) tree() []Value {
	cell := &v.list[:len(v.list)+1][len(v.list)]
	state := (*uint32)(&cell.form)
	if atomic.LoadUint32(state) == cellFilled {
		return cell.list
	}
	c, count := v.elements()
	list := c.values(count)
	// Of concurrent callers only one writes the cell. The others return their own trees, which are equal.
	if atomic.CompareAndSwapUint32(state, cellEmpty, cellClaimed) {
		cell.list = list
		atomic.StoreUint32(state, cellFilled)
	}
	return list
}

// cursor reads elements in order, depth first. The cursor of a tree has no data: all its elements are parts.
type cursor struct {
	data string
	// at is the offset of the next element in data. Cutting data instead would cost a write barrier for each element.
	at    int
	parts []Value
	// strict makes decode fail at a name that is no field.
	strict bool
	// texts is the block to which ownText copies.
	texts []byte
}

// item is an element that a cursor has read. It has four words, because the compiler keeps no larger struct in registers. That is why it
// has no field of type string.
type item struct {
	kind Kind
	// num is the bits of a bool or number, or the length of a text. For a list or map that is no part, it counts the elements, which the
	// cursor reads next.
	num uint64
	// start is the first byte of a text.
	start *byte
	// part is nil if the element is in the data. The text then shares the memory of all the data.
	part *Value
}

// newItem returns an item. It ignores num for KindBytes, and text for other kinds.
func newItem(kind Kind, num uint64, text string, part *Value) item {
	if kind == KindBytes {
		num = uint64(len(text))
	}
	return item{kind: kind, num: num, start: unsafe.StringData(text), part: part}
}

func itemOf(v *Value) item { return newItem(v.kind, v.num, v.text, v) }

// text returns the text of an item of KindBytes, and otherwise "".
func (it item) text() string {
	if it.kind != KindBytes {
		return ""
	}
	return unsafe.String(it.start, it.num)
}

// scalar returns an item that is no list or map as a Value. text is that of the item, or a copy.
func (it item) scalar(text string) Value {
	if it.kind == KindBytes {
		return Value{kind: KindBytes, text: text}
	}
	return Value{kind: it.kind, num: it.num}
}

// elements returns the cursor for the elements of a list or map, and their count.
func (v *Value) elements() (cursor, int) {
	if !v.isPacked() {
		return cursor{parts: v.list}, len(v.list)
	}
	_, count, _, rest := layout.Cut(v.text)
	return cursor{data: rest, parts: v.list}, int(count)
}

// next reads the next element, which must exist.
func (c *cursor) next() item {
	if c.at < len(c.data) {
		kind, num, text, rest := layout.Cut(c.data[c.at:])
		c.at = len(c.data) - len(rest)
		if kind != layout.Part {
			return newItem(Kind(kind), num, text, nil)
		}
	}
	part := &c.parts[0]
	c.parts = c.parts[1:]
	return itemOf(part)
}

// enter returns the cursor for the elements of the list or map that c has just read, and their count. That is c itself, or
// spare for a part.
func (c *cursor) enter(it item, spare *cursor) (_ *cursor, count int) {
	if it.part == nil {
		return c, int(it.num)
	}
	*spare, count = it.part.elements()
	spare.strict = c.strict
	return spare, count
}

// inline returns how many elements of an item follow in the data.
func (it item) inline() int {
	if it.part != nil || it.kind < KindList {
		return 0
	}
	return int(it.num)
}

// skip skips the elements of the item that c has just read.
func (c *cursor) skip(it item) {
	for left := it.inline(); left > 0; left-- {
		left += c.next().inline()
	}
}

// nextName reads the name of a pair. It is empty unless it is of kind Bytes.
func (c *cursor) nextName() item {
	name := c.next()
	c.skip(name)
	return name
}

// hides reports whether a name that c has just read begins the entry that Visible omits. left counts the elements after the name.
func (c *cursor) hides(name item, left int) bool {
	if name.kind != KindNone || left != 1 {
		return false
	}
	ahead := *c
	return ahead.next().kind == KindMap
}

// textBlockBytes is the size of the blocks that short texts share. Allocating each text would take most of the time of decoding.
const textBlockBytes = 256

// ownText returns the text of an item that c has read, so that it may be kept. It keeps one block in memory, and not a whole reply.
func (c *cursor) ownText(it item) string {
	switch size := len(it.text()); {
	case size == 0:
		return ""
	case it.part != nil:
		return it.text()
	case size > textBlockBytes/4:
		return strings.Clone(it.text())
	case size > cap(c.texts)-len(c.texts):
		c.texts = make([]byte, 0, min(textBlockBytes, size+len(c.data)-c.at))
	}
	begin := len(c.texts)
	c.texts = append(c.texts, it.text()...)
	return unsafe.String(&c.texts[begin], len(it.text())) // a block only grows, so these bytes never change
}

// value returns the item that c has just read, as a tree. Its texts are copies, since a program may keep one of them for long.
func (c *cursor) value(it item) Value {
	switch {
	case it.part != nil:
		return it.part.unpacked()
	case it.kind >= KindList:
		return Value{kind: it.kind, list: c.values(int(it.num))}
	}
	return it.scalar(c.ownText(it))
}

// values is value for the next elements.
func (c *cursor) values(count int) []Value {
	list := make([]Value, count)
	for i := range list {
		list[i] = c.value(c.next())
	}
	return list
}

// treeSize returns the Size of a packed value.
func (v Value) treeSize() (size int) {
	for c := (cursor{data: v.text, parts: v.list}); c.at < len(c.data); {
		if it := c.next(); it.part != nil {
			size += it.part.Size()
		} else {
			size += valueBytes + len(it.text())
		}
	}
	return size
}

func (v Value) walk(visit func(element Value, count int)) { new(cursor).walk(itemOf(&v), visit) }

// walk visits the item that c has just read, and its visible elements.
func (c *cursor) walk(it item, visit func(element Value, count int)) {
	if it.kind < KindList {
		visit(it.scalar(it.text()), 0)
		return
	}
	c, count := c.enter(it, new(cursor))
	visible, missing := count, 0
	if it.kind == KindMap {
		visible, missing = c.visible(count), count%2
	}
	visit(Value{kind: it.kind}, visible+missing)
	for range visible {
		c.walk(c.next(), visit)
	}
	for range count - visible {
		c.skip(c.next())
	}
	if missing > 0 {
		visit(Value{}, 0)
	}
}

// visible returns how many of the next elements, which are all elements of a map, are Visible.
func (c cursor) visible(count int) int {
	if count < 2 {
		return count
	}
	for range count - 2 {
		c.skip(c.next())
	}
	if c.hides(c.nextName(), 1) {
		return count - 2
	}
	return count
}
