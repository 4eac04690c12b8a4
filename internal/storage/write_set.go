package storage

import (
	"bytes"
	"slices"

	"github.com/quorate/quorate/internal/storage/memtable"
)

// writeSet holds the writes of a batch, one for each key. Its memory is reused by later batches.
type writeSet struct {
	// slots maps the hash of a key to the position of its write in all, plus one.
	slots memtable.HashIndex
	all   []write
	// journal holds what the writes since the last Accept replaced, in order.
	journal []undoRecord
	// sorted holds the positions of the first len(sorted) writes, in the order of their keys. Only
	// a scan completes it.
	sorted []int
	// readValues holds large values that were read from the view, by key with space. A similar
	// value that is written is logged as a patch.
	readValues map[string][]byte
	// keys is the memory of all keys.
	keys []byte
	key  []byte // key with its space; the argument of find and add
}

// write is the newest write of one key.
type write struct {
	key   []byte // with its space
	value []byte
	// recreatedAt is the Batch.writeCount at which the key was set again after the batch had
	// deleted it; 0 if it was not.
	recreatedAt uint64
	slot        int // position in writeSet.all
	hash        uint32
	deleted     bool
	// expired is set if the newest write of the key is its deletion by DeleteExpired. A rollback does not set it again.
	expired bool
	// whole is set by LogWhole, and outlasts later writes of the key.
	whole bool
}

// undoRecord is the previous state of a write.
type undoRecord struct {
	value       []byte
	recreatedAt uint64
	slot        int
	deleted     bool
	first       bool // there was no previous write of the key
}

func newWriteSet() *writeSet {
	w := new(writeSet)
	w.slots.Init()
	return w
}

// Memory up to these lengths is kept for the next batch. It is enough for a batch of two thousand
// calls that each move a row in two indexes, and takes about 2 MiB.
const (
	writesReuseMax  = 16 << 10
	journalReuseMax = 4 << 10
	keysReuseMax    = 512 << 10
)

// clear removes all writes and keeps the memory.
func (w *writeSet) clear() {
	w.slots.Clear()
	w.all = reuse(w.all, writesReuseMax)
	w.journal = reuse(w.journal, journalReuseMax)
	w.sorted = reuse(w.sorted, writesReuseMax)
	w.keys = reuse(w.keys, keysReuseMax)
	w.key = w.key[:0]
	if len(w.readValues) > journalReuseMax {
		w.readValues = nil
	}
	clear(w.readValues)
}

// reuse returns s without its elements, or nil if it has room for more than kept.
func reuse[E any](s []E, kept int) []E {
	if cap(s) > kept {
		return nil
	}
	clear(s)
	return s[:0]
}

// setKey sets w.key to a key with its space.
func (w *writeSet) setKey(space Space, key []byte) {
	w.key = append(append(w.key[:0], byte(space)), key...)
}

// find returns the write of w.key, or nil.
func (w *writeSet) find(hash uint32) *write {
	p := w.slots.Probe(hash)
	return w.seek(&p)
}

// seek returns the write of w.key among those of a probe, or nil.
func (w *writeSet) seek(p *memtable.Probe) *write {
	for {
		number := p.Next()
		if number == 0 {
			return nil
		}
		if found := &w.all[number-1]; bytes.Equal(found.key, w.key) {
			return found
		}
	}
}

// add adds a write of w.key, which must have none.
func (w *writeSet) add(hash uint32) *write {
	from := len(w.keys)
	w.keys = append(w.keys, w.key...)
	slot := len(w.all)
	w.all = append(w.all, write{key: w.keys[from:len(w.keys):len(w.keys)], slot: slot, hash: hash})
	p := w.slots.Probe(hash)
	for p.Next() != 0 {
	}
	w.slots.Add(&p, uint32(slot+1))
	return &w.all[slot]
}

// rollback undoes the newest writes until the journal has the given length.
func (w *writeSet) rollback(to int) {
	before := len(w.all)
	for _, u := range slices.Backward(w.journal[to:]) {
		if u.first {
			before = u.slot
			w.remove(&w.all[u.slot])
			continue
		}
		was := &w.all[u.slot]
		was.value, was.recreatedAt, was.deleted = u.value, u.recreatedAt, u.deleted
	}
	if len(w.sorted) > before {
		w.sorted = slices.DeleteFunc(w.sorted, func(slot int) bool { return slot >= before })
	}
	clear(w.all[before:])
	w.all = w.all[:before]
	clear(w.journal[to:])
	w.journal = w.journal[:to]
}

