package world

import (
	"time"

	"github.com/quorate/quorate/node"
)

// Lateness returns how much later keys may expire because of all events so far: the last message
// that an old leader could not send, outages whose length not all nodes know, and suspensions that
// were not counted.
func (w *World) Lateness() time.Duration {
	return time.Duration(w.LeaderChanges.Load())*w.Plan.ChangeMax() + time.Duration(w.OutageTime.Load()) + time.Duration(w.SuspendedTime.Load())
}

// noteLeaderChange counts a new leader. The caller holds mu.
func (w *World) noteLeaderChange() {
	w.LeaderChanges.Add(1)
	w.timeUnknown = w.mayLoseTime()
}

// mayLoseTime reports whether a new leader may not know the age of the newest entry, because the nodes that received it
// in time have restarted or left. The new leader need not be one of them. The caller holds mu.
func (w *World) mayLoseTime() bool {
	return w.timeUnknown || w.Plan.Members || time.Duration(w.lastStart.Load()) > w.led
}

// noteLeading ends an outage if a leader commits, or has nothing to commit. The caller holds mu.
func (w *World) noteLeading(s node.Status) {
	if s.CommitIndex < s.LastIndex && s.CommitIndex <= w.ledIndex {
		return
	}
	if w.timeUnknown {
		w.OutageTime.Add(int64(w.Now() - w.led))
	}
	w.led, w.ledIndex, w.timeUnknown = w.Now(), s.CommitIndex, false
}

// UncountedOutage returns what noteLeading may add to OutageTime next. A new leader can answer calls before the next
// sample, and no sample sees a leader that is shutting down.
func (w *World) UncountedOutage() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mayLoseTime() {
		return w.Now() - w.led
	}
	return 0
}
