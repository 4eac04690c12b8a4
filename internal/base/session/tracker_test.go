package session

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/quorate/quorate/internal/test/seeds"
)

func TestTracker_AckedBelow_IsTheLowestUnanswered(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		var tracker Tracker
		open := make(map[int]Range)
		next := uint64(1)
		for step := range rapid.IntRange(1, 200).Draw(t, "steps") {
			if len(open) > 0 && rapid.Bool().Draw(t, "answer") {
				which := rapid.SampledFrom(slices.Sorted(maps.Keys(open))).Draw(t, "answered")
				tracker.End(open[which])
				delete(open, which)
				continue
			}
			n := rapid.IntRange(1, 4).Draw(t, "calls")
			r := tracker.Begin(n)
			open[step] = r
			lowest := next
			for _, other := range open {
				lowest = min(lowest, other.first)
			}
			if r.AckedBelow != lowest {
				t.Fatalf("%q acks the calls below %d, and %d is the lowest without an answer", r.ID(0), r.AckedBelow, lowest)
			}
			for i := range n {
				if want := ID(tracker.current.name, next); r.ID(i) != want {
					t.Fatalf("call %d of a range has id %q, want %q", i, r.ID(i), want)
				}
				next++
			}
		}
		for _, r := range open {
			tracker.End(r)
		}
		if s := tracker.current; s.pending != 0 || len(s.acked) != 0 || s.ackedBelow != s.next {
			t.Fatalf("after all replies the session is %+v", s)
		}
	})
}

func TestTracker_SlowCall_StartsANewSession(t *testing.T) {
	tracker := Tracker{Prefix: NodePrefix}
	slow := tracker.Begin(1)
	names := make(map[string]bool)
	for range 3 * Span {
		r := tracker.Begin(1)
		names[r.session.name] = true
		tracker.End(r)
		if kept := len(r.session.acked); kept > Span {
			t.Fatalf("%d answered calls are tracked", kept)
		}
	}
	if len(names) != 2 {
		t.Errorf("%d sessions, want 2", len(names))
	}
	for name := range names {
		if !strings.HasPrefix(name, NodePrefix) {
			t.Errorf("session %q lacks the prefix", name)
		}
	}
	tracker.End(slow)
	if s := slow.session; len(s.acked) != 0 || s.ackedBelow != s.next {
		t.Errorf("the session of the slow call is acked up to %d of %d after all replies", s.ackedBelow, s.next)
	}
}

func TestTracker_NoCalls_BeginNoSession(t *testing.T) {
	var tracker Tracker
	if tracker.End(tracker.Begin(0)) || tracker.current != nil {
		t.Errorf("there is a session: %+v", tracker.current)
	}
}
