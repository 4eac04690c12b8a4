package waiting

import (
	"hash/maphash"
	"math/rand/v2"
)

// index finds the lines that have read a key. A key within a range has the common prefix of the range's bounds, so the
// ranges are grouped by that prefix. Each group is an interval tree: a treap by the start of each range, in which a
// node knows the greatest end below it. One tree for all ranges would cost each written key many cache misses. The zero
// value is empty.
type index struct {
	// trees has the root of each group, by the hash of its prefix. Groups with the same hash share a tree.
	trees map[uint64]*read
	// prefixes counts the ranges by the length of their prefix.
	prefixes [prefixBytesMax + 1]int
	added    uint64
}

// prefixBytesMax limits the prefix of a group, and so the number of groups in which a key is looked up.
const prefixBytesMax = 128

var prefixSeed = maphash.MakeSeed()

// read is a range that a line has read, and a node of the index.
type read struct {
	// The fields that a search reads come first, so that they are close in memory.
	Range
	left, right *read
	// lastEnd is the greatest end of this node and all below it. reach leaves out the right side.
	reach, lastEnd string
	line           *line
	// number orders reads with the same start. No node has a higher priority than its parent.
	number, priority uint64
}

// readBytes is about the memory of a read without its keys.
const readBytes = 128

func (x *index) add(keys Range, l *line) *read {
	x.added++
	n := &read{Range: keys, line: l, number: x.added, priority: rand.Uint64()}
	if x.trees == nil {
		x.trees = make(map[uint64]*read)
	}
	length, hash := keys.prefix()
	x.prefixes[length]++
	before, after := split(x.trees[hash], n)
	x.trees[hash] = join(join(before, n.updated()), after)
	return n
}

func (x *index) remove(n *read) {
	length, hash := n.prefix()
	x.prefixes[length]--
	if rest := x.trees[hash].without(n); rest != nil {
		x.trees[hash] = rest
	} else {
		delete(x.trees, hash)
	}
}

func (x *index) isEmpty() bool { return len(x.trees) == 0 }

// appendReaders appends the line of each range that contains a key.
func (x *index) appendReaders(found []*line, key []byte) []*line {
	for length := range min(len(key), prefixBytesMax) + 1 {
		if x.prefixes[length] > 0 {
			found = x.trees[maphash.Bytes(prefixSeed, key[:length])].appendReaders(found, key)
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

func (n *read) isBefore(other *read) bool {
	return n.Start < other.Start || n.Start == other.Start && n.number < other.number
}

// updated sets the bounds of a node from its children, and returns the node.
func (n *read) updated() *read {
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
func split(tree, at *read) (before, after *read) {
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
func join(before, after *read) *read {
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
func (n *read) without(removed *read) *read {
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

// appendReaders appends the line of each range in a tree that contains a key. It runs for each written key, so
// it visits only one path of the tree if no range contains the key.
func (n *read) appendReaders(found []*line, key []byte) []*line {
	for n != nil {
		if string(key) < n.Start {
			n = n.left
			continue
		}
		if string(key) < n.reach {
			found = n.left.appendReaders(found, key)
			if string(key) < n.End {
				found = append(found, n.line)
			}
		}
		n = n.right
	}
	return found
}
