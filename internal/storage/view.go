package storage

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/quorate/quorate/internal/core"
)

// View is the state at one commit. It never changes. It implements core.ReadState for the Data
// space. One goroutine uses it; any may release it.
//
// A view must be released, because Pebble keeps its old data until then. It does not keep the store
// from being closed, not even in the middle of a scan: from then on the view is empty, and Err says
// why.
type View struct {
	store *Store
	*state
	released atomic.Bool
	// ownHoles is the holes at the end of the state, with those that scans of the view have found; nil until needed.
	ownHoles atomic.Pointer[knownHoles]
	// lookups counts the keys that were looked up in Pebble. idleSeeker is nil until needed, and while it is in use.
	lookups    atomic.Int64
	idleSeeker atomic.Pointer[seeker]
	ahead      *ReadAhead // may be nil
	progress   Progress   // may be nil
}

// Progress learns that a scan advances, although it may yield nothing for a long time because it passes deleted keys.
type Progress interface{ NoteRead() }

// ReportProgress makes the later scans of the view report to p, on their own goroutine.
func (v *View) ReportProgress(p Progress) { v.progress = p }

// View returns a view of the current state.
func (s *Store) View() *View {
	for {
		// If the snapshot was closed in between, there is a newer one.
		if now := s.current.Load(); now.pebble.ref() {
			return &View{store: s, state: now}
		}
	}
}

// FlushedView flushes the state and returns a view of what is on disk. It reflects all earlier
// commits, and keeps no memtable in memory while it is read.
func (s *Store) FlushedView() (*View, error) {
	if err := s.Flush(); err != nil {
		return nil, err
	}
	view := s.View()
	if err := view.acquire(); err != nil {
		view.Release()
		return nil, err
	}
	defer view.release()
	m, err := loadMeta(view.pebble)
	if err != nil {
		view.Release()
		return nil, fmt.Errorf("read state: %w", err)
	}
	view.state = &state{meta: m, sequence: view.pebble.sequence, pebble: view.pebble}
	return view, nil
}

// Release releases the view, which cannot be read any more.
func (v *View) Release() {
	if !v.released.Swap(true) {
		v.idleSeeker.Swap(nil).close()
		v.store.fail.checkRead(v.pebble.unref())
	}
}

// Meta describes the state of the view.
func (v *View) Meta() Meta { return v.meta }

// Err returns the error that made the store unusable. If it is not nil, what the view returned may
// be wrong.
func (v *View) Err() error { return v.store.Err() }

// errReleased is returned when a view is used after Release.
var errReleased = errors.New("the view of the state was released")

// acquire lets the caller read from Pebble until it calls release.
func (v *View) acquire() error {
	if err := v.store.acquire(); err != nil {
		return err
	}
	if v.pebble.ref() {
		return nil
	}
	v.store.users.Done()
	return errReleased
}

func (v *View) release() {
	v.store.fail.checkRead(v.pebble.unref())
	v.store.users.Done()
}

// Get returns the value of a key in the Data space.
func (v *View) Get(key []byte) ([]byte, bool) { return v.get(Data, key) }

// scratchBytes is the longest key that is joined with its space without an allocation.
const scratchBytes = 128

func (v *View) get(space Space, key []byte) ([]byte, bool) {
	var scratch [scratchBytes]byte
	return v.getFullKey(append(append(scratch[:0], byte(space)), key...))
}

// getFullKey returns the value of a key that begins with its space.
func (v *View) getFullKey(name []byte) ([]byte, bool) { return v.find(name, v.store.seed.Hash(name)) }

// find is getFullKey for a key whose hash is known.
func (v *View) find(name []byte, hash uint32) ([]byte, bool) {
	if v.Err() != nil {
		return nil, false
	}
	if r, ok := v.getFromMemory(name, hash); ok {
		if r.Deleted() {
			return nil, false
		}
		// Not a copy: a record never changes. A caller that keeps the value keeps its chunk.
		return r.Value, true
	}
	if isReadyMark(name) {
		return v.findReadyMark(name)
	}
	return v.findOnDisk(name)
}

// findOnDisk is find for a key that is not in memory.
func (v *View) findOnDisk(name []byte) ([]byte, bool) {
	if v.acquire() != nil {
		return nil, false
	}
	defer v.release()
	if v.ahead != nil {
		return v.ahead.get(name)
	}
	return v.getFromPebble(name)
}

// openIter opens an iterator over a range of the view. The caller has acquired the view.
func (v *View) openIter(c *mergingIter, lower, upper []byte) {
	c.open(v.memtables, v.pebble, v.sequence, lower, upper)
}

// Scan yields the keys of the Data space from start up to, but without, end.
func (v *View) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	return v.all(start, end, ascending, false)
}

// ScanBackward is like Scan in descending order, from the last key before end down to start.
func (v *View) ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte] {
	return v.all(start, end, descending, false)
}

// Keys is like Scan, but reads no values, and yields nil in their place.
func (v *View) Keys(start, end []byte) iter.Seq2[[]byte, []byte] {
	return v.all(start, end, ascending, true)
}

// ScanWanted is like Scan, but asks before it copies a value. wants gets the size of a key and its value, and must not use the view.
// If it returns false, the key is yielded with nil. No other value is nil.
func (v *View) ScanWanted(start, end []byte, wants func(bytes int) bool) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		s := v.scan(Data, start, end, ascending)
		s.wants = wants
		s.yieldAll(yield)
	}
}

// all yields a range of the Data space.
func (v *View) all(start, end []byte, d direction, keysOnly bool) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		s := v.scan(Data, start, end, d)
		s.iter.keysOnly = keysOnly
		s.yieldAll(yield)
	}
}

