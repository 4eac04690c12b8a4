package storage

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// A deletion is a small write, so it gives Pebble no reason to compact the large value below it: an idle node would keep
// deleted data forever. The store therefore estimates how much of it Pebble holds, from a sample of the deleted keys.

const (
	// sampledMax is how many deleted keys of one memtable are looked up in Pebble at a time.
	sampledMax = 256
	// Deleted data is worth a Reclaim from wasteBytesMin on, if it is one in wasteShare bytes of the tables. So
	// Reclaim rewrites at most wasteShare bytes for each one that was deleted.
	wasteBytesMin = 4 << 20
	wasteShare    = 4
	// roomBytesMin is the least deleted data from which callers expect room. Each renewal of a session deletes a few
	// bytes, and never brings any.
	roomBytesMin = 512 << 10
)

// deletedSample has the deleted keys of a memtable whose hash ends with a number of zero bits.
type deletedSample struct {
	mu   sync.Mutex // guards the fields below
	bits uint
	keys map[string]*sampledKey
}

type sampledKey struct {
	hash uint32
	// bytes is the size of what Pebble has under the key, once known is true.
	bytes int64
	known bool
}

func (d *deletedSample) selects(hash uint32) bool { return hash&(1<<d.bits-1) == 0 }

// add notes a deleted key.
func (d *deletedSample) add(key []byte, hash uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.selects(hash) || d.keys[string(key)] != nil {
		return
	}
	if d.keys == nil {
		d.keys = make(map[string]*sampledKey)
	}
	d.keys[string(key)] = &sampledKey{hash: hash}
	if len(d.keys) <= sampledMax {
		return
	}
	d.bits++
	for key, sampled := range d.keys {
		if !d.selects(sampled.hash) {
			delete(d.keys, key)
		}
	}
}

// estimate returns how many bytes of Pebble the deletions make obsolete. Pebble must not have them yet.
func (d *deletedSample) estimate(db *pebble.DB) (bytes int64) {
	for _, key := range d.unknown() {
		size := 0
		if value, closer, err := db.Get([]byte(key)); err == nil { // Pebble's listener reports damage
			size = len(key) + len(value)
			_ = closer.Close()
		}
		d.learn(key, size)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, sampled := range d.keys {
		bytes += sampled.bytes
	}
	return bytes << d.bits
}

func (d *deletedSample) unknown() (keys []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, sampled := range d.keys {
		if !sampled.known {
			keys = append(keys, key)
		}
	}
	return keys
}

func (d *deletedSample) learn(key string, bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if sampled := d.keys[key]; sampled != nil && !sampled.known {
		sampled.bytes, sampled.known = int64(bytes), true
	}
}

// isWasteful reports whether much of the tables is deleted data. The caller has acquired the store.
func (s *Store) isWasteful(tables int64) bool {
	return s.deletedBytes.Load()+s.unflushedDeletions() >= max(wasteBytesMin, tables/wasteShare)
}

// awaitsOlderViews reports whether a view may still read the deleted data that the last flush has given to Pebble. A
// compaction would then move that data to the last level, which Pebble does not rewrite on request. Once it has
// reported true, it considers only the views that were open then, so later ones cannot postpone a compaction indefinitely.
func (s *Store) awaitsOlderViews() bool {
	s.postponedAt.CompareAndSwap(0, s.current.Load().pebble.sequence)
	for p := range s.snapshots.Range {
		if p.(*pebbleSnapshot).sequence < s.postponedAt.Load() {
			return true
		}
	}
	s.postponedAt.Store(0)
	return false
}

// expectsRoom reports whether enough was deleted since the last Reclaim to give a full disk room. The caller has
// acquired the store.
func (s *Store) expectsRoom() bool {
	return s.newlyDeletedBytes.Load()+s.unflushedDeletions() >= roomBytesMin
}

// unflushedDeletions estimates the bytes of Pebble that the memtable has deleted.
func (s *Store) unflushedDeletions() int64 {
	current := s.current.Load()
	if current.immutable() != nil {
		return 0 // Pebble lacks some of what was deleted
	}
	return current.mutable().deleted.estimate(s.db)
}
