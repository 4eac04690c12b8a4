package waiting

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/rangeindex"
)

// lineKey is equal for calls that are blocked on the same states.
type lineKey struct {
	digest [sha256.Size]byte
	// caller is set only if the blocked run has read it.
	readCaller bool
	caller     string
}

// line is waiters with the same key. A waiter that has not run yet is in a line of its own, without a key.
type line struct {
	key lineKey
	// waiters is in the order of compareWaiters.
	waiters []*Waiter
	// reads and wakeAt are from the newest run of any waiter. They are empty while the line is ready.
	reads  []*rangeindex.Node[*line]
	wakeAt logtime.Time
	// charged is what the reads hold of the memory of the room, in the name of payer. That caller may have left.
	payer   string
	charged int64
	// position is the index in Room.ready, or asleep. readyIn is the entry from which a ready line may run.
	position int
	readyIn  uint64
}

// asleep is the position of a line that is not ready.
const asleep = -1

func compareWaiters(a, b *Waiter) int {
	return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.number, b.number))
}

func (l *line) add(w *Waiter) {
	at, _ := slices.BinarySearchFunc(l.waiters, w, compareWaiters)
	l.waiters = slices.Insert(l.waiters, at, w)
	w.state, w.line = inLine, l
}

func (l *line) remove(w *Waiter) {
	at, _ := slices.BinarySearchFunc(l.waiters, w, compareWaiters)
	l.waiters = slices.Delete(l.waiters, at, at+1)
	w.line = nil
}

// readyLines is a heap. Lines that an earlier entry had no time for come first, so that none starves.
type readyLines []*line

// Len implements heap.Interface.
func (h readyLines) Len() int { return len(h) }

// Less implements heap.Interface.
func (h readyLines) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].readyIn, h[j].readyIn), compareWaiters(h[i].waiters[0], h[j].waiters[0])) < 0
}

// Swap implements heap.Interface.
func (h readyLines) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].position, h[j].position = i, j
}

// Push implements heap.Interface.
func (h *readyLines) Push(x any) {
	l := x.(*line)
	l.position = len(*h)
	*h = append(*h, l)
}

// Pop implements heap.Interface.
func (h *readyLines) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	l.position = asleep
	return l
}
