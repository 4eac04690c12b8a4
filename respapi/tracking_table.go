package respapi

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/base/share"
)

// trackingTable knows which clients may have cached a key, and queues invalidations for them.
//
// A key is tracked after the reply to its read, when the invalidator may have passed a later write already. So the
// table also knows, roughly, when each key was last written. If that is after the read, the key is
// invalidated at once, which is after the reply.
type trackingTable struct {
	// memory is for tracked keys and prefixes.
	memory *share.Pool
	seed   maphash.Seed

	mu       sync.Mutex // guards the fields below, and those of trackers and inboxes that say so
	trackers map[*tracker]struct{}
	keys     map[string][]*tracker
	// prefixes holds the clients in broadcast mode by the length of a prefix and then by the prefix, so a
	// key costs no more lookups than it has bytes.
	prefixes map[int]map[string][]*tracker
	// written holds, by the hash of a key, a revision at or after its last write. skipped is one for all
	// keys: the invalidator has not seen the writes before it.
	written []uint64
	skipped uint64
}

const (
	// writtenSlots is the length of trackingTable.written: 512 KiB. If 100 writes are made while a read is
	// in flight, one read in 650 is invalidated without need.
	writtenSlots = 1 << 16
	// trackedBytes is the memory of a tracked key beside its bytes: its places in two maps. With 128 MiB,
	// one address can track about 450,000 short keys.
	trackedBytes = 192
	// invalidationBytes is the memory of an invalidation in a queue, and stringBytes that of each key in
	// it, beside its bytes.
	invalidationBytes, stringBytes = 96, 16
	// invalidationKeysMax bounds the keys of one message: 1 MiB.
	invalidationKeysMax = 256
)

func newTrackingTable(memory share.Budget) *trackingTable {
	return &trackingTable{
		memory: share.NewPool(memory.Calls() / 4), seed: maphash.MakeSeed(),
		trackers: make(map[*tracker]struct{}), keys: make(map[string][]*tracker), prefixes: make(map[int]map[string][]*tracker),
	}
}

func (tt *trackingTable) slot(key string) *uint64 {
	return &tt.written[maphash.String(tt.seed, key)%writtenSlots]
}

// skipTo notes that any key may have been written up to a revision.
func (tt *trackingTable) skipTo(revision uint64) {
	tt.mu.Lock()
	if tt.skipped = max(tt.skipped, revision); tt.written == nil {
		tt.written = make([]uint64, writtenSlots)
	}
	tt.mu.Unlock()
	tt.invalidateAll()
}

// invalidateAll drops the caches of all clients.
func (tt *trackingTable) invalidateAll() {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	for t := range tt.trackers {
		tt.dropCache(t)
	}
}

