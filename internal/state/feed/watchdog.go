package feed

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/cadence"
)

// healthInterval is how often the guard asks whether the node can serve.
const healthInterval = 250 * time.Millisecond

// guard ends the steps that wait for a change on a node that cannot serve: to a watcher, such a node would look
// like a quiet table. One timer asks for all steps, and runs only while there are steps or the node cannot serve.
type guard struct {
	health func() error
	// grace is how long the node may be unable to serve before steps end. It covers an election.
	grace time.Duration

	// mu guards the fields below.
	mu    sync.Mutex
	steps int
	// timer calls check; nil while the guard does not run.
	timer *time.Timer
	// failingSince is zero if the node could serve at the last check.
	failingSince time.Time
	// serving has ended, with the reason as its cause, while the node has been failing for longer than grace.
	serving context.Context
	fail    context.CancelCauseFunc
	closed  bool
}

func newGuard(health func() error, grace time.Duration) *guard {
	g := &guard{health: health, grace: grace}
	g.serving, g.fail = context.WithCancelCause(context.Background())
	return g
}

// enter counts a step until leave, and returns a context that ends when the step must.
func (g *guard) enter() context.Context {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.steps++
	if g.timer == nil && !g.closed {
		g.timer = time.AfterFunc(cadence.Until(healthInterval), g.check)
	}
	return g.serving
}

func (g *guard) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.steps--
}

func (g *guard) check() {
	err := g.health()
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case err == nil:
		g.failingSince = time.Time{}
		if g.serving.Err() != nil {
			g.serving, g.fail = context.WithCancelCause(context.Background())
		}
	case g.failingSince.IsZero():
		g.failingSince = time.Now()
	case time.Since(g.failingSince) >= g.grace:
		g.fail(quorate.Errorf(quorate.CodeUnavailable, "this node cannot serve: %v", err))
	}
	if g.closed || g.steps == 0 && err == nil {
		g.timer = nil
		return
	}
	g.timer.Reset(cadence.Until(healthInterval))
}

func (g *guard) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	if g.timer != nil {
		g.timer.Stop()
	}
}
