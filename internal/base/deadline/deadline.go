// Package deadline gives calls a deadline without a context and a timer for each of them.
//
// A context with a timer of its own is a large part of the cost of a short call, and all calls under
// one parent contend for its lock. So calls that begin at nearly the same time under the same
// parent share a context.
//
// The package keeps one rule: a deadline may be early by a small part of the timeout, but is never
// late. A shared context has the values of the first call that used it.
package deadline

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

const (
	// earlyMax is the part of the timeout for which a context is shared by new calls: a 64th. With
	// 5 s a deadline is at most 78 ms early. A server with 40,000 calls a second makes a few dozen
	// contexts and timers in that time instead of one for each call.
	earlyMax = 64
	// sharesMax is the number of contexts that are shared at a time, to spread the contention for
	// their locks.
	sharesMax = 8
)

// Shared holds the contexts that new calls share. The zero value is ready for use, by any number of
// goroutines.
type Shared struct {
	slots [sharesMax]atomic.Pointer[share]
}

// share is a context that is shared by calls that begin at nearly the same time.
type share struct {
	ctx context.Context
	// parent is the Done channel of the parent of ctx.
	parent <-chan struct{}
	// until is the time from which new calls need another context.
	until time.Time
}

// Within returns a context for a call that begins now. It is done when ctx is, or after nearly
// timeout. The caller calls the returned function after the call; that does not cancel a shared
// context.
func (s *Shared) Within(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	slot := &s.slots[rand.Uint64()%sharesMax]
	now := time.Now()
	current := slot.Load()
	switch {
	case current == nil || !now.Before(current.until):
		shared, cancel := context.WithDeadline(ctx, now.Add(timeout))
		context.AfterFunc(shared, cancel) // other calls may use it until then
		slot.Store(&share{ctx: shared, parent: ctx.Done(), until: now.Add(timeout / earlyMax)})
		return shared, noop
	case current.parent == ctx.Done():
		return current.ctx, noop
	}
	// The slot holds a context of another parent for a moment. Replacing it would make a context
	// for each call when callers of several parents take turns.
	return context.WithDeadline(ctx, now.Add(timeout))
}

func noop() {}
