package storage

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync/atomic"
)

// hole is a range without a live key, from lower up to, but without, upper. Both begin with their space.
type hole struct {
	lower, upper []byte
	// steps estimates how many deleted keys a scan passes if it does not know the hole.
	steps int64
	// used is set when a scan jumps over the hole, and cleared by each flush. It is the only field that changes.
	used atomic.Bool
}

const (
	// holeStepsMin is how many deleted keys in a row make a hole. To record one costs about as much as these steps.
	holeStepsMin = 16
	// jumpSteps is how many steps a jump over a hole costs.
	jumpSteps = 4
	// holeOverheadBytes is the memory of a hole in a tree, without its keys.
	holeOverheadBytes = 128
)

func newHole(lower, upper []byte, steps int64, used bool) *hole {
	h := &hole{lower: lower, upper: upper, steps: steps}
	h.used.Store(used)
	return h
}

// holeBetween returns the hole that a scan of a range has passed between two live keys, which have no space. last is nil
// at the beginning of the range, and next is nil at its end.
func holeBetween(d direction, lower, upper, last, next []byte, steps int64) *hole {
	space := Space(lower[0])
	if d == descending {
		last, next = next, last
	}
	if last != nil {
		lower = successor(fullKey(space, last))
	}
	if next != nil {
		upper = fullKey(space, next)
	}
	return newHole(lower, upper, steps, true)
}

// lastKey is a copy of the key that a scan has returned last, whose caller may change the original.
type lastKey struct {
	key    []byte // nil if there is none
	buffer [48]byte
}

func (l *lastKey) set(key []byte) {
	if l.key == nil {
		l.key = l.buffer[:0]
	}
	l.key = append(l.key[:0], key...)
}

// successor returns the smallest key after a key.
func successor(key []byte) []byte { return append(slices.Clip(key), 0) }

// use notes that a scan jumps over the hole.
func (h *hole) use() {
	if !h.used.Load() { // concurrent scans share the cache line
		h.used.Store(true)
	}
}

// isBehind reports whether a scan that is at a key has passed the whole hole.
func (h *hole) isBehind(key []byte, d direction) bool {
	if d == descending {
		return bytes.Compare(key, h.lower) < 0
	}
	return bytes.Compare(key, h.upper) >= 0
}

// end returns the bound at which a scan leaves the hole.
func (h *hole) end(d direction) []byte {
	if d == descending {
		return h.lower
	}
	return h.upper
}

// isAhead reports whether a scan that is at a key has not reached the hole.
func (h *hole) isAhead(key []byte, d direction) bool { return h.isBehind(key, !d) }

func (h *hole) bytes() int { return holeOverheadBytes + len(h.lower) + len(h.upper) }

// holeTree is a set of holes that neither overlap nor touch; nil is the empty set. It never changes: a change returns a new
// tree that shares most nodes, so each view and each savepoint keeps its own for free.
//
// It is a treap: a search tree by key and a heap by random priority, which keeps it balanced.
type holeTree struct {
	hole        *hole
	left, right *holeTree
	priority    uint32
	// size is the memory of all holes of the tree.
	size int
}

func leafOf(h *hole) *holeTree { return &holeTree{hole: h, priority: rand.Uint32(), size: h.bytes()} }

func (t *holeTree) bytes() int {
	if t == nil {
		return 0
	}
	return t.size
}

// with returns a copy of the root with other children.
func (t *holeTree) with(left, right *holeTree) *holeTree {
	if left == t.left && right == t.right {
		return t
	}
	return &holeTree{hole: t.hole, left: left, right: right, priority: t.priority, size: t.hole.bytes() + left.bytes() + right.bytes()}
}

// divide returns the first holes, for which isFirst is true, and the others.
func (t *holeTree) divide(isFirst func(*hole) bool) (first, others *holeTree) {
	if t == nil {
		return nil, nil
	}
	if isFirst(t.hole) {
		first, others = t.right.divide(isFirst)
		return t.with(t.left, first), others
	}
	first, others = t.left.divide(isFirst)
	return first, t.with(others, t.right)
}

