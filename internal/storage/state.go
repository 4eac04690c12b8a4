package storage

import (
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/storage/memtable"
)

// state is the state after one commit: a snapshot of Pebble, and the newest writes in the memtables
// above it. A state never changes. A commit, a rotation of the memtable and the end of a flush each
// make a new one.
type state struct {
	// meta belongs to the newest commit; sequence counts the commits since the store was opened.
	meta     Meta
	sequence uint64
	// shapesSequence is the sequence of the newest commit that has changed the record of shapes, or 0.
	shapesSequence uint64
	// memtables holds the mutable one first, and after it the one that is being flushed, if any.
	memtables []*flushable
	pebble    *pebbleSnapshot
	// lastFlush is closed when the flush that has made pebble has ended; nil before the first flush.
	lastFlush <-chan struct{}
	// end is the position after the newest commit.
	end writePosition
	// holes is nil if none is known. Their position is not after end, and the memtables have all writes since.
	holes *knownHoles
}

// flushable is a memtable and what its flush needs.
type flushable struct {
	*memtable.Table
	// meta, sequence and end belong to the newest commit in the table. They are set when it is rotated.
	meta     Meta
	sequence uint64
	end      writePosition
	// writesBefore is the number of writes in earlier memtables.
	writesBefore int64
	// flushed is closed once Pebble has all writes of the table, and only views keep what they have replaced.
	flushed chan struct{}
	// replyBytes is the size of the cached replies in the table, sessionBytes that of sessions.
	replyBytes, sessionBytes atomic.Int64
	deleted                  deletedSample
	// executed is set if the table has writes of a batch of this node.
	executed atomic.Bool
}

// put adds at most memtable.PrefetchMax writes of a commit, and returns how many of them are deletions.
func (f *flushable) put(sequence uint64, writes []write) (deletes int64) {
	var hashes [memtable.PrefetchMax]uint32
	for i := range writes {
		hashes[i] = writes[i].hash
	}
	f.Prefetch(hashes[:len(writes)])
	for i := range writes {
		w := &writes[i]
		_, before := f.NewestSize()
		f.Put(sequence, w.hash, w.key, w.value, w.deleted)
		_, after := f.NewestSize()
		f.countBytes(Space(w.key[0]), int64(after-before))
		if w.deleted {
			deletes++
			f.deleted.add(w.key, w.hash)
		}
	}
	return deletes
}

// countBytes counts in replyBytes or sessionBytes how much a write has added to the next flush.
func (f *flushable) countBytes(space Space, size int64) {
	switch space {
	case Replies, UserReplies, RepliesByAge:
		f.replyBytes.Add(size)
	case Sessions:
		f.sessionBytes.Add(size)
	}
}

func newFlushable(seed memtable.Seed) *flushable {
	return &flushable{Table: memtable.New(seed), flushed: make(chan struct{}), deleted: newDeletedSample()}
}

// mutable returns the memtable that commits write to.
func (s *state) mutable() *flushable { return s.memtables[0] }

// immutable returns the memtable that is being flushed, or nil.
func (s *state) immutable() *flushable {
	if len(s.memtables) < 2 {
		return nil
	}
	return s.memtables[1]
}

// getFromMemory returns the newest write of a key with a hash, if a memtable or the row cache has it.
func (s *state) getFromMemory(key []byte, hash uint32) (r memtable.Record, ok bool) {
	for _, m := range s.memtables {
		if r, ok = m.Find(key, hash, s.sequence); ok {
			return r, true
		}
	}
	return s.pebble.cache.find(key, hash)
}

// prefetch prepares getFromMemory for at most memtable.PrefetchMax hashes.
func (s *state) prefetch(hashes []uint32) {
	for _, m := range s.memtables {
		m.Prefetch(hashes)
	}
	if rows := s.pebble.cache.rows.Load(); rows != nil {
		rows.Prefetch(hashes)
	}
}

// pebbleSnapshot is the content of Pebble between two flushes. Pebble does not change in between,
// so all views share one snapshot.
type pebbleSnapshot struct {
	reader
	store *Store
	// sequence is the newest commit in the snapshot.
	sequence uint64
	// refs counts the views that read the snapshot, plus one while it is the newest. The snapshot
	// is closed when refs drops to 0, or when the store is closed.
	refs      atomic.Int64
	closeOnce sync.Once
	// iters is the set of *viewIter and *seeker that have an open iterator.
	iters syncmap.Map
	cache rowCache
	marks readyMarks
}

func newPebbleSnapshot(s *Store, sequence uint64) *pebbleSnapshot {
	p := &pebbleSnapshot{reader: s.db.newSnapshot(), store: s, sequence: sequence}
	p.refs.Store(1)
	s.snapshots.Store(p, nil)
	return p
}

// close closes the snapshot. It waits if another goroutine is closing it: Pebble cannot be closed
// before its snapshots.
func (p *pebbleSnapshot) close() (err error) {
	p.closeOnce.Do(func() {
		p.cache.close()
		for i := range p.iters.Range {
			i.(interface{ close() }).close()
		}
		err = p.reader.Close()
		p.store.snapshots.Delete(p)
	})
	return err
}

// ref adds a reference. It returns false if the snapshot has none left and is closed.
func (p *pebbleSnapshot) ref() bool {
	for {
		refs := p.refs.Load()
		if refs == 0 || p.refs.CompareAndSwap(refs, refs+1) {
			return refs > 0
		}
	}
}

// unref drops a reference.
func (p *pebbleSnapshot) unref() error {
	if p.refs.Add(-1) > 0 {
		return nil
	}
	return p.close()
}

// updateState replaces the current state by a copy that change has modified.
func (s *Store) updateState(change func(*state)) {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	next := *s.current.Load()
	change(&next)
	s.current.Store(&next)
}
