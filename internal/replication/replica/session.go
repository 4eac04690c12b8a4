package replica

import (
	"context"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
)

// assignIDs gives an id to each command without one that is to take effect once, so that it can be
// retried when its reply is lost. The queries before it get an id too: a query that is retried must
// not see what comes after it in the slice. The caller passes the range to endCalls when the calls
// have their replies.
func (r *Replica) assignIDs(sessions *session.Tracker, calls []quorate.Call) (identified []quorate.Call, numbers session.Range) {
	service := r.service
	retried := func(c *quorate.Call) bool { return (c.ID != "" || bridge.Raw(c).Once) && writes(service, c) }
	anonymous := func(c *quorate.Call) bool { return c.ID == "" && (bridge.Raw(c).Once || !writes(service, c)) }
	last := len(calls) - 1 // the last command that may be retried
	for last >= 0 && !retried(&calls[last]) {
		last--
	}
	count := 0
	for i := range last + 1 {
		if anonymous(&calls[i]) {
			count++
		}
	}
	if count == 0 {
		return calls, session.Range{}
	}
	calls = slices.Clone(calls) // the caller may use its slice for other calls
	numbers = sessions.Begin(count)
	for i, assigned := 0, 0; assigned < count; i++ {
		if !anonymous(&calls[i]) {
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
	if sessions.End(numbers) {
		r.calls.Run(func(ctx context.Context) { r.closeSessions(ctx, sessions) })
	}
}

// closeSessions closes retired sessions. A failure is harmless.
func (r *Replica) closeSessions(ctx context.Context, sessions *session.Tracker) {
	sessions.CloseRetired(ctx, func(ctx context.Context, id string, ackedBelow uint64) error {
		err := r.executeWithRetry(ctx, []quorate.Call{callargs.AckCall(id, ackedBelow)})[0].Err
		if err != nil {
			r.config.Data.Log.Debug("the cached replies of a session could not be deleted", "error", err)
		}
		return err
	})
}