// join returns the holes of t and of a tree whose holes are all after them.
func (t *holeTree) join(after *holeTree) *holeTree {
	switch {
	case t == nil:
		return after
	case after == nil:
		return t
	case t.priority > after.priority:
		return t.with(t.left, t.right.join(after))
	}
	return after.with(t.join(after.left), after.right)
}

// appendTo appends the holes in the order of their keys.
func (t *holeTree) appendTo(holes []*hole) []*hole {
	if t == nil {
		return holes
	}
	return t.right.appendTo(append(t.left.appendTo(holes), t.hole))
}

// treeOf returns a tree of holes that are in the order of their keys.
func treeOf(holes []*hole) (t *holeTree) {
	for _, h := range holes {
		t = t.join(leafOf(h))
	}
	return t
}

// next returns the first hole that a scan has not passed, or nil. An ascending scan has passed the keys before from; a
// descending one has passed from and the keys after it.
func (t *holeTree) next(from []byte, d direction) (next *hole) {
	for t != nil {
		switch {
		case d == ascending && bytes.Compare(from, t.hole.upper) < 0:
			next, t = t.hole, t.left
		case d == ascending:
			t = t.right
		case bytes.Compare(from, t.hole.lower) > 0:
			next, t = t.hole, t.right
		default:
			t = t.left
		}
	}
	return next
}

// find returns the hole that a key is in, or nil.
func (t *holeTree) find(key []byte) *hole {
	if h := t.next(key, ascending); h != nil && !h.isAhead(key, ascending) {
		return h
	}
	return nil
}

// add adds a hole, and merges it with those that it overlaps or touches.
func (t *holeTree) add(h *hole) *holeTree {
	if bytes.Compare(h.lower, h.upper) >= 0 {
		return t
	}
	before, rest := t.divide(func(other *hole) bool { return bytes.Compare(other.upper, h.lower) < 0 })
	touched, after := rest.divide(func(other *hole) bool { return bytes.Compare(other.lower, h.upper) <= 0 })
	merged := newHole(h.lower, h.upper, h.steps, true)
	for _, other := range touched.appendTo(nil) {
		// Not the sum: each part of a hole that was split has the steps of the whole.
		merged.steps = max(merged.steps, h.steps+other.steps)
		if bytes.Compare(other.lower, merged.lower) < 0 {
			merged.lower = other.lower
		}
		if bytes.Compare(other.upper, merged.upper) > 0 {
			merged.upper = other.upper
		}
	}
	return before.join(leafOf(merged)).join(after)
}

// replace replaces a hole of the tree by parts of it.
func (t *holeTree) replace(h *hole, parts *holeTree) *holeTree {
	switch order := bytes.Compare(h.lower, t.hole.lower); {
	case order == 0:
		return t.left.join(parts).join(t.right)
	case order < 0:
		return t.left.replace(h, parts).join(t.with(nil, t.right))
	}
	return t.with(t.left, nil).join(t.right.replace(h, parts))
}

// without returns the holes that remain when a key is set.
func (t *holeTree) without(key []byte) *holeTree {
	if h := t.find(key); h != nil {
		return t.replace(h, h.split(key))
	}
	return t
}

// split returns the parts of a hole that remain when a key in it is set.
//
// It is unknown which part has the deleted keys, so each keeps the steps, less those of the jump that the split adds. So
// a hole that many keys are appended to is dropped once that has cost as much as to find the hole again.
func (h *hole) split(key []byte) (parts *holeTree) {
	steps := h.steps - jumpSteps
	if steps <= 0 {
		return nil
	}
	after := successor(key)
	if !bytes.Equal(h.lower, key) {
		parts = leafOf(newHole(h.lower, after[:len(key)], steps, h.used.Load()))
	}
	if !bytes.Equal(h.upper, after) {
		parts = parts.join(leafOf(newHole(after, h.upper, steps, h.used.Load())))
	}
	return parts
}
