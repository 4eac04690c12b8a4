package engine

import (
	"context"
	"time"
)

// Blocked is the error of quorate.Blocked. It stays in the process that ran the operation, as the cause of its error.
type Blocked struct {
	Err error
	// Until is the time of day at which the operation runs again in any case; zero for never.
	Until time.Time
}

// Error returns the text of Err.
func (b *Blocked) Error() string { return b.Err.Error() }

// Unwrap returns Err.
func (b *Blocked) Unwrap() error { return b.Err }

// Wait says how a call waits while its operation is blocked. Copies of a call share it, so it is never modified.
type Wait struct {
	// Max is how much longer the call may wait.
	Max time.Duration
	// Waited is how long it has waited elsewhere. That decides its place in the line, so no clocks are compared.
	Waited time.Duration
	// Patience is how long a node tries to reach a leader for the call, so that its client can move to another node.
	// With 0 it tries until the deadline.
	Patience time.Duration
}

// lastRunTime is how much of the time until a deadline is left for the last run of a call: a forward and a commit
// between continents.
const lastRunTime = 500 * time.Millisecond

// Since returns what is left of a wait that began at a time. It ends early enough for the deadline of ctx.
func (w Wait) Since(ctx context.Context, began time.Time) Wait {
	if deadline, ok := ctx.Deadline(); ok {
		whole := deadline.Sub(began)
		w.Max = min(w.Max, whole-min(whole/5, lastRunTime))
	}
	passed := time.Since(began)
	w.Max = max(w.Max-passed, 0)
	w.Waited += passed
	return w
}
