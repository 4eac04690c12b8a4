package feed

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/cadence"
)

// healthInterval is how often the watchdog asks whether the node can serve.
const healthInterval = 250 * time.Millisecond

// watchdog ends the steps that wait for a change on a node that cannot serve: to a watcher, such a node would look
// like a quiet table. One timer asks for all steps, and runs only while there are steps or the node cannot serve.
type watchdog struct {
	health func() error
	// grace is how long the node may be unable to serve before steps end. It covers an election.
	grace time.Duration

	// mu guards the fields below.
	mu    sync.Mutex
	steps int
	// timer calls check; nil while the watchdog does not run.
	timer *time.Timer
	// failingSince is zero if the node could serve at the last check.
	failingSince time.Time
	// serving has ended, with the reason as its cause, while the node has been failing for longer than grace.
	serving context.Context
	fail    context.CancelCauseFunc
	closed  bool
}

func newWatchdog(health func() error, grace time.Duration) *watchdog {
	w := &watchdog{health: health, grace: grace}
	w.serving, w.fail = context.WithCancelCause(context.Background())
	return w
}

// enter counts a step until leave, and returns a context that ends when the step must.
func (w *watchdog) enter() context.Context {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps++
	if w.timer == nil && !w.closed {
		w.timer = time.AfterFunc(cadence.Until(healthInterval), w.check)
	}
	return w.serving
}

func (w *watchdog) leave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps--
}

func (w *watchdog) check() {
	err := w.health()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err == nil:
		w.failingSince = time.Time{}
		if w.serving.Err() != nil {
			w.serving, w.fail = context.WithCancelCause(context.Background())
		}
	case w.failingSince.IsZero():
		w.failingSince = time.Now()
	case time.Since(w.failingSince) >= w.grace:
		w.fail(quorate.Errorf(quorate.CodeUnavailable, "this node cannot serve: %v", err))
	}
	if w.closed || w.steps == 0 && err == nil {
		w.timer = nil
		return
	}
	w.timer.Reset(cadence.Until(healthInterval))
}

func (w *watchdog) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	if w.timer != nil {
		w.timer.Stop()
	}
}
