package sim_test

import (
	"time"

	"github.com/quorate/quorate/node"
)

// lateness returns how much later keys may expire because of all events so far: the last message
// that an old leader could not send, outages whose length not all nodes know, and suspensions that
// were not counted.
func (w *simulation) lateness() time.Duration {
	return time.Duration(w.leaderChanges.Load())*w.plan.changeMax() + time.Duration(w.outageTime.Load()) + time.Duration(w.suspendedTime.Load())
}

// noteLeaderChange counts a new leader. The caller holds mu.
func (w *simulation) noteLeaderChange() {
	w.leaderChanges.Add(1)
	w.timeUnknown = w.mayLoseTime()
}

// mayLoseTime reports whether a new leader may not know the age of the newest entry, because the nodes that received it
// in time have restarted or left. The new leader need not be one of them. The caller holds mu.
func (w *simulation) mayLoseTime() bool {
	return w.timeUnknown || w.plan.Members || time.Duration(w.lastStart.Load()) > w.led
}

// noteLeading ends an outage if a leader commits, or has nothing to commit. The caller holds mu.
func (w *simulation) noteLeading(s node.Status) {
	if s.CommitIndex < s.LastIndex && s.CommitIndex <= w.ledIndex {
		return
	}
	if w.timeUnknown {
		w.outageTime.Add(int64(w.now() - w.led))
	}
	w.led, w.ledIndex, w.timeUnknown = w.now(), s.CommitIndex, false
}

// uncountedOutage returns what noteLeading may add to outageTime next. A new leader can answer calls before the next
// sample, and no sample sees a leader that is shutting down.
func (w *simulation) uncountedOutage() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mayLoseTime() {
		return w.now() - w.led
	}
	return 0
}