// yieldAll yields the keys and values of a new iterator, and closes it.
func (s *viewIter) yieldAll(yield func([]byte, []byte) bool) {
	defer s.close() // also when yield panics
	for one, ok := s.next(); ok && yield(one.key, one.value); one, ok = s.next() {
	}
}

// viewIter iterates over a range of a view. It is open from the first call of next to the last one,
// but the store can close it between two calls, so an abandoned scan blocks nothing.
type viewIter struct {
	view         *View
	lower, upper []byte
	last         lastKey // since the last jump
	started      bool
	buffer       sharedBuffer
	// wants is that of ScanWanted, or nil.
	wants func(bytes int) bool

	// mu guards the fields below.
	mu      sync.Mutex
	iter    mergingIter
	open    bool // iter is open and registered with the snapshot
	aborted bool // close has closed iter before its end
	// copied is the copy of the value at which iter is; nil if there is none yet.
	copied []byte
}

// keyValue is a key without its space, and its value.
type keyValue struct {
	key, value []byte
	deleted    bool // only from beforeIter
}

func (v *View) scan(space Space, start, end []byte, d direction) *viewIter {
	lower, upper := bounds(space, start, end)
	return &viewIter{view: v, lower: lower, upper: upper, iter: mergingIter{direction: d, progress: v.progress}}
}

// next returns the next key and its value.
func (s *viewIter) next() (one keyValue, ok bool) {
	var batch [1]core.KeyValue
	count, _ := s.read(batch[:])
	return keyValue{key: batch[0].Key, value: batch[0].Value}, count > 0
}

// read puts the next keys and values into a batch, until it is full or has scannedBytesMax. It returns their number, and false if
// it has reached the end.
func (s *viewIter) read(batch []core.KeyValue) (count int, more bool) {
	begin := !s.started
	if begin {
		if s.started = true; s.view.acquire() != nil {
			return 0, false
		}
		// Deferred before Unlock, so run after it: release may close the snapshot, which locks mu.
		defer s.view.release()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !begin && !s.open {
		return 0, false
	}
	last := s.last.key
	for size := 0; count < len(batch) && size < scannedBytesMax; count++ {
		steps := s.iter.steps
		if s.open {
			s.iter.next()
		} else {
			s.openLocked()
		}
		var one core.KeyValue
		if s.iter.valid {
			// Even a record of a memtable is copied. The strings of a page point into their rows, and each would keep a whole chunk.
			one.Key = s.buffer.copy(s.iter.key)
			if !s.iter.keysOnly && (s.wants == nil || s.wants(len(s.iter.key)+len(s.iter.value))) {
				one.Value = s.buffer.copy(s.iter.value)
			}
		}
		if steps = s.iter.steps - steps; steps >= holeStepsMin && s.iter.err == nil {
			s.view.addHole(holeBetween(s.iter.direction, s.lower, s.upper, last, one.Key, steps))
		}
		if !s.iter.valid {
			s.closeLocked()
			return count, false
		}
		batch[count], last = one, one.Key
		size += len(one.Key) + len(one.Value)
	}
	s.last.set(last)
	s.copied = batch[count-1].Value
	return count, true
}

// openLocked opens the iterator at its first key. The caller holds mu, and has acquired the view.
func (s *viewIter) openLocked() {
	s.iter.holes = s.view.holeTree()
	s.view.openIter(&s.iter, s.lower, s.upper)
	s.open = true
	s.view.pebble.iters.Store(s, nil)
}

// valueAt returns the value of a key with its space if the iterator is at that key. The caller must not modify the value.
func (s *viewIter) valueAt(key []byte) (value []byte, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.open || !s.iter.valid || !bytes.Equal(s.iter.fullKey, key) {
		return nil, false
	}
	if s.copied == nil {
		s.iter.loadValue()
		if s.iter.err != nil {
			s.view.store.fail.checkRead(s.iter.err)
			return nil, false
		}
		s.copied = s.buffer.copy(s.iter.value)
	}
	return s.copied, true
}

// jump moves past a hole of a batch that the iterator has reached. The view may have keys there.
func (s *viewIter) jump(h *hole) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.iter.direction
	if !s.open || h.isBehind(s.iter.fullKey, d) {
		return
	}
	s.iter.jump(h)
	s.last.key = nil
	if d == descending {
		s.upper = h.lower
	} else {
		s.lower = h.upper
	}
}

// wasAborted reports whether the iterator was closed before its end.
func (s *viewIter) wasAborted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.aborted
}

// close closes the iterator. Any goroutine may call it.
func (s *viewIter) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.aborted = s.aborted || s.open
	s.closeLocked()
}

// closeLocked closes the iterator if it is open. The caller holds mu.
func (s *viewIter) closeLocked() {
	if s.open {
		s.open, s.copied = false, nil
		s.view.store.fail.checkRead(s.iter.close())
		s.view.pebble.iters.Delete(s)
	}
}

func loadMeta(r reader) (Meta, error) {
	data, closer, err := r.Get(metaKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return Meta{}, nil
	}
	if err != nil {
		return Meta{}, err
	}
	m, err := readMeta(data)
	return m, errors.Join(err, closer.Close())
}

// get returns a copy of the value of a key. An error fails the store.
func get(r reader, fail *failure, key []byte) ([]byte, bool) {
	value, found, err := lookUp(r, key)
	fail.checkRead(err)
	return value, found
}

func lookUp(r reader, key []byte) (value []byte, found bool, err error) {
	value, closer, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	value = slices.Clip(bytes.Clone(value))
	return value, true, closer.Close()
}

// fullKey returns a key with its space.
func fullKey(space Space, key []byte) []byte {
	joined := make([]byte, 0, 1+len(key))
	return append(append(joined, byte(space)), key...)
}
