package world

import (
	"cmp"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/test/sim/plan"
)

// Clocks is the two clocks of a machine: a wall clock, which is set at times, and a boot clock.
type Clocks struct {
	mu    sync.Mutex
	began time.Time
	plan  plan.Clock
	// lost is the time that the boot clock missed while the machine was suspended. since is when
	// the suspension began; it is zero if the machine runs or the clock counts suspension.
	lost  time.Duration
	since time.Time
	// stepped is the error that the wall clock shares with those of all other machines.
	stepped time.Duration
}

func newClock(p plan.Clock) *Clocks { return &Clocks{began: time.Now(), plan: p} }

// after returns what a clock shows that gains so many microseconds a second.
func after(elapsed time.Duration, drift int) time.Duration {
	return elapsed + time.Duration(float64(elapsed)*float64(drift)/1e6)
}

// now returns the wall clock.
func (c *Clocks) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.began.Add(after(time.Since(c.began), c.plan.Drift) + c.plan.Offset + c.stepped)
}

// sinceBoot returns the boot clock.
func (c *Clocks) sinceBoot() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	until := time.Now()
	if !c.since.IsZero() {
		until = c.since
	}
	return after(until.Sub(c.began)-c.lost, c.plan.BootDrift)
}

// Set changes the offset of the wall clock.
func (c *Clocks) Set(offset time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.plan.Offset = offset
}

// Step moves the wall clock, as a time server does. It adds to the offset.
func (c *Clocks) Step(by time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stepped += by
}

// ClockErrors records when a time server has misled the machines.
type ClockErrors struct {
	mu sync.Mutex
	// active counts the errors that some machine still has. first is when the first began, and ended when the last ended.
	active       int
	first, ended time.Duration
}

// Begin records an error, and returns a function that records its end.
func (e *ClockErrors) Begin(w *World) (end func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.active++
	e.first = cmp.Or(e.first, w.Now())
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.active--
		e.ended = w.Now()
	}
}

// NoneSince reports whether no machine has had an error from a moment on.
func (e *ClockErrors) NoneSince(moment time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.active == 0 && e.ended <= moment
}

// NoneUntil reports whether no machine has had an error up to a moment.
func (e *ClockErrors) NoneUntil(moment time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.first == 0 || moment < e.first
}

// Suspend stops the boot clock until Resume is called, unless it counts suspension. With still it
// stops in any case.
func (c *Clocks) Suspend(still bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if (still || !c.plan.CountsSleep) && c.since.IsZero() {
		c.since = time.Now()
	}
}

// Resume ends a suspension.
func (c *Clocks) Resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.since.IsZero() {
		c.lost += time.Since(c.since)
		c.since = time.Time{}
	}
}
