package storage

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync/atomic"
)

// gap is a range without a live key, from lower up to, but without, upper. Both begin with their space.
type gap struct {
	lower, upper []byte
	// steps estimates how many deleted keys a scan passes if it does not know the gap.
	steps int64
	// used is set when a scan jumps over the gap, and cleared by each flush. It is the only field that changes.
	used atomic.Bool
}

const (
	// gapStepsMin is how many deleted keys in a row make a gap. To record one costs about as much as these steps.
	gapStepsMin = 16
	// jumpSteps is how many steps a jump over a gap costs.
	jumpSteps = 4
	// gapOverheadBytes is the memory of a gap in a tree, without its keys.
	gapOverheadBytes = 128
)

func newGap(lower, upper []byte, steps int64, used bool) *gap {
	g := &gap{lower: lower, upper: upper, steps: steps}
	g.used.Store(used)
	return g
}

// gapBetween returns the gap that a scan of a range has passed between two live keys, which have no space. last is nil
// at the beginning of the range, and next is nil at its end.
func gapBetween(d direction, lower, upper, last, next []byte, steps int64) *gap {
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
	return newGap(lower, upper, steps, true)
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

// use notes that a scan jumps over the gap.
func (g *gap) use() {
	if !g.used.Load() { // concurrent scans share the cache line
		g.used.Store(true)
	}
}

// isBehind reports whether a scan that is at a key has passed the whole gap.
func (g *gap) isBehind(key []byte, d direction) bool {
	if d == descending {
		return bytes.Compare(key, g.lower) < 0
	}
	return bytes.Compare(key, g.upper) >= 0
}

// end returns the bound at which a scan leaves the gap.
func (g *gap) end(d direction) []byte {
	if d == descending {
		return g.lower
	}
	return g.upper
}

// isAhead reports whether a scan that is at a key has not reached the gap.
func (g *gap) isAhead(key []byte, d direction) bool { return g.isBehind(key, !d) }

func (g *gap) bytes() int { return gapOverheadBytes + len(g.lower) + len(g.upper) }

// gapTree is a set of gaps that neither overlap nor touch; nil is the empty set. It never changes: a change returns a new
// tree that shares most nodes, so each view and each savepoint keeps its own for free.
//
// It is a treap: a search tree by key and a heap by random priority, which keeps it balanced.
type gapTree struct {
	gap         *gap
	left, right *gapTree
	priority    uint32
	// size is the memory of all gaps of the tree.
	size int
}

func leafOf(g *gap) *gapTree { return &gapTree{gap: g, priority: rand.Uint32(), size: g.bytes()} }

func (t *gapTree) bytes() int {
	if t == nil {
		return 0
	}
	return t.size
}

// with returns a copy of the root with other children.
func (t *gapTree) with(left, right *gapTree) *gapTree {
	if left == t.left && right == t.right {
		return t
	}
	return &gapTree{gap: t.gap, left: left, right: right, priority: t.priority, size: t.gap.bytes() + left.bytes() + right.bytes()}
}

// divide returns the first gaps, for which isFirst is true, and the others.
func (t *gapTree) divide(isFirst func(*gap) bool) (first, others *gapTree) {
	if t == nil {
		return nil, nil
	}
	if isFirst(t.gap) {
		first, others = t.right.divide(isFirst)
		return t.with(t.left, first), others
	}
	first, others = t.left.divide(isFirst)
	return first, t.with(others, t.right)
}

// join returns the gaps of t and of a tree whose gaps are all after them.
func (t *gapTree) join(after *gapTree) *gapTree {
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

// appendTo appends the gaps in the order of their keys.
func (t *gapTree) appendTo(gaps []*gap) []*gap {
	if t == nil {
		return gaps
	}
	return t.right.appendTo(append(t.left.appendTo(gaps), t.gap))
}

// treeOf returns a tree of gaps that are in the order of their keys.
func treeOf(gaps []*gap) (t *gapTree) {
	for _, g := range gaps {
		t = t.join(leafOf(g))
	}
	return t
}

// next returns the first gap that a scan has not passed, or nil. An ascending scan has passed the keys before from; a
// descending one has passed from and the keys after it.
func (t *gapTree) next(from []byte, d direction) (next *gap) {
	for t != nil {
		switch {
		case d == ascending && bytes.Compare(from, t.gap.upper) < 0:
			next, t = t.gap, t.left
		case d == ascending:
			t = t.right
		case bytes.Compare(from, t.gap.lower) > 0:
			next, t = t.gap, t.right
		default:
			t = t.left
		}
	}
	return next
}

// find returns the gap that a key is in, or nil.
func (t *gapTree) find(key []byte) *gap {
	if g := t.next(key, ascending); g != nil && !g.isAhead(key, ascending) {
		return g
	}
	return nil
}

// add adds a gap, and merges it with those that it overlaps or touches.
func (t *gapTree) add(g *gap) *gapTree {
	if bytes.Compare(g.lower, g.upper) >= 0 {
		return t
	}
	before, rest := t.divide(func(other *gap) bool { return bytes.Compare(other.upper, g.lower) < 0 })
	touched, after := rest.divide(func(other *gap) bool { return bytes.Compare(other.lower, g.upper) <= 0 })
	merged := newGap(g.lower, g.upper, g.steps, true)
	for _, other := range touched.appendTo(nil) {
		// Not the sum: each part of a gap that was split has the steps of the whole.
		merged.steps = max(merged.steps, g.steps+other.steps)
		if bytes.Compare(other.lower, merged.lower) < 0 {
			merged.lower = other.lower
		}
		if bytes.Compare(other.upper, merged.upper) > 0 {
			merged.upper = other.upper
		}
	}
	return before.join(leafOf(merged)).join(after)
}

// replace replaces a gap of the tree by parts of it.
func (t *gapTree) replace(g *gap, parts *gapTree) *gapTree {
	switch order := bytes.Compare(g.lower, t.gap.lower); {
	case order == 0:
		return t.left.join(parts).join(t.right)
	case order < 0:
		return t.left.replace(g, parts).join(t.with(nil, t.right))
	}
	return t.with(t.left, nil).join(t.right.replace(g, parts))
}

// without returns the gaps that remain when a key is set.
func (t *gapTree) without(key []byte) *gapTree {
	if g := t.find(key); g != nil {
		return t.replace(g, g.split(key))
	}
	return t
}

// split returns the parts of a gap that remain when a key in it is set.
//
// It is unknown which part has the deleted keys, so each keeps the steps, less those of the jump that the split adds. So
// a gap that many keys are appended to is dropped once that has cost as much as to find the gap again.
func (g *gap) split(key []byte) (parts *gapTree) {
	steps := g.steps - jumpSteps
	if steps <= 0 {
		return nil
	}
	after := successor(key)
	if !bytes.Equal(g.lower, key) {
		parts = leafOf(newGap(g.lower, after[:len(key)], steps, g.used.Load()))
	}
	if !bytes.Equal(g.upper, after) {
		parts = parts.join(leafOf(newGap(after, g.upper, steps, g.used.Load())))
	}
	return parts
}
