// Package backoff computes the pauses between attempts, and sleeps.
//
// A pause depends only on the number of failures, never on an earlier pause, so jitter cannot accumulate. The caller
// counts the failures and decides when to give up.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Schedule is a series of pauses that starts at Min and doubles up to Max.
type Schedule struct {
	Min, Max time.Duration
}

// After returns the pause after a number of consecutive failures. The first failure gives Min, and so does none.
func (s Schedule) After(failures int) time.Duration {
	doublings := max(failures, 1) - 1
	if s.Min > s.Max>>doublings {
		return s.Max
	}
	return s.Min << doublings
}

// Jittered returns a random pause of at most After, so that callers that failed together do not return together.
func (s Schedule) Jittered(failures int) time.Duration {
	return 1 + rand.N(max(s.After(failures), 1))
}

// Sleep waits for a duration or until ctx ends. It reports whether ctx is still active.
func Sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
