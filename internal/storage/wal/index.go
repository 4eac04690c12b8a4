package wal

import (
	"sort"
	"time"
)

// entryPos is the position of the record of an entry.
type entryPos struct {
	segment        *segment
	offset, length uint32
}

// index holds the positions of all entries in the log. Their indexes are consecutive.
type index struct {
	// first is the index of the entry at positions[0]. It is meaningless if there is none.
	first     uint64
	positions []entryPos
	// bytes is the sum of the lengths in positions.
	bytes int64
	// runs has the terms, kinds and times of all entries, in order. The first run may begin before first.
	runs []run
}

// run is a series of entries with one term and kind, whose times are in one second. It ends where the next run begins.
type run struct {
	first, term uint64
	kind        uint8
	// latest is the latest time of the entries that were added.
	latest int64
}

// isContinuedBy reports whether two runs can be one.
func (r run) isContinuedBy(next run) bool {
	const second = int64(time.Second)
	return r.term == next.term && r.kind == next.kind && r.latest/second == next.latest/second
}

// runsUpTo returns how many runs begin at or before the entry at i.
func (x *index) runsUpTo(i uint64) int {
	return sort.Search(len(x.runs), func(k int) bool { return x.runs[k].first > i })
}

func (x *index) empty() bool { return len(x.positions) == 0 }

// firstIndex returns the oldest index, 0 if there is none.
func (x *index) firstIndex() uint64 {
	if x.empty() {
		return 0
	}
	return x.first
}

// lastIndex returns the newest index, 0 if there is none.
func (x *index) lastIndex() uint64 {
	if x.empty() {
		return 0
	}
	return x.first + uint64(len(x.positions)) - 1
}

// position returns the position of the entry at i.
func (x *index) position(i uint64) (entryPos, bool) {
	if x.empty() || i < x.first || i > x.lastIndex() {
		return entryPos{}, false
	}
	return x.positions[i-x.first], true
}

// oldestNeeded returns the oldest segment that holds an entry, or anchor if that is older. The log
// can be replayed without those before it, because anchor has a durable record that truncated the
// front or removed everything.
func (x *index) oldestNeeded(anchor *segment) *segment {
	if !x.empty() && x.positions[0].segment.sequence < anchor.sequence {
		return x.positions[0].segment
	}
	return anchor
}

// add adds the entry at i. It returns false if i is not the next index.
func (x *index) add(i, term uint64, kind uint8, at int64, s entryPos) bool {
	if x.empty() {
		x.first, x.runs = i, nil
	} else if i != x.lastIndex()+1 {
		return false
	}
	next := run{i, term, kind, at}
	if n := len(x.runs); n > 0 && x.runs[n-1].isContinuedBy(next) {
		x.runs[n-1].latest = max(x.runs[n-1].latest, at)
	} else {
		x.runs = append(x.runs, next)
	}
	x.positions = append(x.positions, s)
	x.bytes += int64(s.length)
	return true
}

// bytesAfter returns the sum of the lengths of the entries after i.
func (x *index) bytesAfter(i uint64) (bytes int64) {
	for next := max(x.first, i+1); next <= x.lastIndex(); next++ {
		bytes += int64(x.positions[next-x.first].length)
	}
	return bytes
}

// truncateBack removes every entry after last.
func (x *index) truncateBack(last uint64) {
	if x.empty() || last >= x.lastIndex() {
		return
	}
	keep := uint64(0)
	if last >= x.first {
		keep = last - x.first + 1
	}
	x.release(x.positions[keep:])
	x.positions = x.positions[:keep]
	x.runs = x.runs[:x.runsUpTo(last)]
}

// truncateFront removes every entry before first.
func (x *index) truncateFront(first uint64) {
	if x.empty() || first <= x.first {
		return
	}
	drop := min(first-x.first, uint64(len(x.positions)))
	x.release(x.positions[:drop])
	x.positions = x.positions[drop:]
	x.runs = x.runs[x.runsUpTo(first)-1:]
	x.first = first
}

// release subtracts the lengths from bytes, and clears the positions, which would keep their
// segments in memory.
func (x *index) release(positions []entryPos) {
	for i := range positions {
		x.bytes -= int64(positions[i].length)
	}
	clear(positions)
}

// cache holds the newest entries in memory, up to bytesMax.
type cache struct {
	// first is the index of entries[0]. It is meaningless if there is none.
	first           uint64
	entries         []Entry
	bytes, bytesMax int64
}

// entryOverheadBytes is the memory of an entry besides its data: the struct (88 bytes) and its
// share of a slice that is half full.
const entryOverheadBytes = 128

func memoryBytes(e Entry) int64 {
	return entryOverheadBytes + int64(len(e.Data)) + int64(len(e.Extensions))
}

// entry returns the entry at i, if it is in the cache.
func (c *cache) entry(i uint64) (Entry, bool) {
	if i < c.first || i-c.first >= uint64(len(c.entries)) {
		return Entry{}, false
	}
	return c.entries[i-c.first], true
}

// add adds the newest entry and evicts the oldest ones.
func (c *cache) add(e Entry) {
	if len(c.entries) == 0 || e.Index != c.first+uint64(len(c.entries)) {
		c.truncateBack(0)
		c.first = e.Index
	}
	c.entries = append(c.entries, e)
	c.bytes += memoryBytes(e)
	drop := 0
	for bytes := c.bytes; bytes > c.bytesMax; drop++ {
		bytes -= memoryBytes(c.entries[drop])
	}
	c.truncateFront(c.first + uint64(drop))
}

// truncateBack removes every entry after last.
func (c *cache) truncateBack(last uint64) {
	keep := 0
	if last >= c.first {
		keep = int(min(last-c.first+1, uint64(len(c.entries))))
	}
	c.release(c.entries[keep:])
	c.entries = c.entries[:keep]
}

// truncateFront removes every entry before first.
func (c *cache) truncateFront(first uint64) {
	if first <= c.first {
		return
	}
	drop := min(first-c.first, uint64(len(c.entries)))
	c.release(c.entries[:drop])
	c.entries = c.entries[drop:]
	c.first = first
}

func (c *cache) release(entries []Entry) {
	for i := range entries {
		c.bytes -= memoryBytes(entries[i])
	}
	clear(entries)
}
