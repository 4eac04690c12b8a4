package statemachine

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/base/logtime"
)

const (
	// recentWritesBytesMax bounds the memory of recentWrites: some 60,000 writes.
	recentWritesBytesMax = 4 << 20
	// keyOverheadBytes is the least that each key costs, with its share of an entry.
	keyOverheadBytes = 64
)

// recentWrites holds the keys that the newest entries wrote. With it a leader can tell whether the
// reads of a transaction that ran on another node are still valid. It covers only entries that this
// node executed; anything older counts as changed.
type recentWrites struct {
	// mu guards the fields below.
	mu sync.Mutex
	// since is the revision after which all writes are known.
	since   uint64
	entries []entryWrites
	bytes   int // of keys, and changeBytes for each
}

// entryWrites is the keys that one entry wrote, each after its length.
type entryWrites struct {
	revision uint64 // after the entry
	keys     []byte
	bytes    int
}

// add records an entry that this node executed.
func (c *recentWrites) add(revision uint64, keys []byte) {
	if len(keys) == 0 {
		return
	}
	bytes := len(keys)
	anyKey(keys, func([]byte) bool { bytes += keyOverheadBytes; return false })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = append(c.entries, entryWrites{revision, keys, bytes})
	c.bytes += bytes
	for c.bytes > recentWritesBytesMax {
		c.since = c.entries[0].revision
		c.bytes -= c.entries[0].bytes
		c.entries = c.entries[1:]
	}
}

// reset drops everything and starts at a revision.
func (c *recentWrites) reset(revision uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since, c.entries, c.bytes = revision, nil, 0
}

// anyAfter reports whether test may hold for a key that was written after a revision.
func (c *recentWrites) anyAfter(revision uint64, test func(key []byte) bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if revision < c.since {
		return true
	}
	for i := len(c.entries) - 1; i >= 0 && c.entries[i].revision > revision; i-- {
		if anyKey(c.entries[i].keys, test) {
			return true
		}
	}
	return false
}

func anyKey(keys []byte, test func(key []byte) bool) bool {
	for len(keys) > 0 {
		size, n := binary.Uvarint(keys)
		if test(keys[n : n+int(size)]) {
			return true
		}
		keys = keys[n+int(size):]
	}
	return false
}

// conflicts reports whether test may hold for a key that was written after a revision, including by
// the entries in flight and the earlier calls of the same entry.
func (g *guard) conflicts(after uint64, now logtime.Time, test func(key []byte) bool) bool {
	g.Lock()
	defer g.Unlock()
	for _, x := range g.flying {
		if x.base.Revision >= after && anyKey(x.keys, test) {
			return true
		}
	}
	// Expired keys that are not deleted yet have changed too. There are rarely many.
	due := g.batch.ExpiryStats().NextExpiry
	return due != 0 && due <= now || anyKey(g.batch.AppendKeys(nil), test) || g.recentWrites.anyAfter(after, test)
}

// keyRange is a range of keys that was read, without end.
type keyRange struct{ start, end []byte }

// mergeRanges sorts ranges and joins those that overlap. The leader looks up every key that was
// written meanwhile, and all calls wait: it must not search hundreds of thousands of ranges for
// each key.
func mergeRanges(ranges []keyRange) []keyRange {
	slices.SortFunc(ranges, func(a, b keyRange) int { return bytes.Compare(a.start, b.start) })
	apart := ranges[:0]
	for _, next := range ranges {
		if n := len(apart); n == 0 || !apart[n-1].touches(next.start) {
			apart = append(apart, next)
		} else if last := &apart[n-1]; len(next.end) == 0 || !last.touches(next.end) {
			last.end = next.end
		}
	}
	return apart
}

// touches reports whether key is at or before the end of the range.
func (i keyRange) touches(key []byte) bool {
	return len(i.end) == 0 || bytes.Compare(key, i.end) <= 0
}

// inRanges reports whether key is in one of the ranges, which mergeRanges has returned.
func inRanges(ranges []keyRange, key []byte) bool {
	// Find the last range that begins at or before the key.
	at, found := slices.BinarySearchFunc(ranges, key, func(one keyRange, key []byte) int { return bytes.Compare(one.start, key) })
	if found {
		at++
	}
	return at > 0 && (len(ranges[at-1].end) == 0 || bytes.Compare(key, ranges[at-1].end) < 0)
}
