package leaderjob

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/index"
)

// wakeJobs is a Source. Its one job proposes an entry whenever a waiter or trigger needs one: at a time that
// it has named, or if an entry has left it ready. While nothing is due, nothing is put into the log.
func (l *Leader) wakeJobs() ([]Job, <-chan struct{}) {
	waiters := l.Machine.Room()
	needsFirstEntry := l.Machine.TriggersHaveWork(l.Clock.Reading().Time)
	step := func(ctx context.Context) (Result, error) {
		due := waiters.Due()
		switch left := due.Sub(l.Clock.Reading().Time); {
		case needsFirstEntry:
		case due == 0:
			return Result{Wake: waiters.Sooner()}, nil
		case left > 0:
			return Result{Wait: min(left, expiryCheckMax), Wake: waiters.Sooner()}, nil
		}
		if err := l.Batch.ProposeTime(ctx); err != nil {
			return Result{Wait: expiryRetry}, err // without Sooner, which the refused entry has signalled too
		}
		needsFirstEntry = false
		return Result{}, nil
	}
	return []Job{{ID: ID{Kind: Trigger}, Step: step, Urgent: true}}, nil
}

// TriggerRan implements statemachine.Config.OnTrigger. It reports the run as the step of a job.
func (s *Set) TriggerRan(run statemachine.TriggerRun) (pauseMin, pauseMax time.Duration) {
	progress, pause := s.backlogs.Add(Run{
		Name: run.Name, Took: run.Took, Again: run.Again, WithCalls: run.WithCalls,
		CommitTime: s.leader.CommitTime(),
	})
	id := ID{Kind: Trigger, Name: run.Name}
	switch {
	case run.Schedule != nil:
		s.reportSchedule(run, progress)
	case index.Awaited(run.Err): // the index or migration has a job of its own
		s.Runner.Report(id, Progress{Phase: "waiting"}, nil)
	default:
		s.Runner.Report(id, progress, run.Err)
	}
	if run.Name == extension.SessionTrigger || run.Name == extension.CollectorTrigger {
		return 0, 0
	}
	return pause.Min, pause.Max
}

// reportSchedule reports the run of a schedule. progress is that of its trigger.
func (s *Set) reportSchedule(run statemachine.TriggerRun, progress Progress) {
	id := ID{Kind: Schedule, Name: run.Name}
	if run.Schedule.Waits {
		progress = Progress{Phase: "waiting"}
	} else if progress.Phase != "" {
		progress.Done = run.Schedule.Done
	}
	if run.Err != nil {
		s.Runner.Report(id, progress, run.Err)
		return
	}
	s.Runner.ReportRows(id, progress, run.Schedule.Failed)
}
