package integrity

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

const (
	// restFactor is how many times as long as it has worked background work rests: it takes 2 % of one core, or of a slow disk.
	restFactor = 50
	// restMax bounds the rest for one step, so that a disk which has hung once does not stop the work for hours.
	restMax = 5 * time.Second
	// restMin is the shortest sleep. Shorter rests add up.
	restMin = 10 * time.Millisecond
)

// pacer paces work that runs in the background. The zero value, for work on demand, never rests.
type pacer struct {
	bytesPerSecond int64
	owed           time.Duration
}

// rest waits after a step that has read some bytes and has worked for some time. It fails when ctx ends.
func (p *pacer) rest(ctx context.Context, bytes int, worked time.Duration) error {
	if p.bytesPerSecond > 0 {
		p.owed += max(time.Duration(int64(bytes)*int64(time.Second)/p.bytesPerSecond), min(restFactor*worked, restMax))
	}
	if p.owed >= restMin {
		backoff.Sleep(ctx, p.owed)
		p.owed = 0
	}
	return ctx.Err()
}

// forReads returns a function that rests before each read, and counts the time since the previous call as work.
func (p *pacer) forReads(ctx context.Context) func(bytes int) error {
	last := time.Now()
	return func(bytes int) error {
		err := p.rest(ctx, bytes, time.Since(last))
		last = time.Now()
		return err
	}
}
