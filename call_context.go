package quorate

import (
	"context"
	"errors"
	"log/slog"

	"github.com/quorate/quorate/internal/engine"
)

// Log returns the log of the node. Each line has the name of the operation, its caller, its call id and its trace id.
// A command that runs again logs again, and a line does not prove that its writes were committed.
func (v *View) Log() *slog.Logger {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.at.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return v.at.CallInfo().Log(v.at.Log)
}

// Context returns a context that ends with the call, and whose deadline is its time limit. An operation that returns
// the error of that deadline fails with CodeTooSlow. OperationOf, CallerOf, CallIDOf and TraceParentOf describe the call.
//
// The context is not derived from that of the caller, who may be on another machine.
func (v *View) Context() context.Context {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.context == nil {
		v.context = newCallContext(&v.at)
	}
	if v.ended {
		v.context.cancel()
	} else {
		v.at.ReadCaller = true
	}
	return v.context
}

// callContext is the result of View.Context.
type callContext struct {
	context.Context
	cancel context.CancelFunc
}

// Context keys. The value of callKey is an engine.CallInfo.
type (
	callKey  struct{}
	traceKey struct{}
)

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

// OperationOf returns the name of the operation in a context from View.Context, or "". A function has the name "Update",
// "View", "trigger NAME" or "on restore NAME".
func OperationOf(ctx context.Context) string {
	call, _ := ctx.Value(callKey{}).(engine.CallInfo)
	return call.Operation
}

// CallIDOf returns the id of the call in a context from View.Context. Without the option Once, it is empty or
// chosen by the Executor.
func CallIDOf(ctx context.Context) CallID {
	call, _ := ctx.Value(callKey{}).(engine.CallInfo)
	return CallID(call.ID)
}

// WithTraceParent returns a context in which Do, Ask, Update and View pass a traceparent of W3C Trace Context to their
// operation, on whichever node it runs. An invalid traceparent is ignored.
func WithTraceParent(ctx context.Context, traceparent string) context.Context {
	return context.WithValue(ctx, traceKey{}, engine.TraceParent(traceparent))
}

// TraceParentOf returns the traceparent in a context from WithTraceParent or View.Context, or "".
func TraceParentOf(ctx context.Context) string {
	traceparent, _ := ctx.Value(traceKey{}).(string)
	return traceparent
}
