package leaderpolicy

import (
	"testing"
	"time"
)

// The member has missed two handovers for the reason, and leads after the third.
func TestLeaderChanges_ContinueTheCountOfThePredecessor(t *testing.T) {
	var changes Changes
	changes.Observe("a", 5, time.Second)
	changes.Expect("a", 5, ReasonUnknownOperation, 3, time.Minute)
	changes.Observe("self", 6, time.Second)
	for waited, want := range map[time.Duration]bool{7 * time.Second: true, 9 * time.Second: false} {
		history := changes.History()
		s := Situation{Now: history.handovers[ReasonUnknownOperation].at.Add(waited), Timeout: time.Second, History: history}
		if got := s.coolsDown(ReasonUnknownOperation); got != want {
			t.Errorf("after %v the reason cools down: %v, want %v", waited, got, want)
		}
	}
}

func TestLeaderHistory_NextCount_OfAPostponedMigration(t *testing.T) {
	var history History
	began := time.Now()
	history.handovers[ReasonMigration] = streak{3, began}
	for newerUsed, want := range map[time.Duration]int{0: 1, 50 * time.Second: 4} {
		if got := history.NextCount(ReasonMigration, began.Add(newerUsed), began.Add(time.Minute), time.Second); got != want {
			t.Errorf("with a newer operation after %v, the count is %d, want %d", newerUsed, got, want)
		}
	}
}
