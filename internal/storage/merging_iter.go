package storage

import (
	"bytes"
	"errors"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/quorate/quorate/internal/storage/memtable"
)

// bounds returns the first key of a range of a space, and the first key after the range, both with
// the space. A nil end is the end of the space.
func bounds(space Space, start, end []byte) (lower, upper []byte) {
	lower, upper = fullKey(space, start), []byte{byte(space) + 1}
	if end != nil {
		upper = fullKey(space, end)
	}
	return lower, upper
}

// direction is the order in which a scan visits keys.
type direction bool

const (
	ascending  direction = false
	descending direction = true
)

// compare is negative if a scan visits key a before key b.
func (d direction) compare(a, b []byte) int {
	if d == descending {
		a, b = b, a
	}
	return bytes.Compare(a, b)
}

// mergingIter iterates over the keys of a space in order, merged from the memtables and Pebble. Key
// and value are valid until the next call of next or close.
type mergingIter struct {
	// sequence is the newest commit that the iterator sees.
	sequence uint64
	// levels is a heap by next key. Of levels with the same key, the newest is first.
	levels   []iterLevel
	options  pebble.IterOptions
	iterator iterator // nil if the range is empty
	// pebblePaused means that Pebble has keys left, but is not among the levels. It continues at
	// pebbleSeek, or where it is if that is nil.
	pebblePaused bool
	pebbleSeek   []byte
	err          error
	// steps is the work so far, in keys that were visited, including deleted ones. passed counts the keys of the running call of next.
	steps, passed int64
	// ahead is the next hole; nil if there is none.
	ahead *hole
	// holes and progress, which may be nil, direction and keysOnly are set before open. With keysOnly, value is valid only after loadValue.
	holes     *holeTree
	progress  Progress
	direction direction
	keysOnly  bool
	valid     bool // the iterator is at a key, and there was no error
	unloaded  bool // value is yet to be read from Pebble
	key       []byte
	value     []byte
	fullKey   []byte // key with its space; key is a part of it
	limit     []byte // memory for pebbleLimit
}

// iterLevel is one source of sorted keys: a run of a memtable, or Pebble.
type iterLevel struct {
	key      []byte          // next key, with its space
	age      int             // 0 for the newest memtable
	memtable *memtable.Table // nil for Pebble
	iter     memtable.Iter   // keys of the run after key
}

// pebbleAge is the age of Pebble, which is older than every memtable.
const pebbleAge = math.MaxInt

// open positions the iterator at the first key from lower up to, but without, upper. The memtables
// are ordered from the newest to the oldest; r is older than all of them.
func (m *mergingIter) open(memtables []*flushable, r reader, sequence uint64, lower, upper []byte) {
	m.sequence = sequence
	m.options = pebble.IterOptions{LowerBound: lower, UpperBound: upper}
	m.findHole(m.start())
	if h := m.ahead; h != nil && m.direction.compare(h.end(!m.direction), m.start()) <= 0 {
		h.use()
		if m.direction == descending {
			upper = h.lower
		} else {
			lower = h.upper
		}
		m.options = pebble.IterOptions{LowerBound: lower, UpperBound: upper}
		m.findHole(m.start())
	}
	if bytes.Compare(lower, upper) >= 0 {
		return
	}
	for age, table := range memtables {
		for _, run := range table.Runs(lower, upper) {
			l := iterLevel{age: age, memtable: table.Table, iter: table.Iter(run, lower, upper)}
			if m.advance(&l) {
				m.push(l)
			}
		}
	}
	m.options.SkipPoint = m.countPebbleStep
	if m.iterator, m.err = r.newIter(&m.options); m.err != nil {
		return
	}
	m.pebblePaused, m.pebbleSeek = true, m.start()
	m.next()
}

// keysPerProgress is the number of deleted keys in a row after which a scan reports its progress. Each may take a read from the disk.
const keysPerProgress = 32

// countPebbleStep skips no key. Pebble calls it for each key, also for the deleted ones, of which one move can pass millions.
func (m *mergingIter) countPebbleStep([]byte) (skip bool) {
	m.countStep()
	return false
}

