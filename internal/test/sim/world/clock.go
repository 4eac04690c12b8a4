package world

import (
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
	return c.began.Add(after(time.Since(c.began), c.plan.Drift) + c.plan.Offset)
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
