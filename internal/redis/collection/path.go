package collection

import (
	"encoding/binary"
	"math"
	"sort"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/types/codec"
)

// path leads from the root of a tree with keys to an element, or to the place for one. Most commands are about one
// element. They follow a path, and so read each node only up to what they look for, without an index of its items.
// A path is valid until its tree changes.
type path struct {
	steps []step // through the nodes above the leaf
	leaf  *node  // nil if only found and position are known
	// at is the place in the leaf. After find has found nothing, it is not set.
	at       codec.Place
	found    bool
	position int // in the tree
}

// step is the child through which a path leaves a node.
type step struct {
	node *node
	item int
	// count is that of the child, and countAt where it is in the items.
	count, countAt int
}

// descend begins the path of a key: it goes to the last leaf that its parent knows by no later key.
func (t *tree) descend(key Key) *path {
	p := &t.path
	*p = path{steps: p.steps[:0], leaf: t.root}
	for p.leaf.level > 0 {
		s, number, before, ok := p.leaf.stepTo(key)
		invariant.Must(ok, "the children of a node are complete")
		p.steps, p.leaf, p.position = append(p.steps, s), t.rows.unindexed(number), p.position+before
	}
	return p
}

// stepTo returns the last child whose first key is not after a key, or else the first child: with its number, and the
// elements below the children before it. It returns false if the node is damaged.
func (n *node) stepTo(key Key) (s step, number uint64, before int, ok bool) {
	items, item, start, count := n.items, -1, 0, uint64(0)
	for at := 0; at < len(items); item++ {
		next, end := uvarintAt(items, skipUvarint(items, at))
		length, text := uvarintAt(items, end+numberBytes)
		if text > len(items) || length > uint64(len(items)-text) {
			return step{}, 0, 0, false
		}
		first := math.Float64frombits(binary.LittleEndian.Uint64(items[end:]))
		end = text + int(length)
		if first >= key.Number && item >= 0 && (first > key.Number || string(items[text:end]) > key.Text) {
			break
		}
		before, count, start, at = before+int(count), next, at, end
	}
	number, start = uvarintAt(items, start)
	return step{node: n, item: item, count: int(count), countAt: start}, number, before, true
}

// find returns the element with a key, or nil, and leaves the path to it in t.path. It compares names, and so needs
// no keys of other elements, which are hashes in a tree by name.
func (t *tree) find(key Key) (element []byte) {
	p := t.descend(key)
	var ok bool
	p.at, p.found, ok = codec.FindName(p.leaf.items, key.Text)
	invariant.Must(ok, "the elements of a node are complete")
	switch {
	case p.found:
		p.position += p.at.Index
		return p.leaf.items[p.at.From:p.at.To]
	case len(key.Text) < textMax:
		return nil
	}
	// As in search, the element may be further to the left.
	p.leaf, p.position = nil, t.place(key)
	if p.found = p.position < t.len() && t.key(t.at(p.position)) == key; p.found {
		return t.at(p.position)
	}
	return nil
}

// placeName completes the path in a tree by name, after find has not found a key.
func (t *tree) placeName(key Key) {
	if p := &t.path; p.leaf != nil {
		n := p.leaf.indexed()
		i := sort.Search(n.len(), func(i int) bool { return !t.key(n.item(i)).Before(key) })
		p.at, p.position = codec.Place{Index: i, From: n.start(i), To: n.start(i)}, p.position+i
	}
}

// placeScore makes the path to the place for a new member of a sorted set.
func (t *tree) placeScore(key Key) {
	p := t.descend(key)
	var ok bool
	p.at, ok = codec.PlaceScore(p.leaf.items, key.Number, key.Text)
	invariant.Must(ok, "the elements of a node are complete")
	if p.position += p.at.Index; p.at.Index == 0 {
		p.position = t.place(key) // the place may be further to the left
	}
}

// change puts an element, or none, at the end of the path, in place of the one that was found there.
func (t *tree) change(with ...quorate.Value) {
	p, removed := &t.path, 0
	if p.found {
		removed = 1
	}
	t.rows.added = codec.AppendElements(t.rows.added[:0], with...)
	grown := len(with)/t.rows.width - removed
	if !p.keepsShape(grown, len(t.rows.added)) {
		t.spliceEncoded(p.position, p.position+removed, t.rows.added)
		return
	}
	p.leaf.rewrite(p.at.From, p.at.To, t.rows.added, p.leaf.values+grown*t.rows.width)
	if grown != 0 {
		for _, s := range p.steps {
			s.node.recount(s, s.count+grown)
		}
	}
}

// keepsShape reports whether the nodes above the leaf need only new counts, if it gains so many elements by new ones
// of a size: no first key changes, and no node is split or joined.
func (p *path) keepsShape(grown, bytes int) bool {
	if p.leaf == nil || p.at.Index == 0 {
		return false
	}
	items := p.leaf.values/p.leaf.width + grown
	if items > ItemsMax || len(p.leaf.items)-(p.at.To-p.at.From)+bytes > BytesMax {
		return false
	}
	if grown >= 0 {
		return true
	}
	for i, s := range p.steps {
		if i > 0 && s.item < joinedMax() && !s.node.hasMoreChildrenThan(joinedMax()) {
			return false
		}
	}
	return items > joinedMax()
}
