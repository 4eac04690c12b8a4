// Package linger makes batches larger while the processors are busy.
//
// A log entry or a round of reads costs as much as dozens of calls, however few it has. If the next batch closes as
// soon as one is answered, the callers of that one miss it, and busy callers stay split into groups that take turns.
// So the next batch waits until most of them are back, as a database waits before a group commit.
//
// The package keeps one rule: a batch waits only if goroutines wait for a processor, and in proportion to that. With a
// processor to spare, or with few callers, it closes at once.
package linger

import (
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// callsMin is the smallest batch whose callers are waited for, and callsMax the size from which it is better
	// that some callers work while the batch of the others is under way.
	callsMin = 8
	callsMax = 256
	// perDelay bounds the wait by the time that a goroutine waits for a processor, and perBatch by the time that the
	// last batch took.
	perDelay = 8
	perBatch = 3
	// waitMin is the shortest wait that is worth a timer, which may be a millisecond late in an idle process.
	waitMin = 100 * time.Microsecond
	waitMax = 10 * time.Millisecond
)

// Gate holds back the next batch. Any goroutine may call Arrive; the one that runs batches calls the other methods.
type Gate struct {
	// missing is how many more calls are expected.
	missing atomic.Int64
	// arrived gets a value when missing is no longer positive.
	arrived chan struct{}
	// delay returns how long a goroutine waits for a processor.
	delay func() time.Duration
}

// New returns a Gate that expects no calls.
func New() *Gate { return &Gate{arrived: make(chan struct{}, 1), delay: schedulingDelay} }

func schedulingDelay() time.Duration {
	began := time.Now()
	runtime.Gosched()
	return time.Since(began)
}

// Expect is called just before the calls of a batch are answered, with their number and that of the calls that wait
// for the next batch. That one is to have three quarters of both: not every caller comes back.
func (g *Gate) Expect(answered, waiting int) {
	missing := min((answered+waiting)*3/4, callsMax) - waiting
	if answered < callsMin {
		missing = 0
	}
	g.missing.Store(int64(missing))
}

// Arrive counts calls that have begun to wait for the next batch.
func (g *Gate) Arrive(calls int) {
	if g.missing.Load() > 0 && g.missing.Add(-int64(calls)) <= 0 {
		select {
		case g.arrived <- struct{}{}:
		default:
		}
	}
}

// Wait returns when the next batch should close, after 10 ms at most. The last one took so long.
func (g *Gate) Wait(took time.Duration) {
	if g.missing.Load() <= 0 {
		return
	}
	wait := min(perDelay*g.delay(), perBatch*took, waitMax)
	if wait < waitMin {
		return
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for g.missing.Load() > 0 {
		select {
		case <-g.arrived: // perhaps of an earlier batch
		case <-timer.C:
			return
		}
	}
}