// remove removes a write from slots.
func (w *writeSet) remove(gone *write) {
	p := w.slots.Probe(gone.hash)
	for number := p.Next(); number != uint32(gone.slot+1); {
		number = p.Next()
	}
	w.slots.Delete(&p)
}

// clearJournal empties the journal.
func (w *writeSet) clearJournal() { w.journal = reuse(w.journal, journalReuseMax) }

// writeSetIter iterates over the keys of a range that had been written when it was created.
type writeSetIter struct {
	set          *writeSet
	count        int    // number of writes at that time
	lower, upper []byte // from lower up to, but without, upper
	from         []byte // the iterator continues at this key, or after it
	after        bool   // it continues after from
	direction    direction
	at           int // position of the next key in sorted
	size         int // length of sorted when at was found
}

func (w *writeSet) iter(lower, upper []byte, d direction) *writeSetIter {
	w.sort()
	k := &writeSetIter{set: w, direction: d, count: len(w.all), lower: lower, upper: upper, from: lower}
	if d == descending {
		k.from, k.after = upper, true
	}
	k.seek()
	return k
}

func (k *writeSetIter) seek() {
	at, found := slices.BinarySearchFunc(k.set.sorted, k.from, k.set.compare)
	k.at, k.size = at, len(k.set.sorted)
	// Without an exact match, at is the next greater key: one too far for a descending iterator.
	if found && k.after || !found && k.direction == descending {
		k.step()
	}
}

// step moves at to the next position.
func (k *writeSetIter) step() {
	if k.direction == descending {
		k.at--
	} else {
		k.at++
	}
}

// outside reports whether key is after the end of the range.
func (k *writeSetIter) outside(key []byte) bool {
	if k.direction == descending {
		return bytes.Compare(key, k.lower) < 0
	}
	return bytes.Compare(key, k.upper) >= 0
}

// peek returns the next key, without its space.
func (k *writeSetIter) peek() ([]byte, bool) {
	w := k.set
	if len(w.sorted) != k.size {
		// A nested scan has added later writes to sorted.
		k.seek()
	}
	for ; k.at >= 0 && k.at < len(w.sorted); k.step() {
		slot := w.sorted[k.at]
		key := w.all[slot].key
		if k.outside(key) {
			break
		}
		if slot < k.count {
			k.from, k.after = key, false
			return key[1:], true
		}
	}
	return nil, false
}

// skip skips the key that peek returned.
func (k *writeSetIter) skip() {
	k.after = true
	k.step()
}

// jump moves to the first key after a hole.
func (k *writeSetIter) jump(h *hole) {
	k.from, k.after = h.end(k.direction), k.direction == descending
	k.seek()
}

func (w *writeSet) compare(slot int, key []byte) int { return bytes.Compare(w.all[slot].key, key) }

// insertOneByOneMax is the maximum number of new keys that are inserted one by one.
const insertOneByOneMax = 16

// sort completes sorted. A few new keys, as when commands alternate between scans and writes, are
// inserted one by one; many are sorted and merged.
func (w *writeSet) sort() {
	first := len(w.sorted)
	if len(w.all)-first > insertOneByOneMax {
		w.merge(first)
		return
	}
	for slot := first; slot < len(w.all); slot++ {
		at, _ := slices.BinarySearchFunc(w.sorted, w.all[slot].key, w.compare)
		w.sorted = slices.Insert(w.sorted, at, slot)
	}
}

// merge merges the writes from a position on into sorted.
func (w *writeSet) merge(first int) {
	added := make([]int, len(w.all)-first)
	for i := range added {
		added[i] = first + i
	}
	slices.SortFunc(added, func(x, y int) int { return w.compare(x, w.all[y].key) })
	// From the last key to the first, in place. A trigger that runs many times in one entry adds few keys to many, so the position of
	// each is searched, and the others are only moved.
	w.sorted = append(w.sorted, added...)
	for end := first; len(added) > 0; added = added[:len(added)-1] {
		slot := added[len(added)-1]
		at := end
		if end > 0 && w.compare(w.sorted[end-1], w.all[slot].key) > 0 {
			at, _ = slices.BinarySearchFunc(w.sorted[:end], w.all[slot].key, w.compare)
		}
		copy(w.sorted[at+len(added):], w.sorted[at:end])
		w.sorted[at+len(added)-1] = slot
		end = at
	}
}
