package leaderjob

import (
	"context"
	"strconv"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/extension"
)

// auditRetry is the wait after a step of an audit has failed.
const auditRetry = time.Second

// auditJobs is a Source. Its jobs look once in each term for garbage without a marker, which a restore of rows
// leaves. They only read unless they find some.
//
// Stored(v0.2.0): a leader of that release has left such garbage too.
func (l *Leader) auditJobs() (jobs []Job, _ <-chan struct{}) {
	for i, c := range l.Machine.Collectors() {
		a := &audit{Leader: l, collector: c}
		jobs = append(jobs, Job{ID: ID{Kind: Collection, Scope: strconv.Itoa(i)}, Step: a.step})
	}
	return jobs, nil
}

// audit is the audit of one collector in one term.
type audit struct {
	*Leader
	collector extension.Collector
	// from is the position after so many steps.
	from, steps uint64
}

// step continues the audit. It takes at most half of a processor, even without callers.
func (a *audit) step(ctx context.Context) (Result, error) {
	began := time.Now()
	mark, next, err := a.Machine.Audit(a.collector, a.from)
	if err == nil && mark != nil {
		err = a.Batch.Do(ctx, []quorate.Call{*mark})[0].Err
	}
	if err != nil {
		return Result{Wait: auditRetry}, err
	}
	a.from = next
	a.steps++
	return Result{Progress: Progress{Phase: "scanning", Done: a.steps}, Finished: next == 0, Wait: time.Since(began)}, nil
}
