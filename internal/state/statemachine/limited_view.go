package statemachine

import (
	"context"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
)

// limitedView is the state that queries see. They block no one else. After the timeout, the next access
// to the state ends the query.
type limitedView struct {
	*storage.View
	timeout time.Duration
	steps   int
	// caller is nil unless the reads end with the context of a caller.
	caller context.Context
	// run is nil unless the query can be abandoned. The View is then released, and run guards the memory below.
	run *usercode.Run
	// overdue is the stack of the access that has found the time to be over; nil if none has.
	overdue []byte
	// started is when the time of the current query was first checked; spent is how long the
	// queries before it took.
	started time.Time
	spent   time.Duration
	// work is for all queries. Its turns do not count for the timeout while they are waited for.
	work share.Work

	// overtime is unused unless it has a Context. memory charges the current query; the function of a View is not charged.
	overtime overtime
	memory   queryMemory
	// aborted is nil, or why a read has ended the current query. It is the reply, even if the query recovers from the panic.
	aborted atomic.Pointer[error]

	// parentOnce sets parent and cancelParent. Few queries ask for a context.
	parentOnce   sync.Once
	parent       context.Context
	cancelParent context.CancelFunc
}

// UntilAbandoned implements core.AbandonedState.
func (l *limitedView) UntilAbandoned() context.Context {
	l.parentOnce.Do(func() { l.parent, l.cancelParent = context.WithCancel(context.Background()) })
	return l.parent
}

// cancelContexts ends the contexts of an abandoned query, also those that it has yet to ask for.
func (l *limitedView) cancelContexts() {
	l.UntilAbandoned()
	l.cancelParent()
}

// abort ends the current query with an error, like the failure of a table. Each further read ends it again.
func (l *limitedView) abort(err error) {
	l.aborted.CompareAndSwap(nil, &err)
	core.Abort(err)
}

// chargeRows charges the query for what it may keep, and ends it if its caller has too little memory.
func (l *limitedView) chargeRows(newest int) {
	if l.run != nil {
		l.run.Lock()
		defer l.run.Unlock()
	}
	if !l.memory.charge(newest) {
		l.abort(callreply.ErrNoMemory)
	}
}

// nextQuery begins a query. It returns false if the ones before it have used up the time.
func (l *limitedView) nextQuery() bool {
	if !l.started.IsZero() {
		l.spent += time.Since(l.started)
		l.started = time.Time{}
	}
	return l.spent <= l.timeout && l.overtime.end.Load() == nil
}

// stepsPerCheck is how many units of work pass between two looks at the clock.
const stepsPerCheck = 64

// valueUnit is how many bytes of a value are decoded with one unit of share.Work. The elements of a
// collection are one value. A smaller row is one unit, whether it is read alone or in a batch.
const valueUnit = 128

// step counts an access to the state that returned a value.
func (l *limitedView) step(value []byte) { l.stepRows(1, len(value)) }

// stepRows counts an access to the state that returned some rows, of some bytes in all. It may wait, or end the query by a panic.
func (l *limitedView) stepRows(rows, bytes int) {
	l.mustRun()
	if l.memory.count(rows, bytes) { // before the wait for a turn, during which the query keeps these rows
		l.chargeRows(bytes)
	}
	units := max(rows, bytes/valueUnit)
	if l.work.Count(units) {
		l.queue(l.work.Resume)
	}
	if l.steps += units; l.steps < stepsPerCheck {
		return
	}
	l.steps = 0
	now := time.Now()
	if l.run == nil && l.overtime.Context != nil { // otherwise the supervisor checks
		l.overtime.Check(now)
	}
	switch {
	case l.started.IsZero():
		l.started = now
	case now.Sub(l.started) > l.timeout:
		l.overdue = debug.Stack()
		panic(core.ErrAbandoned)
	}
	l.queue(func() time.Duration { return l.work.Yield(now) })
}

// queue calls a function that may wait for a turn. That time counts for no timeout.
func (l *limitedView) queue(wait func() time.Duration) {
	if l.run != nil {
		l.run.Queued.Store(true)
		defer l.run.Queued.Store(false)
	}
	if d := wait(); d > 0 && !l.started.IsZero() {
		l.started = l.started.Add(d)
	}
}

// mustBeOpen ends a read of a closed state, which would look empty.
func mustBeOpen(state interface{ Err() error }) {
	if state.Err() != nil {
		panic(core.ErrAbandoned)
	}
}

// mustRun follows each read. It ends a query whose state is closed or released, whose caller has left, or whose overtime is over.
// It needs no lock.
func (l *limitedView) mustRun() {
	mustBeOpen(l.View)
	if l.run.Abandoned() {
		panic(core.ErrAbandoned)
	}
	if err := l.aborted.Load(); err != nil {
		l.abort(*err)
	}
	if err := l.overtime.end.Load(); err != nil {
		l.abort(*err)
	}
	l.run.NoteRead() // last, so that the guard abandons a query that ignores those panics
	if l.caller != nil {
		core.StopIfEnded(l.caller)
	}
}
