package quorate

import (
	"context"
	"errors"

	"github.com/quorate/quorate/internal/engine"
)

// callerKey is the context key of the caller.
type callerKey struct{}

// Context keys. The value of callKey is an engine.CallInfo.
type (
	callKey  struct{}
	traceKey struct{}
)

// callContext is the result of View.Context.
type callContext struct {
	context.Context
	cancel context.CancelFunc
}

func newCallContext(at *engine.ApplyContext) *callContext {
	ctx := context.WithValue(context.Background(), callKey{}, at.CallInfo())
	ctx = WithTraceParent(WithCaller(ctx, at.Caller), at.TraceParent)
	c := new(callContext)
	if at.Began.IsZero() {
		c.Context, c.cancel = context.WithCancel(ctx)
	} else {
		c.Context, c.cancel = context.WithDeadline(ctx, at.Began.Add(at.TimeMax))
	}
	return c
}

// hasTimedOut reports whether an error is that of the deadline. c may be nil.
func (c *callContext) hasTimedOut(err error) bool {
	return c != nil && c.Err() == context.DeadlineExceeded && errors.Is(err, context.DeadlineExceeded)
}
