package storage

import (
	"errors"
	"math"
	"sync"
)

// A deletion is a small write, so it gives Pebble no reason to compact the large value below it: an idle node would keep
// deleted data forever. The store therefore estimates how much of it Pebble holds, from a sample of the deleted keys.
// The tombstones of the sample carry the estimate into the tables, where obsolete.go finds it.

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
func (d *deletedSample) estimate(s *Store) (bytes int64) {
	for _, key := range d.unknown() {
		if errors.Is(s.Damage(), ErrDamaged) {
			break // each read of a damaged block is slow, and no estimate is worth that
		}
		size := 0
		if value, closer, err := s.db.Get([]byte(key)); err == nil { // Pebble's listener reports damage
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

// valueBytes returns the size that the tombstone of a key declares, after estimate: 0 unless the key is in the sample,
// where it also stands for the keys that were left out. Pebble uses the size only for statistics, and adds the key.
func (d *deletedSample) valueBytes(key []byte) uint32 {
	d.mu.Lock()
	defer d.mu.Unlock()
	sampled := d.keys[string(key)]
	if sampled == nil || sampled.bytes == 0 {
		return 0
	}
	return uint32(min(sampled.bytes<<d.bits-int64(len(key)), math.MaxInt32))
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
