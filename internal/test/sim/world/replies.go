package world

import (
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/plan"
)

// ReplySeen records the revision of a reply and returns the highest one before it.
func (w *World) ReplySeen(index uint64) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.newestRevision
	if index > before {
		w.newestRevision = index
		w.newestReplies = append(w.newestReplies, newestReply{w.Now(), index})
	}
	return before
}

// newestReply is a reply that was newer than all before it.
type newestReply struct {
	at    time.Duration
	index uint64
}

// newestBefore returns the highest revision of all replies that arrived before a moment.
func (w *World) newestBefore(at time.Duration) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := sort.Search(len(w.newestReplies), func(i int) bool { return w.newestReplies[i].at >= at })
	if n == 0 {
		return 0
	}
	return w.newestReplies[n-1].index
}

// CheckAge checks that a stale read includes each reply that is older than the age that it reports.
func (w *World) CheckAge(operation, node int, revision uint64, age time.Duration) {
	complete := w.Now() - age
	if floor := w.newestBefore(complete); revision < floor && !(w.Machines[node].justStarted() && w.isDateOfEntry(complete, revision)) {
		w.Fail("age", "operation %d, a read through n%d, saw revision %d and reports an age of %v; a reply from revision %d had arrived by then",
			operation, node, revision, age, floor)
	}
}

// justStarted reports whether a leader may not have answered the node yet. Until then, the age of its
// state counts from the date in its newest entry, and is wrong by as much as the wall clocks of the
// cluster are (docs/operate/recovery.md).
func (p *Machine) justStarted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.process == nil || p.World.Now()-p.process.began <= plan.RecoverMax
}

// isDateOfEntry reports whether a moment is exactly the time of day in an entry up to a revision.
func (w *World) isDateOfEntry(moment time.Duration, revision uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	entries := slices.Collect(maps.Values(w.Committed))
	for _, written := range w.transactions {
		entries = append(entries, written...)
	}
	return slices.ContainsFunc(entries, func(e disk.LogEntry) bool {
		h, _, err := entry.Read(e.Data)
		return e.Kind == 0 && err == nil && h.Base+h.Count <= revision && h.Time.Date(h.Offset).Equal(w.Began.Add(moment))
	})
}
