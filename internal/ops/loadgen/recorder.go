package loadgen

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/quorate/quorate/internal/base/invariant"
)

// A histogram distinguishes latencies from a microsecond to a minute by three digits. Others count
// as the nearer bound.
const (
	latencyUnit   = time.Microsecond
	latencyMax    = time.Minute
	latencyDigits = 3
)

// recorder counts the calls of some clients.
type recorder struct {
	// mu guards the fields below.
	mu sync.Mutex
	Result
	last time.Time // when the last reply arrived
}

func newRecorder() *recorder {
	return &recorder{Result: Result{
		Failed:    map[string]*Failures{notApplied: {}, unknown: {}, other: {}},
		histogram: hdrhistogram.New(1, int64(latencyMax/latencyUnit), latencyDigits),
	}}
}

// record counts calls that were due at a time and have now ended. Those that failed are waiting if
// the end of the run is the reason.
func (r *recorder) record(due time.Time, answered int, failed []error, ended bool) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if answered > 0 {
		r.Answered += int64(answered)
		r.last = now
		r.recordLatency(now.Sub(due), int64(answered))
	}
	if ended {
		r.recordWaiting(now.Sub(due), int64(len(failed)))
		return
	}
	for _, err := range failed {
		r.Failed[outcomeOf(err)].add(1, err, now)
	}
}

// recordWaiting counts calls that have waited for some time and have no reply.
func (r *recorder) recordWaiting(waited time.Duration, calls int64) {
	r.Waiting += calls
	r.recordLatency(waited, calls)
}

func (r *recorder) recordLatency(d time.Duration, calls int64) {
	err := r.histogram.RecordValues(int64(min(max(d, latencyUnit), latencyMax)/latencyUnit), calls)
	invariant.Must(err == nil, "the latency is within the bounds of the histogram")
}

// addTo adds the counts to a recorder that no other goroutine uses.
func (r *recorder) addTo(all *recorder) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all.histogram.Merge(r.histogram) // of the same bounds: nothing is dropped
	all.Answered += r.Answered
	all.Waiting += r.Waiting
	for outcome, f := range r.Failed {
		all.Failed[outcome].add(f.Calls, f.err, f.at)
	}
	if r.last.After(all.last) {
		all.last = r.last
	}
}