func (m *mergingIter) countStep() {
	m.steps++
	m.passed++
	if m.passed%keysPerProgress == 0 && m.progress != nil {
		m.progress.NoteRead()
	}
}

// start returns the bound at which the iterator begins.
func (m *mergingIter) start() []byte {
	if m.direction == descending {
		return m.options.UpperBound
	}
	return m.options.LowerBound
}

// next moves to the next key that has a value.
func (m *mergingIter) next() {
	m.valid, m.passed = false, 0
	for !m.valid && m.err == nil {
		if m.pebblePaused {
			m.resumePebble()
		}
		if m.valid || m.err != nil || len(m.levels) == 0 && !m.pebblePaused {
			break
		}
		if m.holeIsNext() {
			m.jump(m.ahead)
		} else {
			m.nextKey()
		}
	}
	m.valid = m.valid && m.err == nil
}

// holeIsNext reports whether no level has a key before the next hole.
func (m *mergingIter) holeIsNext() bool {
	return m.ahead != nil && (len(m.levels) == 0 || !m.ahead.isAhead(m.levels[0].key, m.direction))
}

// findHole sets ahead to the first hole of the range from a bound on.
func (m *mergingIter) findHole(from []byte) {
	m.ahead = m.holes.next(from, m.direction)
	if h := m.ahead; h != nil && (bytes.Compare(h.lower, m.options.UpperBound) >= 0 || bytes.Compare(h.upper, m.options.LowerBound) <= 0) {
		m.ahead = nil
	}
}

// jump moves all levels past a hole. No level may have a key before the hole that is still needed.
func (m *mergingIter) jump(h *hole) {
	h.use()
	m.steps += jumpSteps
	levels := m.levels
	m.levels = m.levels[:0]
	for _, l := range levels {
		switch {
		case h.isBehind(l.key, m.direction):
			m.push(l)
		case l.memtable == nil:
			m.pebblePaused = true
		default:
			if m.direction == descending {
				l.iter.DropFrom(h.lower)
			} else {
				l.iter.DropBefore(h.upper)
			}
			if m.advance(&l) {
				m.push(l)
			}
		}
	}
	if m.pebblePaused {
		m.pebbleSeek = h.end(m.direction)
	}
	m.findHole(h.end(m.direction))
}

// nextKey consumes the first key in all levels. Its value is that of the newest level with a
// visible write of the key.
func (m *mergingIter) nextKey() {
	// The key and the value need no copy: a record of a memtable never changes, and Pebble only pauses here. It moves
	// when the next key is asked for.
	m.fullKey = m.levels[0].key
	m.countStep()
	found := false
	for len(m.levels) > 0 && bytes.Equal(m.levels[0].key, m.fullKey) {
		if !found {
			found = m.read(&m.levels[0])
		}
		m.advanceFirst()
	}
	m.key = m.fullKey[1:]
}

// read reads the value of a level at its key. It returns false if no write of the key is visible
// there; a visible delete is one.
func (m *mergingIter) read(l *iterLevel) bool {
	if l.memtable == nil {
		m.readPebble()
		return true
	}
	r, ok := l.iter.Get(m.sequence)
	m.valid = ok && !r.Deleted()
	m.value, m.unloaded = r.Value, false
	return ok
}

// advanceFirst moves the first level to its next key, and removes it after its last one.
func (m *mergingIter) advanceFirst() {
	if !m.advance(&m.levels[0]) {
		last := len(m.levels) - 1
		m.levels[0] = m.levels[last]
		m.levels = m.levels[:last]
	}
	m.siftDown()
}

// advance moves a level of a memtable to its next key. It returns false after the last one, and for
// Pebble, which pauses until its next key is needed.
func (m *mergingIter) advance(l *iterLevel) (ok bool) {
	switch {
	case l.memtable == nil:
		m.pebblePaused = true
	case m.direction == descending:
		l.key, ok = l.iter.Prev()
	default:
		l.key, ok = l.iter.Next()
	}
	return ok
}