// apply queues the invalidations for the changes after a revision.
func (tt *trackingTable) apply(after uint64, changes Changes) {
	if slices.ContainsFunc(changes.Keys, func(c Change) bool { return c.Classes == "x" }) {
		after = 0 // no client has made these
	}
	tt.mu.Lock()
	defer tt.mu.Unlock()
	broadcasts := make(map[string][]string) // by keyInDatabase of the prefix
	for _, change := range changes.Keys {
		key := change.Key
		*tt.slot(key) = changes.Revision
		readers := tt.keys[key]
		delete(tt.keys, key)
		for _, t := range readers {
			t.forget(key)
			tt.enqueue(t, invalidation{keys: []string{key}, after: after, upTo: changes.Revision})
		}
		for length, prefixes := range tt.prefixes {
			if length <= len(key) && prefixes[key[:length]] != nil {
				name := string(keyInDatabase(change.Database, []byte(key[:length])))
				broadcasts[name] = append(broadcasts[name], key)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(broadcasts)) {
		database, prefix := name[0], name[1:]
		for keys := range slices.Chunk(broadcasts[name], invalidationKeysMax) {
			for _, t := range tt.prefixes[len(prefix)][prefix] {
				tt.enqueue(t, invalidation{keys: keys, after: after, upTo: changes.Revision, broadcast: true, database: database})
			}
		}
	}
}

// track notes that a client has been sent a key as it was at a revision. tt.mu must be held.
func (tt *trackingTable) track(t *tracker, key string, revision uint64) {
	_, known := t.keys[key]
	switch {
	case t.broadcast && !t.covers(key):
	case max(*tt.slot(key), tt.skipped) > revision:
		tt.enqueue(t, invalidation{keys: []string{key}})
	case t.broadcast || known:
	case tt.makeRoom(t, trackedBytes+len(key)):
		t.keys[key] = struct{}{}
		t.peak = max(t.peak, len(t.keys))
		tt.keys[key] = append(tt.keys[key], t)
	default:
		tt.enqueue(t, invalidation{keys: []string{key}})
	}
}

// makeRoom takes memory for a client. If its address has its share, the connection from there that tracks
// the most keys drops its cache. tt.mu must be held.
func (tt *trackingTable) makeRoom(t *tracker, bytes int) bool {
	if t.tracked.Grow(bytes) {
		return true
	}
	largest := t
	for other := range tt.trackers {
		if other.conn.address == t.conn.address && len(other.keys) > len(largest.keys) {
			largest = other
		}
	}
	tt.dropCache(largest)
	return t.tracked.Grow(bytes)
}

// enqueue queues an invalidation. A client that is too far behind drops its cache. tt.mu must be held.
func (tt *trackingTable) enqueue(t *tracker, one invalidation) {
	if t.dropped {
		return
	}
	size := one.size()
	if t.queueBytes+size > messageBytesMax || !t.queued.Grow(size) {
		t.dropped = true
		tt.dropCache(t)
		return
	}
	t.queue, t.queueBytes = append(t.queue, one), t.queueBytes+size
	t.to.wake()
}

// dropCache replaces all that is tracked and queued for a client with one invalidation of all keys. tt.mu
// must be held.
func (tt *trackingTable) dropCache(t *tracker) {
	t.dropped = t.dropped || t.broadcast || len(t.keys)+len(t.queue) > 0
	for key := range t.keys {
		removeTracker(tt.keys, key, t)
		t.tracked.Shrink(trackedBytes + len(key))
	}
	t.queued.Shrink(t.queueBytes)
	t.keys, t.peak, t.queue, t.queueBytes = make(map[string]struct{}), 0, nil, 0
	t.to.wake()
}

func removeTracker(from map[string][]*tracker, key string, t *tracker) {
	if from[key] = slices.DeleteFunc(from[key], func(other *tracker) bool { return other == t }); len(from[key]) == 0 {
		delete(from, key)
	}
}

// configure adds a client or changes its options. The prefixes are added to those that it has. Its
// invalidations go to a connection, which is nil if that has ended.
func (tt *trackingTable) configure(t *tracker, options trackingOptions, to *conn) {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	tt.trackers[t] = struct{}{}
	for _, prefix := range options.prefixes {
		if tt.prefixes[len(prefix)] == nil {
			tt.prefixes[len(prefix)] = make(map[string][]*tracker)
		}
		tt.prefixes[len(prefix)][prefix] = append(tt.prefixes[len(prefix)][prefix], t)
	}
	options.prefixes = slices.Sorted(slices.Values(slices.Concat(t.prefixes, options.prefixes)))
	t.trackingOptions = options
	t.sendTo(to)
}

// remove removes a client.
func (tt *trackingTable) remove(t *tracker) {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	tt.dropCache(t)
	for _, prefix := range t.prefixes {
		if removeTracker(tt.prefixes[len(prefix)], prefix, t); len(tt.prefixes[len(prefix)]) == 0 {
			delete(tt.prefixes, len(prefix))
		}
	}
	t.tracked.Close()
	t.to.detach(t)
	t.to = nil
	delete(tt.trackers, t)
}

// trackingCounts is what INFO shows of the table. An item is a key of one client.
type trackingCounts struct{ clients, keys, items, prefixes int }

func (tt *trackingTable) counts() trackingCounts {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	counts := trackingCounts{clients: len(tt.trackers), keys: len(tt.keys)}
	for t := range tt.trackers {
		counts.items += len(t.keys)
	}
	for _, prefixes := range tt.prefixes {
		counts.prefixes += len(prefixes)
	}
	return counts
}
