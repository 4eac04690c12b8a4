package retry

import (
	"context"
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// StillReading returns the error of a query that a node has ended although the query made progress. With more time, it may succeed.
func StillReading(when string) error {
	return core.ReasonStillReading.Errorf(core.CodeTooSlow, core.StillReadingText+"%s", when)
}

// IsStillReading reports whether a reply has an error of StillReading. The node no longer runs that query.
func IsStillReading(reply quorate.Reply) bool {
	return quorate.CodeOf(reply.Err) == quorate.CodeTooSlow && core.ReasonStillReading.In(reply.Err)
}

// The errors of a long query that was interrupted. Another node may answer it, but its own node must not start it again.
var (
	ErrQueryStopped  = core.WithClosed(quorate.Errorf(quorate.CodeUnavailable, "the node is stopping, and has ended the query: retry on another node"), quorate.ErrClosed)
	ErrQueryCanceled = quorate.Errorf(quorate.CodeUnavailable, "the query was canceled")
)

// IsInterruptedQuery reports whether a reply of this process has ErrQueryStopped or ErrQueryCanceled.
func IsInterruptedQuery(reply quorate.Reply) bool {
	return reply.Err == ErrQueryStopped || reply.Err == error(ErrQueryCanceled)
}

// QueryEnded returns the error of a long query whose caller's context has ended, or nil.
func QueryEnded(ctx context.Context) error {
	switch err := ctx.Err(); {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return core.WithCause(StillReading("at its deadline: allow it more time, or read less at a time"), err)
	}
	return ErrQueryCanceled
}

// ForQuery returns the error of a query without the sentence that the call may have been applied.
func ForQuery(err error) error {
	e, ok := err.(*quorate.Error)
	if !ok || !e.OutcomeUnknown {
		return err
	}
	reworded := *e
	reworded.Message = Reason(e)
	return &reworded
}
