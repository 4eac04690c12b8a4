package session

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
)

// The next call acknowledges a few replies. Closing the session each time would double the writes of
// a single caller.
func TestTracker_FewCalls_KeepTheSessionOpen(t *testing.T) {
	var tracker Tracker
	for range 3 * Span / 64 {
		if r := tracker.Begin(64); tracker.End(r) {
			t.Fatalf("the session is closed at %d", r.end)
		}
	}
}

func TestTracker_End_StartsOneCloser(t *testing.T) {
	var tracker Tracker
	retire := func() bool { return tracker.End(tracker.Begin(Span)) }
	if first, second := retire(), retire(); !first || second {
		t.Errorf("closers start: first session %v, second session %v; want only the first", first, second)
	}
	if n := len(tracker.takeRetired()); n != 2 {
		t.Errorf("%d retired sessions, want 2", n)
	}
	if retire() {
		t.Error("a second closer starts before the first has ended")
	}
	if n := len(tracker.takeRetired()); n != 1 {
		t.Errorf("%d retired sessions, want 1", n)
	}
	if n := len(tracker.takeRetired()); n != 0 {
		t.Errorf("%d sessions are closed twice", n)
	}
	if !retire() {
		t.Error("no closer starts")
	}
}

func TestTracker_RetiredSessions_AreBounded(t *testing.T) {
	var tracker Tracker
	for i := range retiredMax + 3 {
		tracker.retire(&session{name: fmt.Sprint("s", i), next: 2, announced: 1})
	}
	kept := tracker.takeRetired()
	if len(kept) != retiredMax || kept[0].name != "s3" {
		t.Errorf("%d sessions, the oldest %s; want %d from s3 on", len(kept), kept[0].name, retiredMax)
	}
}

func TestTracker_CloseRetired_GivesUpOnlyTheSessionThatFails(t *testing.T) {
	var tracker Tracker
	tracker.retire(&session{name: "failing", next: 5 * DropMin, announced: 1})
	tracker.retire(&session{name: "other", next: 3 * DropMin, announced: DropMin})
	sent := make(map[string]int)
	tracker.CloseRetired(t.Context(), func(_ context.Context, id string, ackedBelow uint64) error {
		sent[fmt.Sprint(id, " acks ", ackedBelow)]++
		if name, _, _ := ParseID(id); name == "failing" {
			return errors.New("no leader")
		}
		return nil
	})
	if want := map[string]int{"failing#5120 acks 5120": 1, "other#3072 acks 3072": 3}; !maps.Equal(sent, want) {
		t.Errorf("sent %v, want %v", sent, want)
	}
}
