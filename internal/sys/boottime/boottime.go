// Package boottime provides a monotonic clock that includes the time during which the machine
// sleeps.
//
// The monotonic clock of Go stops on Linux and macOS while the machine sleeps. This package adds
// the time of sleep to it instead of reading another clock, so its clock is virtual in a bubble of
// testing/synctest, like time.Now.
package boottime

import (
	"sync/atomic"
	"time"
)

// jitterMax is the maximum difference between two readings of the same sleep, which is computed
// from two clocks that are read one after the other. A shorter sleep is counted once several of
// them add up to more.
const jitterMax = 10 * time.Millisecond

// pollInterval is the minimum time between two readings of the system clocks, because every read on
// a node needs the time. After a sleep the clock can be behind for this long.
const pollInterval = time.Millisecond

// New returns a clock that tells the time since the call. Any number of goroutines may use it.
func New() func() time.Duration { return newClock(asleep) }

// newClock returns a clock with a function that returns how long the machine has slept since it was
// started. The function may return too little if the process is interrupted, but never too much.
func newClock(asleep func() time.Duration) func() time.Duration {
	began := time.Now()
	before := max(asleep(), asleep(), asleep())
	var counted, looked atomic.Int64
	return func() time.Duration {
		awake := time.Since(began)
		if last := looked.Load(); awake-time.Duration(last) >= pollInterval && looked.CompareAndSwap(last, int64(awake)) {
			known := counted.Load()
			if slept := int64(asleep() - before); slept > known+int64(jitterMax) {
				counted.CompareAndSwap(known, slept) // if it fails, another goroutine has counted the same sleep
			}
		}
		return awake + time.Duration(counted.Load())
	}
}