// resumePebble moves Pebble to its next key, unless it has to pause before. That key becomes the iterator's, or joins the levels.
func (m *mergingIter) resumePebble() {
	var validity pebble.IterValidityState
	switch limit := m.pebbleLimit(); {
	case m.direction == descending && m.pebbleSeek != nil:
		validity = m.iterator.SeekLTWithLimit(m.pebbleSeek, limit)
	case m.direction == descending:
		validity = m.iterator.PrevWithLimit(limit)
	case m.pebbleSeek != nil:
		validity = m.iterator.SeekGEWithLimit(m.pebbleSeek, limit)
	default:
		validity = m.iterator.NextWithLimit(limit)
	}
	m.pebblePaused, m.pebbleSeek = validity == pebble.IterAtLimit, nil
	switch validity {
	case pebble.IterValid:
		if key := m.iterator.Key(); m.precedesAll(key) {
			m.takeFromPebble(key)
		} else {
			m.push(iterLevel{key: key, age: pebbleAge})
		}
	case pebble.IterExhausted:
		m.err = m.iterator.Error()
	}
}

// precedesAll reports whether a key is visited before all levels and before the next hole.
func (m *mergingIter) precedesAll(key []byte) bool {
	return (len(m.levels) == 0 || m.direction.compare(key, m.levels[0].key) < 0) && (m.ahead == nil || m.ahead.isAhead(key, m.direction))
}

// takeFromPebble is nextKey for a key that only Pebble has, as most keys are. It needs no heap.
func (m *mergingIter) takeFromPebble(key []byte) {
	m.fullKey, m.key = key, key[1:]
	m.pebblePaused = true
	m.readPebble()
}

func (m *mergingIter) readPebble() {
	m.valid, m.unloaded = true, true
	if !m.keysOnly {
		m.loadValue()
	}
}

// loadValue makes value that of the current key. Pebble is still at that key, because it moves only for the next one.
func (m *mergingIter) loadValue() {
	if m.unloaded {
		m.value, m.err = m.iterator.ValueAndErr()
		m.unloaded = false
	}
}

// pebbleLimit returns where Pebble is to pause: after the next key of the memtables, or at the next hole; nil if there is
// neither. Pebble passes its deleted keys unseen, and must not pass those of a hole, or those after the key that the
// caller gets next: no hole would be recorded for them.
func (m *mergingIter) pebbleLimit() []byte {
	switch {
	case m.holeIsNext():
		return m.ahead.end(!m.direction)
	case len(m.levels) == 0:
		return nil
	case m.direction == descending:
		return m.levels[0].key // this limit is inclusive
	}
	m.limit = append(append(m.limit[:0], m.levels[0].key...), 0)
	return m.limit
}

// before reports whether level a is visited before level b.
func (m *mergingIter) before(a, b *iterLevel) bool {
	order := m.direction.compare(a.key, b.key)
	return order < 0 || order == 0 && a.age < b.age
}

// push adds a level to the heap.
func (m *mergingIter) push(l iterLevel) {
	m.levels = append(m.levels, l)
	for at := len(m.levels) - 1; at > 0; {
		parent := (at - 1) / 2
		if !m.before(&m.levels[at], &m.levels[parent]) {
			break
		}
		m.levels[at], m.levels[parent] = m.levels[parent], m.levels[at]
		at = parent
	}
}

// siftDown restores the heap after a change of its first level.
func (m *mergingIter) siftDown() {
	for at := 0; ; {
		first := at
		for child := 2*at + 1; child <= 2*at+2 && child < len(m.levels); child++ {
			if m.before(&m.levels[child], &m.levels[first]) {
				first = child
			}
		}
		if first == at {
			return
		}
		m.levels[at], m.levels[first] = m.levels[first], m.levels[at]
		at = first
	}
}

// close closes the iterator and returns the first error that it met.
func (m *mergingIter) close() error {
	if m.iterator == nil {
		return m.err
	}
	return errors.Join(m.err, m.iterator.Close())
}
