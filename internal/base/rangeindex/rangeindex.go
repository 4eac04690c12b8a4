// Package rangeindex finds who waits for a written key, in a time that does not grow with the waiters for other keys.
package rangeindex

import (
	"hash/maphash"
	"math/rand/v2"
)

// Index finds the ranges that contain a key. A key within a range has the common prefix of the range's bounds, so the
// ranges are grouped by that prefix. Each group is an interval tree: a treap by the start of each range, in which a
// node knows the greatest end below it. One tree for all ranges would cost each written key many cache misses. The zero
// value is empty.
type Index[T any] struct {
	// trees has the root of each group, by the hash of its prefix. Groups with the same hash share a tree.
	trees map[uint64]*Node[T]
	// prefixes counts the ranges by the length of their prefix.
	prefixes [prefixBytesMax + 1]int
	added    uint64
}

// prefixBytesMax limits the prefix of a group, and so the number of groups in which a key is looked up.
const prefixBytesMax = 128

var prefixSeed = maphash.MakeSeed()

// Range is the keys from Start up to, but without, End.
type Range struct{ Start, End string }

// Node is a range in an Index.
type Node[T any] struct {
	// The fields that a search reads come first, so that they are close in memory.
	Range
	left, right *Node[T]
	// lastEnd is the greatest end of this node and all below it. reach leaves out the right side.
	reach, lastEnd string
	value          T
	// number orders nodes with the same start. No node has a higher priority than its parent.
	number, priority uint64
}

// NodeBytes is about the memory of a Node without its keys.
const NodeBytes = 128

// Add adds a range with a value, until Remove.
func (x *Index[T]) Add(keys Range, value T) *Node[T] {
	x.added++
	n := &Node[T]{Range: keys, value: value, number: x.added, priority: rand.Uint64()}
	if x.trees == nil {
		x.trees = make(map[uint64]*Node[T])
	}
	length, hash := keys.prefix()
	x.prefixes[length]++
	before, after := split(x.trees[hash], n)
	x.trees[hash] = join(join(before, n.updated()), after)
	return n
}

// Remove removes a result of Add.
func (x *Index[T]) Remove(n *Node[T]) {
	length, hash := n.prefix()
	x.prefixes[length]--
	if rest := x.trees[hash].without(n); rest != nil {
		x.trees[hash] = rest
	} else {
		delete(x.trees, hash)
	}
}

// IsEmpty reports whether the index has no range.
func (x *Index[T]) IsEmpty() bool { return len(x.trees) == 0 }

// AppendMatches appends the value of each range that contains a key.
func (x *Index[T]) AppendMatches(found []T, key []byte) []T {
	for length := range min(len(key), prefixBytesMax) + 1 {
		if x.prefixes[length] > 0 {
			found = x.trees[maphash.Bytes(prefixSeed, key[:length])].appendMatches(found, key)
		}
	}
	return found
}

// prefix returns the length and the hash of the prefix of a range's group.
func (r Range) prefix() (length int, hash uint64) {
	for length < min(len(r.Start), len(r.End), prefixBytesMax) && r.Start[length] == r.End[length] {
		length++
	}
	return length, maphash.String(prefixSeed, r.Start[:length])
}

func (n *Node[T]) isBefore(other *Node[T]) bool {
	return n.Start < other.Start || n.Start == other.Start && n.number < other.number
}

// updated sets the bounds of a node from its children, and returns the node.
func (n *Node[T]) updated() *Node[T] {
	n.reach = n.End
	if n.left != nil {
		n.reach = max(n.reach, n.left.lastEnd)
	}
	n.lastEnd = n.reach
	if n.right != nil {
		n.lastEnd = max(n.lastEnd, n.right.lastEnd)
	}
	return n
}

// split divides a tree into the nodes before and after one that is not in it.
func split[T any](tree, at *Node[T]) (before, after *Node[T]) {
	switch {
	case tree == nil:
		return nil, nil
	case tree.isBefore(at):
		tree.right, after = split(tree.right, at)
		return tree.updated(), after
	}
	before, tree.left = split(tree.left, at)
	return before, tree.updated()
}

// join is the reverse of split.
func join[T any](before, after *Node[T]) *Node[T] {
	switch {
	case before == nil:
		return after
	case after == nil:
		return before
	case before.priority > after.priority:
		before.right = join(before.right, after)
		return before.updated()
	}
	after.left = join(before, after.left)
	return after.updated()
}

// without returns a tree without one of its nodes.
func (n *Node[T]) without(removed *Node[T]) *Node[T] {
	switch {
	case n == removed:
		return join(n.left, n.right)
	case removed.isBefore(n):
		n.left = n.left.without(removed)
	default:
		n.right = n.right.without(removed)
	}
	return n.updated()
}

// appendMatches appends the value of each range in a tree that contains a key. It runs for each written key, so
// it visits only one path of the tree if no range contains the key.
func (n *Node[T]) appendMatches(found []T, key []byte) []T {
	for n != nil {
		if string(key) < n.Start {
			n = n.left
			continue
		}
		if string(key) < n.reach {
			found = n.left.appendMatches(found, key)
			if string(key) < n.End {
				found = append(found, n.value)
			}
		}
		n = n.right
	}
	return found
}
