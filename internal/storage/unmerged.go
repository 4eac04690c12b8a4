package storage

import (
	"bytes"
	"slices"
)

// Unmerged is the writes of a finished batch, for the batches that begin before it is committed. One goroutine uses
// all of those batches; another one may commit meanwhile.
type Unmerged struct{ set *writeSet }

// Share keeps the writes of a finished batch readable after its commit. If the batch is committed already, the result
// must not be used: each view that is taken afterwards has its writes.
func (b *Batch) Share() Unmerged {
	b.owner.CompareAndSwap(ownedByBatch, shared)
	if b.owner.Load() != shared {
		return Unmerged{}
	}
	return Unmerged{b.writeSet}
}

// Values of Batch.owner.
const (
	ownedByBatch = iota
	shared
	recycled
)

// ChangesShapes reports whether the writes change the record of shapes.
func (u Unmerged) ChangesShapes() bool { return writesShapes(u.set.all) }

// BeginAfter begins a batch on the state that the view will have after some batches, the oldest first. m describes
// that state.
func (v *View) BeginAfter(earlier []Unmerged, m Meta) *Batch {
	w := v.store.spareWriteSet.Swap(nil)
	if w == nil {
		w = newWriteSet()
	}
	return &Batch{view: v, earlier: earlier, revision: m.Revision, writeSet: w, expiryStats: m.ExpiryStats, accepted: savepoint{expiryStats: m.ExpiryStats}}
}

// getBefore returns the value that a key with its space had when the batch began.
func (b *Batch) getBefore(key []byte, hash uint32) ([]byte, bool) {
	for i := len(b.earlier) - 1; i >= 0; i-- {
		set := b.earlier[i].set
		set.key = append(set.key[:0], key...)
		if w := set.find(hash); w != nil {
			return slices.Clip(w.value), !w.deleted
		}
	}
	// A loop mostly reads, replaces or deletes the row that its scan has just returned, and the indexes need the old row too.
	if b.lastScan != nil {
		if value, ok := b.lastScan.valueAt(key); ok {
			return value, true
		}
	}
	return b.view.find(key, hash)
}

// beforeIter iterates over the state on which a batch began: a view, and the unmerged writes above it.
type beforeIter struct {
	view *viewIter
	// prefetcher, unless it is nil, reads view. That is then ahead of the keys that were returned, so it must not jump.
	prefetcher *prefetcher
	earlier    []*writeSetIter // the oldest first
	// stored is the next key of view, if hasStored.
	stored    keyValue
	hasStored bool
}

func (b *Batch) scanBefore(space Space, start, end []byte, d direction) beforeIter {
	it := beforeIter{view: b.view.scan(space, start, end, d)}
	for _, u := range b.earlier {
		keys := u.set.iter(it.view.lower, it.view.upper, d)
		if _, ok := keys.peek(); ok {
			it.earlier = append(it.earlier, keys)
		}
	}
	return it
}

// next returns the next key and its value, also if an unmerged write has deleted it.
func (it *beforeIter) next() (keyValue, bool) {
	if len(it.earlier) == 0 {
		return it.nextStored()
	}
	if !it.hasStored {
		it.stored, it.hasStored = it.nextStored()
	}
	w := it.nextWrite()
	if w == nil {
		ok := it.hasStored
		it.hasStored = false
		return it.stored, ok
	}
	it.skip(w.key[1:])
	return keyValue{key: slices.Clip(bytes.Clone(w.key[1:])), value: slices.Clip(w.value), deleted: w.deleted}, true
}

// nextStored returns the next key of the view.
func (it *beforeIter) nextStored() (keyValue, bool) {
	if it.prefetcher != nil {
		return it.prefetcher.next()
	}
	return it.view.next()
}

// jump moves past a hole that the iterator has reached.
func (it *beforeIter) jump(h *hole) {
	it.hasStored = it.hasStored && h.isBehind(fullKey(Space(it.view.lower[0]), it.stored.key), it.view.iter.direction)
	it.view.jump(h)
	for _, keys := range it.earlier {
		keys.jump(h)
	}
}

// nextWrite returns the newest write of the next key, or nil if only the view has that key.
func (it *beforeIter) nextWrite() (newest *write) {
	first, found := it.stored.key, it.hasStored
	for _, keys := range it.earlier {
		if key, ok := keys.peek(); ok && (!found || keys.direction.compare(key, first) <= 0) {
			first, found, newest = key, true, &keys.set.all[keys.set.sorted[keys.at]]
		}
	}
	return newest
}

// skip moves past a key, wherever it is the next one.
func (it *beforeIter) skip(key []byte) {
	it.hasStored = it.hasStored && !bytes.Equal(it.stored.key, key)
	for _, keys := range it.earlier {
		if next, ok := keys.peek(); ok && bytes.Equal(next, key) {
			keys.skip()
		}
	}
}
