package quorate

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/core"
)

// Option changes how one call runs.
type Option func(*Call)

// Once lets a caller retry a command safely, even from another process. For at least an hour, calls
// with the same id take effect once and get the same result. The result has the size limit of a row; a
// command with a larger result fails with CodeTooLarge.
//
// A retry gets the first reply even if Validate, in this release or a newer one, would now reject the
// command. For that reason, an invalid command with an id is rejected by the Executor, after it has looked
// up the id.
func Once(id CallID) Option { return func(c *Call) { c.ID = id } }

// CallID identifies a call across retries. Use a random string such as rand.Text(), or the
// Idempotency-Key of a request. It can be up to 96 bytes long.
//
// An id belongs to the login and the caller (WithCaller) of its call, so a retry must have both unchanged.
// Below cluster level 5, all users share one space of ids.
type CallID string

// Stale lets any node answer a query from its own state, without asking the leader, if that state
// is no older than age. If the state is older, the query is linearizable, and is retried like any other. Only if
// that fails, the error has the code CodeTooStale.
//
// While a node can serve, the query sees each write that this node has acknowledged. If the node lacks such a write, the
// query waits for it or goes to the leader. A node that is cut off at that moment answers after two election timeouts.
func Stale(age time.Duration) Option { return func(c *Call) { c.StaleMax = max(age, 0) } }

// Wait lets a command or query wait while it returns Blocked, for up to d and at most WaitMax. After that, or
// shortly before the deadline of the context, the operation runs one last time and its reply is final. With
// Once, only the final reply is cached.
//
// Callers are served in the order in which they began to wait, in the log entry of the write that unblocks them.
// A call whose context is canceled stops waiting and has no effect. If it was being committed at that moment, the
// caller still gets the result.
//
// Without a deadline, the call is retried for 5 s beyond d. A call with this option must be the
// only call passed to Execute.
func Wait(d time.Duration) Option {
	return func(c *Call) {
		c.core().Raw.Wait = nil
		if d > 0 {
			c.core().Raw.Wait = &core.Wait{Max: d}
		}
	}
}

// RevisionInto makes Do, Ask or View store the revision of the command, or of the state that the query has read. The
// revision is stored even if the operation returns an error. It is 0 if the cluster has not replied.
func RevisionInto(revision *uint64) Option {
	return func(c *Call) {
		*revision = 0
		c.core().Raw.Revision = revision
	}
}

// OperationOf returns the name of the operation in a context from View.Context, or "". A function has the name "Update",
// "View", "trigger NAME", "schedule NAME" or "on restore NAME".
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
//
// A client that has logged in already acts as its user. It needs the right +@admin to name another caller, and otherwise gets
// CodeForbidden. Give such callers their own users, or pass the name as an argument.
func WithCaller(ctx context.Context, user string) context.Context {
	return context.WithValue(ctx, core.CallerKey{}, user)
}

// CallerOf returns the user that WithCaller has set, or "".
func CallerOf(ctx context.Context) string {
	user, _ := ctx.Value(core.CallerKey{}).(string)
	return user
}
