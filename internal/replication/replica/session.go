package replica

import (
	"context"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
)

// This file gives ids to commands that must take effect exactly once, so that they can be retried after a lost reply.
//
// The replicated state caches the first reply to each id, and answers retries with it. To keep that cache small, the ids
// are numbers in a session (package session). Each call carries AckedBelow: the number below which all calls of the
// session have their replies. The state drops those replies, and refuses any late duplicate of those calls.
//
// Invariant: a number is acknowledged only by endCalls, after this node has made its last attempt at the call.
//
// Callers run these functions concurrently, and share only the Tracker, which has its own mutex. A retired session is
// closed by a goroutine that counts as a call in flight.

// assignIDs gives an id to each command that has none and must take effect once. The caller passes numbers to endCalls
// when the calls have their replies.
//
// The queries before the last command that may be retried get ids too. Otherwise a retry of the slice would run them
// again, and they would see the commands that come after them.
func (r *Replica) assignIDs(sessions *session.Tracker, calls []quorate.Call) (identified []quorate.Call, numbers session.Range) {
	service := r.service
	mayBeRetried := func(c *quorate.Call) bool { return (c.ID != "" || bridge.Raw(c).Once) && writes(service, c) }
	needsID := func(c *quorate.Call) bool { return c.ID == "" && (bridge.Raw(c).Once || !writes(service, c)) }
	last := len(calls) - 1 // the last command that may be retried
	for last >= 0 && !mayBeRetried(&calls[last]) {
		last--
	}
	count := 0
	for i := range last + 1 {
		if needsID(&calls[i]) {
			count++
		}
	}
	if count == 0 {
		return calls, session.Range{}
	}
	calls = slices.Clone(calls) // the caller may use its slice for other calls
	numbers = sessions.Begin(count)
	assigned := 0
	for i := 0; assigned < count; i++ {
		if !needsID(&calls[i]) {
			continue
		}
		calls[i].ID = quorate.CallID(numbers.ID(assigned))
		bridge.Raw(&calls[i]).AckedBelow = numbers.AckedBelow
		assigned++
	}
	return calls, numbers
}

// endCalls notes that calls have their replies. It does not block.
func (r *Replica) endCalls(sessions *session.Tracker, numbers session.Range) {
	mustClose := sessions.End(numbers)
	if mustClose {
		r.calls.Run(func(ctx context.Context) { r.closeSessions(ctx, sessions) })
	}
}

// closeSessions acknowledges the last calls of the sessions that get no further calls, so that the state drops their
// replies. A failure is harmless: the replies then expire by age.
func (r *Replica) closeSessions(ctx context.Context, sessions *session.Tracker) {
	sessions.CloseRetired(ctx, func(ctx context.Context, id string, ackedBelow uint64) error {
		err := r.executeWithRetry(ctx, []quorate.Call{callargs.AckCall(id, ackedBelow)})[0].Err
		if err != nil {
			r.config.Data.Log.Debug("the cached replies of a session could not be deleted", "error", err)
		}
		return err
	})
}
