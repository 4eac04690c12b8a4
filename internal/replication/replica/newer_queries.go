package replica

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// This file answers a query that the leader's release of the service does not know.
//
// A command of that kind moves the leadership to a newer release (successor.go). A query never does: one reader would
// make an untried release execute all writes. It need not either, because its own node can answer it. Most queries never leave
// that node. The exceptions are a query that waits, which is below, and a query among commands (router.routeCommands).
//
// A TXN that has only queries is a third exception. It goes to the leader like any command. If the leader does not know one
// of its queries, it counts as a query: it has no log entry, and its reply is not cached under its id.

// newerPollInterval is how often such a query runs while it is blocked.
const newerPollInterval = 100 * time.Millisecond

// pollWhileBlocked repeats a query on this node until it is not blocked, or its wait has ended. It returns nil if the query
// should go to the leader again: after changed is closed, or if this node cannot answer.
func (r *Replica) pollWhileBlocked(ctx context.Context, calls []quorate.Call, wait time.Duration, changed <-chan struct{}) []quorate.Reply {
	end := time.Now().Add(wait)
	for {
		left := time.Until(end)
		replies := r.readBeforeWaiting(ctx, calls)
		_, blocked := errors.AsType[*core.Blocked](replies[0].Err)
		switch {
		case !blocked && quorate.CodeOf(replies[0].Err) == quorate.CodeUnavailable:
			return nil
		case !blocked || left <= 0:
			return replies
		case !r.pause(ctx, changed, min(left, newerPollInterval)) || r.leaderChanged() != changed:
			return nil
		}
	}
}
