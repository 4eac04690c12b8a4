package statemachine_test

import (
	"context"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// applyInSession applies n increments with the next numbers of a tracker. None may fail.
func (r *replica) applyInSession(t *testing.T, tracker *session.Tracker, n int) session.Range {
	t.Helper()
	numbers := tracker.Begin(n)
	calls := make([]quorate.Call, n)
	for i := range calls {
		calls[i] = withID(numbers.ID(i), callOf("INC", "n"))
		bridge.Raw(&calls[i]).AckedBelow = numbers.AckedBelow
	}
	r.pass(80 * time.Millisecond)
	for i, reply := range r.apply(t, calls...) {
		if reply.Err != nil {
			t.Fatalf("%s with %d cached replies: %v", calls[i].ID, r.machine.Meta().Sessions, reply.Err)
		}
	}
	return numbers
}

// endAndClose ends the last calls of a session, and applies the calls that close it.
func (r *replica) endAndClose(t *testing.T, tracker *session.Tracker, last session.Range) {
	t.Helper()
	if !tracker.End(last) {
		t.Fatal("the session is not closed")
	}
	tracker.CloseRetired(t.Context(), func(_ context.Context, id string, ackedBelow uint64) error {
		must(t, r.apply(t, callargs.AckCall(id, ackedBelow))[0].Err)
		return nil
	})
}

func sessionName(numbers session.Range) string {
	name, _, _ := session.ParseID(numbers.ID(0))
	return name
}

// With one slow call in each session and all others answered, the state caches the replies to the
// last slice only.
func TestSessions_SlowCalls_DoNotFillTheReplyCache(t *testing.T) {
	testkit.Long(t)
	const slice = 4096
	var tracker session.Tracker
	r := newReplica(t, kv.Service, statemachine.Limits{Window: time.Hour, CachedRepliesMax: 2 * session.Span})
	for range 2 {
		slow := tracker.Begin(1)
		for last := slow; sessionName(last) == sessionName(slow); {
			last = r.applyInSession(t, &tracker, slice)
			tracker.End(last)
		}
		r.endAndClose(t, &tracker, slow)
		if keys := r.machine.Meta().Sessions; keys > 2*slice/16 { // sixteen replies share a key
			t.Fatalf("%d keys of replies are cached although all callers have theirs", keys)
		}
	}
}

// A client that becomes idle after a large slice closes the session, as no later call acknowledges
// the replies.
func TestSessions_LargeSlice_ClosesItsSession(t *testing.T) {
	testkit.Long(t)
	var tracker session.Tracker
	r := newReplica(t, kv.Service, statemachine.Limits{Window: time.Hour, CachedRepliesMax: 4 * session.Span})
	large := r.applyInSession(t, &tracker, 2*session.Span) // more keys than one closing call drops
	r.endAndClose(t, &tracker, large)
	// The session itself and the call that closed it.
	if known := r.machine.Meta().Sessions; known != 2 {
		t.Errorf("%d replies are cached, want 2", known)
	}
	if next := tracker.Begin(1); sessionName(next) == sessionName(large) {
		t.Errorf("the next call has id %q, in the closed session", next.ID(0))
	}
}
