package leaderjob

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/shape"
)

// reconcileRetry is the wait after an entry that has left the record or the indexes unreconciled.
const reconcileRetry = time.Second

// indexJobs is a Source with a job for each index or backfill that has work. Only a new term or a write to the record brings new work.
func (s *Set) indexJobs() (jobs []Job, changed <-chan struct{}) {
	machine := s.leader.Machine
	changed = machine.ShapesChanged()
	tasks, reconciled := machine.IndexTasks()
	if !reconciled {
		jobs = append(jobs, Job{ID: ID{Kind: Index}, Step: s.leader.reconcile, Urgent: true})
	}
	for _, task := range tasks {
		if task.IsBackfill() && machine.Frozen() {
			continue
		}
		if task.IsBackfill() {
			jobs = append(jobs, s.backfillJob(task.ID))
		} else {
			id := ID{Kind: KindOf(machine, task.ID), Name: task.Name, Scope: task.Table}
			jobs = append(jobs, Job{ID: id, Step: s.newFiller(core.Fill{ID: task.ID}).step, Heavy: true})
		}
	}
	for _, id := range bridge.Service(s.leader.Service).Info().Backfills {
		if _, sample, _ := machine.BackfillNeeds(id); sample && !machine.Frozen() {
			jobs = append(jobs, s.backfillJob(id))
		}
	}
	return jobs, changed
}

// KindOf returns Index or Totals. The stored task does not say which, so totals that neither the release of the machine nor the
// recorded schema has any longer count as an index while they are deleted.
func KindOf(machine *statemachine.Machine, id index.ID) Kind {
	for _, known := range []*shape.Schema{machine.Release(), machine.RecordedSchema()} {
		if known == nil {
			continue
		}
		if x, found := known.Indexes[id.Name]; found && x.Kind == shape.Totals {
			return Totals
		} else if found {
			break
		}
	}
	return Index
}

// backfillJob returns the job of a backfill. If that was complete for an empty table, the job waits for rows to sample.
func (s *Set) backfillJob(id index.ID) Job {
	name, _ := id.Backfill()
	f := s.newFiller(core.Fill{ID: id})
	step := func(ctx context.Context) (Result, error) {
		changed := f.machine.ShapesChanged()
		switch task, sample, hasRows := f.machine.BackfillNeeds(id); {
		case task:
			return f.step(ctx)
		case hasRows:
			_, err := f.step(ctx)
			return Result{Wait: backfillPause, Wake: changed}, err
		default:
			return Result{Finished: !sample, Wait: backfillPause, Wake: changed}, nil
		}
	}
	return Job{ID: ID{Kind: Backfill, Name: name, Scope: id.VisitedTable()}, Step: step, Heavy: true}
}

// reconcile proposes the entry that records the shapes of this release and the tasks of its indexes.
func (l *Leader) reconcile(ctx context.Context) (Result, error) {
	recorded := l.Machine.ShapesChanged()
	if err := l.Batch.ProposeTime(ctx); err != nil {
		return Result{}, err
	}
	_, reconciled := l.Machine.IndexTasks()
	return Result{Finished: reconciled, Wait: reconcileRetry, Wake: recorded}, nil
}
