package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
)

// Functions that engine.Hooks describes.
var (
	WithCause = hooks.WithCause
	Wraps     = hooks.Wraps
)

// ContextError returns why a context has ended, with its cause, or nil. A deadline counts as soon as it
// has passed, also if its timer has not fired yet.
func ContextError(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		return context.DeadlineExceeded
	}
	return nil
}

// Interrupted lets errors.Is find the end of ctx, if it has ended, in the errors of the calls that
// could not be served until then. It returns the replies.
func Interrupted(ctx context.Context, replies []quorate.Reply) []quorate.Reply {
	for i := range replies {
		if r := &replies[i]; isTransient(r) {
			r.Err = WithCause(r.Err, ContextError(ctx))
		}
	}
	return replies
}

// isTransient reports whether a reply says that the cluster could not serve its call at the moment.
func isTransient(reply *quorate.Reply) bool {
	if reply.Err == nil || reply.Revision != 0 {
		return false
	}
	code := quorate.CodeOf(reply.Err)
	return code == quorate.CodeUnavailable || code == quorate.CodeOverloaded || code == quorate.CodeTooStale
}
