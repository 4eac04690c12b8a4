package loadgen

import (
	"errors"
	"strconv"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
)

// Result is the measurement of a run.
type Result struct {
	// Elapsed is the seconds until the last reply. 0 if the run was interrupted before anything was
	// measured.
	Elapsed  float64 `json:"elapsed_seconds"`
	Answered int64   `json:"answered"`
	Rate     float64 `json:"rate"` // answered calls a second
	// Failed counts failed calls by their outcome.
	Failed map[string]*Failures `json:"failed"`
	// Waiting is how many calls had no reply at the end, and Backlog how many of them were never
	// sent, since the clients could not keep the rate.
	Waiting int64 `json:"waiting"`
	Backlog int64 `json:"backlog"`
	// Latency is in milliseconds, by latencyNames.
	Latency     map[string]float64 `json:"latency_ms"`
	Interrupted bool               `json:"interrupted,omitempty"`

	histogram *hdrhistogram.Histogram
}

// The outcomes of failed calls.
const (
	notApplied = "not_applied"
	unknown    = "unknown"
	other      = "other" // the error has none
)

func outcomeOf(err error) string {
	if e, ok := errors.AsType[*quorate.Error](err); ok {
		return retry.Outcome(e.OutcomeUnknown)
	}
	return other
}

// Failures counts the calls that failed with one outcome.
type Failures struct {
	Calls int64  `json:"calls"`
	First string `json:"first,omitempty"` // the message of the first error
	err   error  // the first one; nil if there is none
	at    time.Time
}

// add adds calls, of which the first failed with err at a time.
func (f *Failures) add(calls int64, err error, at time.Time) {
	f.Calls += calls
	if err != nil && (f.err == nil || at.Before(f.at)) {
		f.First, f.err, f.at = err.Error(), err, at
	}
}

// failures returns how many calls failed.
func (r *Result) failures() (calls int64) {
	for _, f := range r.Failed {
		calls += f.Calls
	}
	return calls
}

// measured reports whether there are latencies.
func (r *Result) measured() bool { return r.histogram.TotalCount() > 0 }

// latency returns the mean, the max, or a percentile such as p99.9.
func (r *Result) latency(name string) time.Duration {
	switch name {
	case "mean":
		return time.Duration(r.histogram.Mean() * float64(latencyUnit))
	case "max":
		return time.Duration(r.histogram.Max()) * latencyUnit
	}
	percent, _ := strconv.ParseFloat(name[1:], 64) // names are constants or were checked
	return time.Duration(r.histogram.ValueAtPercentile(percent)) * latencyUnit
}
