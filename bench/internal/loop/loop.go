// Package loop is a closed-loop load generator: each caller makes its next call as soon as the last
// one is answered, or after a random pause. Only calls that are answered inside the measured window
// count.
package loop

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Call makes one call and waits for the answer. It is used by one caller.
type Call func(ctx context.Context) error

// Plan describes a measurement.
type Plan struct {
	// Callers is the number of concurrent callers.
	Callers int
	// Warmup is the time before the measured window, and Duration its length.
	Warmup, Duration time.Duration
	// Pause is the mean of a random pause before each call, which is not part of its latency. The
	// distribution is exponential, as between the calls of independent users. Default: no pause.
	Pause time.Duration
	// Open prepares a caller. It may return a function that closes it.
	Open func(caller int) (call Call, end func(), err error)
	// Refused reports whether an error means that the system is overloaded. These calls are
	// counted separately, and the caller pauses. Default: no error does.
	Refused func(error) bool
	// Began and Ended are called when the window opens and closes. They may be nil.
	Began, Ended func()
}

// Result is the result of a measurement. Latencies are of answered calls.
type Result struct {
	// Answered, Refused and Failed count the calls in the window.
	Answered, Refused, Failed int64
	// Error is the first error of the failed calls, or empty.
	Error string `json:",omitempty"`
	// Elapsed is the length of the window.
	Elapsed time.Duration
	// P50, P99 and Max are latencies with a precision of 3 digits.
	P50, P99, Max time.Duration
}

// Rate returns the answered calls per second.
func (r Result) Rate() float64 {
	if r.Elapsed <= 0 {
		return 0
	}
	return float64(r.Answered) / r.Elapsed.Seconds()
}

const (
	// refusedPause is the pause of a caller after a refusal. Without it, refusals use the CPU that
	// answers need.
	refusedPause = time.Millisecond
	// latencyMax is the upper end of the histogram.
	latencyMax    = time.Minute
	latencyDigits = 3
	// shards is the number of histograms, which callers share. 4096 histograms would need 600 MiB.
	shards = 16
)

// Run runs a measurement. It fails if Open fails or ctx ends.
func Run(ctx context.Context, plan Plan) (Result, error) {
	calls := make([]Call, plan.Callers)
	for i := range calls {
		call, end, err := plan.Open(i)
		if err != nil {
			return Result{}, fmt.Errorf("open caller %d of %d: %w", i+1, plan.Callers, err)
		}
		if end != nil {
			defer end()
		}
		calls[i] = call
	}
	return newRun(plan).measure(ctx, calls)
}

// run is a running measurement.
type run struct {
	plan            Plan
	opens, closes   time.Time
	shards          [shards]shard
	refused, failed atomic.Int64
	firstError      atomic.Pointer[error]
}

// shard contains the latencies of some callers.
type shard struct {
	mu        sync.Mutex
	latencies *hdrhistogram.Histogram // in microseconds; guarded by mu
	longer    int64                   // calls above latencyMax; guarded by mu
}

func newRun(plan Plan) *run {
	r := &run{plan: plan}
	for i := range r.shards {
		r.shards[i].latencies = newHistogram()
	}
	return r
}

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, latencyMax.Microseconds(), latencyDigits)
}

func (r *run) measure(ctx context.Context, calls []Call) (Result, error) {
	calling, quit := context.WithCancel(ctx)
	defer quit()
	r.opens = time.Now().Add(r.plan.Warmup)
	r.closes = r.opens.Add(r.plan.Duration)
	var callers sync.WaitGroup
	for i, call := range calls {
		callers.Go(func() { r.call(calling, call, &r.shards[i%shards]) })
	}
	waitUntil(ctx, r.opens)
	if r.plan.Began != nil {
		r.plan.Began()
	}
	waitUntil(ctx, r.closes)
	if r.plan.Ended != nil {
		r.plan.Ended()
	}
	quit()
	callers.Wait()
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	return r.result(), nil
}

func waitUntil(ctx context.Context, t time.Time) {
	timer := time.NewTimer(time.Until(t))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// call is the loop of one caller.
func (r *run) call(ctx context.Context, call Call, in *shard) {
	for ctx.Err() == nil {
		if r.plan.Pause > 0 {
			waitUntil(ctx, time.Now().Add(time.Duration(rand.ExpFloat64()*float64(r.plan.Pause))))
			if ctx.Err() != nil {
				return
			}
		}
		began := time.Now()
		err := call(ctx)
		ended := time.Now()
		if !ended.Before(r.closes) {
			return
		}
		if !ended.Before(r.opens) {
			r.count(err, ended.Sub(began), in)
		}
		if err != nil {
			waitUntil(ctx, ended.Add(refusedPause))
		}
	}
}

func (r *run) count(err error, latency time.Duration, in *shard) {
	switch {
	case err == nil:
		in.record(latency)
	case r.plan.Refused != nil && r.plan.Refused(err):
		r.refused.Add(1)
	default:
		r.failed.Add(1)
		r.firstError.CompareAndSwap(nil, &err)
	}
}

func (s *shard) record(latency time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.latencies.RecordValue(latency.Microseconds()); err != nil {
		s.longer++
	}
}

func (r *run) result() Result {
	all := newHistogram()
	result := Result{Refused: r.refused.Load(), Failed: r.failed.Load(), Elapsed: r.plan.Duration}
	for i := range r.shards {
		// No lock is needed: all callers have returned.
		all.Merge(r.shards[i].latencies)
		_ = all.RecordValues(latencyMax.Microseconds(), r.shards[i].longer) // in range
	}
	result.Answered = all.TotalCount()
	micros := func(v int64) time.Duration { return time.Duration(v) * time.Microsecond }
	result.P50, result.P99, result.Max = micros(all.ValueAtQuantile(50)), micros(all.ValueAtQuantile(99)), micros(all.Max())
	if err := r.firstError.Load(); err != nil {
		result.Error = (*err).Error()
	}
	return result
}

// Err returns an error if a call failed or none was answered.
func (r Result) Err() error {
	switch {
	case r.Failed > 0:
		return fmt.Errorf("%d calls failed and %d were answered; first error: %s", r.Failed, r.Answered, r.Error)
	case r.Answered == 0:
		return errors.New("no call was answered")
	}
	return nil
}
