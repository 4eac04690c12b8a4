package retry

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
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

// DeadlinePassed is the result of Ended for a context that was not canceled.
const DeadlinePassed = "the deadline passed"

// Ended returns the words with which an error begins that is due to the end of a context.
func Ended(ctx context.Context) string {
	if ctx.Err() == context.Canceled {
		return "the context was canceled"
	}
	return DeadlinePassed
}

// Interrupted lets errors.Is find the end of ctx, if it has ended, in the errors of the calls that
// could not be served until then. It returns the replies.
func Interrupted(ctx context.Context, replies []quorate.Reply) []quorate.Reply {
	for i := range replies {
		if r := &replies[i]; isTransient(r) {
			r.Err = core.WithCause(r.Err, ContextError(ctx))
		}
	}
	return replies
}

// Closed lets errors.Is find closed, which is or wraps quorate.ErrClosed, in the errors of the calls that could not be served.
func Closed(replies []quorate.Reply, closed error) {
	for i := range replies {
		if r := &replies[i]; isTransient(r) {
			r.Err = core.WithClosed(r.Err, closed)
		}
	}
}

// isTransient reports whether a reply says that the cluster could not serve its call at the moment.
func isTransient(reply *quorate.Reply) bool {
	if reply.Err == nil || reply.Revision != 0 {
		return false
	}
	code := quorate.CodeOf(reply.Err)
	return code == quorate.CodeUnavailable || code == quorate.CodeOverloaded || code == quorate.CodeTooStale
}

// OutcomeUnknown is quorate.OutcomeUnknown for the error of a Reply. One that is no *quorate.Error,
// as of a careless Executor, says nothing of the outcome and leaves it open.
func OutcomeUnknown(err error) bool {
	e, ok := errors.AsType[*quorate.Error](err)
	return err != nil && (!ok || quorate.OutcomeUnknown(e))
}

// Outcome is the word by which all APIs say whether a failed call may have taken effect.
func Outcome(unknown bool) string {
	if unknown {
		return "unknown"
	}
	return "not_applied"
}

// Recallable reports whether a call that is refused may be the retry of a command with a cached reply.
func Recallable(s *quorate.Service, call *quorate.Call) bool {
	if call.ID == "" || len(call.ID) > quorate.CallIDBytesMax || len(call.Name) > core.NameBytesMax || len(call.Caller) > core.CallerBytesMax {
		return false
	}
	if s == nil {
		return true
	}
	op, known := bridge.Lookup(s, call)
	return !known || op.Writes()
}

// NeverApplied reports whether the reply to a refused call leaves it at that refusal: it is no cached reply,
// and there is none.
func NeverApplied(reply quorate.Reply) bool {
	return reply.Err != nil && reply.Revision == 0 && !OutcomeUnknown(reply.Err)
}
