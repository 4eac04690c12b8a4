package statemachine

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/sys/stopsignal"
)

// A query blocks no other call, so it may run longer than the time limit of a call. That is overtime. Every slice of queries gets the
// time limit, whatever becomes of its caller. From then on it continues only while all of these hold:
//
//   - The running query reads a row within each time limit, or passes deleted rows. Otherwise the guard abandons it, as it does a command.
//   - The caller still waits, and neither the node nor the caller's server is stopping.
//   - QueryTimeMax has not passed.
//
// Overtime is measured on the clock, and so includes the waits for a turn.

// QueryTimeMax bounds a slice of queries, unless the time limit of a call is higher. A query keeps a snapshot of the state.
const QueryTimeMax = time.Minute

// nearLimit is how much of QueryTimeMax a client may have kept for the way of its request and of the reply.
const nearLimit = time.Second

// Asker is whoever waits for a slice of queries.
type Asker struct {
	// Context ends when the asker leaves. Without it, the queries get no overtime.
	Context context.Context
	// Stopping is closed when the node begins to stop. It may be nil.
	Stopping <-chan struct{}
}

// passAsker asks for the steps of a node's own pass over a table. A step needs overtime only to pass many deleted rows, which must
// not count as a function that hangs.
var passAsker = Asker{Context: context.Background()}

// overtime decides whether a slice of queries continues. One goroutine calls Check: the goroutine of the asker.
type overtime struct {
	Asker
	// server is core.Raw.Overtime, and may be nil.
	server func() error
	// after is the time limit of a call.
	after time.Duration
	// began is when the queries first looked at the clock, and next when Check has work to do.
	began, next time.Time
	// used is set once the overtime has begun.
	used bool
	// end is nil until the queries must end. Any goroutine may read it.
	end atomic.Pointer[error]
}

// checksPerLimit is how often Check asks the caller and its server within one time limit of a call.
const checksPerLimit = 20

// Check implements usercode.Extension. It sets end once the queries must end.
func (o *overtime) Check(now time.Time) {
	if o.began.IsZero() {
		o.began, o.next = now, now.Add(o.after)
	}
	if now.Before(o.next) || o.end.Load() != nil {
		return
	}
	o.used, o.next = true, now.Add(o.after/checksPerLimit)
	if err := o.reasonToEnd(now); err != nil {
		o.end.Store(&err)
	}
}

func (o *overtime) reasonToEnd(now time.Time) error {
	// A stop comes first, because it also cancels the contexts of calls that wait.
	select {
	case <-o.Stopping:
		return retry.ErrQueryStopped
	default:
	}
	if stopsignal.Fired(o.Context) {
		return retry.ErrQueryStopped
	}
	if o.server != nil {
		if err := o.server(); err != nil {
			return err
		}
	}
	// A client may allow no more than the limit, less the time for its request. A deadline that close to the limit cannot be raised.
	ended, most := retry.QueryEnded(o.Context), max(QueryTimeMax, o.after)
	if ran := now.Sub(o.began); ran >= most || errors.Is(ended, context.DeadlineExceeded) && ran >= most-nearLimit {
		return core.WithCause(retry.StillReading(fmt.Sprintf("after %v, which is the limit: read less at a time", most)), o.Context.Err())
	}
	return ended
}

// left returns how much longer than the time limit of a call a query may run that begins now.
func (o *overtime) left(now time.Time) time.Duration {
	if o.Context == nil {
		return 0
	}
	end := o.began.Add(QueryTimeMax)
	if deadline, ok := o.Context.Deadline(); ok && deadline.Before(end) {
		end = deadline
	}
	// A query that heeds its context must not give up before Check has had its say, since that error lets a client ask for more time.
	return max(end.Sub(now)-o.after, 0) + 2*o.after/checksPerLimit
}
