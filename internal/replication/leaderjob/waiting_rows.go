package leaderjob

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// The leader counts the rows that wait in each schedule and outbox. A count may take a while, so the status shows the latest one.
// An outbox is delivered by a task of the program, which may be missing. So its count does not depend on that task.

const (
	// A count is repeated after countInterval, or after countPauseFactor times its duration if that is longer.
	countInterval    = time.Second
	countPauseFactor = 20
	countTimeMax     = 5 * time.Second
)

// waitingRows has the counts of the latest term that this node has led.
type waitingRows struct {
	// mu guards byJob.
	mu    sync.Mutex
	byJob map[ID]uint64
}

// countJobs is a Source.
func (s *Set) countJobs() (jobs []Job, _ <-chan struct{}) {
	s.waiting.mu.Lock()
	defer s.waiting.mu.Unlock()
	s.waiting.byJob = make(map[ID]uint64)
	for _, backlog := range bridge.Extensions[core.Backlog](s.leader.Service) {
		step := func(ctx context.Context) (Result, error) {
			began := time.Now()
			s.count(ctx, backlog)
			return Result{Wait: max(countInterval, countPauseFactor*time.Since(began))}, nil
		}
		jobs = append(jobs, Job{ID: ID{Kind: Inspection, Name: backlog.Name, Scope: backlog.Kind}, Step: step, Urgent: true})
	}
	return jobs, nil
}

// count keeps the previous count if the rows cannot be counted. The cause, such as an index that is not ready, has its own report.
func (s *Set) count(ctx context.Context, backlog core.Backlog) {
	var count uint64
	err := s.leader.Machine.RunView(ctx, s.leader.Clock.Reading().Time, statemachine.Actor{}, countTimeMax, func(view *quorate.View) error {
		count = backlog.Count(bridge.Handle(view))
		return nil
	})
	if err == nil {
		s.waiting.mu.Lock()
		defer s.waiting.mu.Unlock()
		s.waiting.byJob[ID{Kind: Kind(backlog.Kind), Name: backlog.Name}] = count
	}
}

// Jobs is Runner.Jobs with the backlogs. It has an outbox while that has messages.
func (s *Set) Jobs() []Status {
	if s.Runner.term() == 0 {
		return nil
	}
	jobs := s.Runner.Jobs()
	s.waiting.mu.Lock()
	defer s.waiting.mu.Unlock()
	for id, count := range s.waiting.byJob {
		if id.Kind == Outbox && count > 0 && !slices.ContainsFunc(jobs, func(job Status) bool { return job.ID == id }) {
			jobs = append(jobs, Status{ID: id, Phase: "waiting"}) // no task delivers it
		}
	}
	for i, job := range jobs {
		jobs[i].Backlog = max(s.waiting.byJob[job.ID], job.Failed.Count) // the failures are newer than the count
	}
	sortJobs(jobs)
	return slices.DeleteFunc(jobs, func(job Status) bool { return job.Kind == Outbox && job.Backlog == 0 && job.Err == nil })
}

// ReportOutbox implements nodeinfo.OutboxReporter.
func (s *Set) ReportOutbox(report nodeinfo.OutboxReport) {
	id, progress := ID{Kind: Outbox, Name: report.Name}, Progress{Phase: "delivering", Done: report.Delivered}
	switch {
	case report.Ended:
		s.Runner.forget(id)
	case report.Err != nil && !isTransient(report.Err):
		s.Runner.Report(id, progress, report.Err)
	default:
		s.Runner.ReportRows(id, progress, report.Failed)
	}
}
