package linger

import (
	"testing"
	"testing/synctest"
	"time"
)

// After a batch, a call arrives every 10 µs until all of its callers that come back are there.
func TestGate_Wait(t *testing.T) {
	const step, ms = 10 * time.Microsecond, time.Millisecond
	for _, tt := range []struct {
		name                    string
		answered, waiting, back int
		delay, took, want       time.Duration
	}{
		{"until three quarters are there", 100, 20, 100, ms, ms, 70 * step},
		{"not with a free processor", 100, 20, 100, time.Microsecond, ms, 0},
		{"not for few callers", 7, 0, 7, ms, ms, 0},
		{"not if enough wait", 10, 30, 10, ms, ms, 0},
		{"not for a large batch", 5000, callsMax, 5000, ms, ms, 0},
		{"no longer than the delay allows", 100, 0, 10, ms / 4, ms, 2 * ms},
		{"no longer than the batch allows", 100, 0, 10, ms, ms, 3 * ms},
		{"no longer than the limit", 100, 0, 10, time.Second, time.Second, waitMax},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := New()
				g.delay = func() time.Duration { return tt.delay }
				// A signal of an earlier batch must not end the wait.
				g.Expect(callsMin, 0)
				g.Arrive(callsMin)
				g.Expect(tt.answered, tt.waiting)
				go func() {
					for range tt.back {
						time.Sleep(step)
						g.Arrive(1)
					}
				}()
				began := time.Now()
				if g.Wait(tt.took); time.Since(began) != tt.want {
					t.Errorf("waited %v, want %v", time.Since(began), tt.want)
				}
				time.Sleep(time.Minute) // for the other calls
			})
		})
	}
}
