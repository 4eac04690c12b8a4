package leaderjob

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/index"
)

// reconcileRetry is the wait after an entry that has left the record or the indexes unreconciled.
const reconcileRetry = time.Second

// indexer fills and deletes indexes, and runs backfills, while this node leads.
type indexer struct{ *Leader }

// jobs is a Source with a job for each index or backfill that has a task. Only a new term or a write to the record brings new tasks.
func (x indexer) jobs() (jobs []Job, changed <-chan struct{}) {
	changed = x.Machine.ShapesChanged()
	tasks, reconciled := x.Machine.IndexTasks()
	if !reconciled {
		jobs = append(jobs, Job{ID: ID{Kind: Index}, Step: x.reconcile, Urgent: true})
	}
	for _, task := range tasks {
		if name, ok := task.Backfill(); ok {
			step := newBackfiller(x.Service, task.ID, x.Log, x.execute).step
			jobs = append(jobs, Job{ID: ID{Kind: Backfill, Name: name, Scope: task.VisitedTable()}, Step: step, Heavy: true})
			continue
		}
		jobs = append(jobs, Job{
			ID:   ID{Kind: Index, Name: task.Name, Scope: task.Table},
			Step: func(ctx context.Context) (Result, error) { return x.step(ctx, &task) },
		})
	}
	return jobs, changed
}

// reconcile proposes the entry that records the shapes of this release and the tasks of its indexes.
func (x indexer) reconcile(ctx context.Context) (Result, error) {
	recorded := x.Machine.ShapesChanged()
	if err := x.Batch.ProposeTime(ctx); err != nil {
		return Result{}, err
	}
	_, reconciled := x.Machine.IndexTasks()
	return Result{Finished: reconciled, Wait: reconcileRetry, Wake: recorded}, nil
}

// step makes one step of a task, and updates it.
func (x indexer) step(ctx context.Context, task *index.Task) (Result, error) {
	recorded := x.Machine.ShapesChanged()
	step := new(statemachine.IndexStep)
	if err := x.execute(ctx, step.Call(x.Service, task.ID)); err != nil {
		return Result{Progress: indexProgress(task), Wake: recorded}, err
	}
	*task = step.Task
	log := x.Log.With("index_name", task.Name, "table", task.Table)
	switch {
	case step.More:
	case task.Phase == index.Filling:
		log.Info("index is ready", "count", task.Done)
	case task.Phase == index.Dropping:
		log.Info("index deleted, since this release does not have it")
	}
	return Result{Progress: indexProgress(task), Finished: !step.More}, nil
}

func (x indexer) execute(ctx context.Context, call quorate.Call) error {
	return x.Batch.Do(ctx, []quorate.Call{call})[0].Err
}

func indexProgress(task *index.Task) Progress {
	return Progress{Phase: task.Phase.String(), Done: task.Done}
}
