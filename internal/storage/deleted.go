package storage

import (
	"errors"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/chanmutex"
)

// A deletion is a small write, so it gives Pebble no reason to compact the large value below it: an idle node would keep
// deleted data forever. The store therefore estimates how much of it Pebble holds, from a sample of the deleted keys.
// The tombstones of the sample carry the estimate into the tables, where obsolete.go finds it.

const (
	// One estimate looks up at most sampledMax keys in Pebble. From sampledMin keys on it ends after samplingTime, because
	// the leader waits for each member's headroom.
	sampledMax   = 1024
	sampledMin   = 64
	samplingTime = 50 * time.Millisecond
	// sizeUnit is the least size that is remembered for a key, which bounds the memory for small values.
	sizeUnit = 4 << 10
	// Deleted data is worth a Reclaim from wasteBytesMin on, if it is one in wasteShare bytes of the tables. So
	// Reclaim rewrites at most wasteShare bytes for each one that was deleted.
	wasteBytesMin = 4 << 20
	wasteShare    = 4
	// roomBytesMin is the least deleted data from which callers expect room. Each renewal of a session deletes a few
	// bytes, and never brings any.
	roomBytesMin = 512 << 10
)

// deletedSample estimates what the deletions of one memtable make obsolete. Each estimate draws a new sample from the
// deletions since the previous one. One sample of the whole memtable would miss a few large values among the small
// deletions of hours. A key that was left out of a sample can count again at its next deletion, which only brings a
// Reclaim forward.
type deletedSample struct {
	// estimating is held during an estimate, so that a flush waits for the sizes that another estimate is reading.
	estimating chanmutex.Mutex

	mu sync.Mutex // guards the fields below
	// recent has the keys, deleted since the last estimate, whose hash ends with a number of zero bits. Its values are the hashes.
	recent map[string]uint32
	bits   uint
	// sizes has the bytes for which each sampled key stands, and total is their sum.
	sizes map[string]int64
	total int64
}

func newDeletedSample() deletedSample {
	return deletedSample{estimating: chanmutex.New(), recent: make(map[string]uint32), sizes: make(map[string]int64)}
}

func (d *deletedSample) selects(hash uint32) bool { return hash&(1<<d.bits-1) == 0 }

// add notes a deleted key.
func (d *deletedSample) add(key []byte, hash uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.selects(hash) {
		return
	}
	if _, noted := d.recent[string(key)]; !noted { // an assignment would copy the key in any case
		d.recent[string(key)] = hash
	}
	if len(d.recent) > sampledMax {
		d.bits++
		maps.DeleteFunc(d.recent, func(_ string, hash uint32) bool { return !d.selects(hash) })
	}
}

// estimate returns how many bytes of Pebble the deletions make obsolete. Pebble must not have them yet.
func (d *deletedSample) estimate(s *Store) int64 {
	d.estimating.Lock()
	defer d.estimating.Unlock()
	sample, deletions := d.takeRecent()
	found, began := make(map[string]int64, len(sample)), time.Now()
	for key := range sample { // in random order
		late := len(found) >= sampledMin && time.Since(began) > samplingTime
		if late || errors.Is(s.Damage(), ErrDamaged) { // each read of a damaged block is slow
			break
		}
		found[key] = s.storedBytes(key)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for key, size := range found {
		if size = roundSize(size*deletions/int64(len(found)), sample[key]); size > 0 {
			d.sizes[key] = size
			d.total += size
		}
	}
	return d.total
}

// takeRecent begins a new sample. It returns the keys of the old one that have no size yet, and for how many deletions they stand.
func (d *deletedSample) takeRecent() (sample map[string]uint32, deletions int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	sample = d.recent
	maps.DeleteFunc(sample, func(key string, _ uint32) bool { return d.sizes[key] > 0 })
	deletions = int64(len(sample)) << d.bits
	d.recent, d.bits = make(map[string]uint32), 0
	return sample, deletions
}

// roundSize turns a size below sizeUnit into 0 or sizeUnit, so that the sum over many keys stays right. The high bits of
// the hash decide, so the same key and size always give the same result.
func roundSize(size int64, hash uint32) int64 {
	if size <= int64(hash)*sizeUnit>>32 {
		return 0
	}
	return max(size, sizeUnit)
}

// valueBytes returns the size that the tombstone of a key declares, after estimate: 0 unless the key is in a sample,
// where it also stands for the keys that were left out. Pebble uses the size only for statistics, and adds the key.
func (d *deletedSample) valueBytes(key []byte) uint32 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return uint32(min(max(d.sizes[string(key)]-int64(len(key)), 0), math.MaxInt32))
}

// storedBytes returns the size of what Pebble has under a key.
func (s *Store) storedBytes(key string) int64 {
	value, closer, err := s.db.Get([]byte(key))
	if err != nil {
		return 0 // Pebble's listener reports damage
	}
	defer closer.Close()
	return int64(len(key) + len(value))
}

// wastedBytes estimates how much ReclaimAll would free. The caller has acquired the store.
func (s *Store) wastedBytes() (int64, error) {
	_, inTables, err := s.reclaimable()
	// The newest tombstones may be in a table already, or still in a memtable of Pebble.
	return max(inTables, s.newlyDeletedBytes.Load()) + s.unflushedDeletions(), err
}

// unflushedDeletions estimates the bytes of Pebble that the memtable has deleted.
func (s *Store) unflushedDeletions() int64 {
	current := s.current.Load()
	if current.immutable() != nil {
		return 0 // Pebble lacks some of what was deleted
	}
	return current.mutable().deleted.estimate(s)
}
