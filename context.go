package quorate

import (
	"context"

	"github.com/quorate/quorate/internal/core"
)

// OperationOf returns the name of the operation in a context from View.Context, or "". A function has the name "Update",
// "View", "trigger NAME" or "on restore NAME".
func OperationOf(ctx context.Context) string {
	call, _ := ctx.Value(core.CallKey{}).(core.CallInfo)
	return call.Operation
}

// CallIDOf returns the id of the call in a context from View.Context. Without the option Once, it is empty or
// chosen by the Executor.
func CallIDOf(ctx context.Context) CallID {
	call, _ := ctx.Value(core.CallKey{}).(core.CallInfo)
	return CallID(call.ID)
}

// WithTraceParent returns a context in which Do, Ask, Update and View pass a traceparent of W3C Trace Context to their
// operation, on whichever node it runs. An invalid traceparent is ignored.
func WithTraceParent(ctx context.Context, traceparent string) context.Context {
	return context.WithValue(ctx, core.TraceKey{}, core.TraceParent(traceparent))
}

// TraceParentOf returns the traceparent in a context from WithTraceParent or View.Context, or "".
func TraceParentOf(ctx context.Context) string {
	traceparent, _ := ctx.Value(core.TraceKey{}).(string)
	return traceparent
}

// WithCaller returns a context in which Do, Ask, Update and View act on behalf of a user. Operations
// see the name as View.Caller. It does not restrict the user's rights; use As in package auth for that.
func WithCaller(ctx context.Context, user string) context.Context {
	return context.WithValue(ctx, core.CallerKey{}, user)
}

// CallerOf returns the user that WithCaller has set, or "".
func CallerOf(ctx context.Context) string {
	user, _ := ctx.Value(core.CallerKey{}).(string)
	return user
}
