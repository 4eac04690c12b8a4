package replica

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/index"
)

// reconcileRetry is the wait after an entry that has left the record or the indexes unreconciled.
const reconcileRetry = time.Second

// indexer fills and deletes indexes while this node leads.
type indexer struct {
	*proposer
	service *quorate.Service
	log     *slog.Logger
}

// jobs is a leaderjob.Source with a job for each index that has a task. Only a new term or a migration brings new tasks.
func (x indexer) jobs() (jobs []leaderjob.Job, changed <-chan struct{}) {
	changed = x.machine.ShapesChanged()
	tasks, reconciled := x.machine.IndexTasks()
	if !reconciled {
		jobs = append(jobs, leaderjob.Job{ID: leaderjob.ID{Kind: leaderjob.Index}, Step: x.reconcile, Urgent: true})
	}
	for _, task := range tasks {
		jobs = append(jobs, leaderjob.Job{
			ID:   leaderjob.ID{Kind: leaderjob.Index, Name: task.Name, Scope: task.Table},
			Step: func(ctx context.Context) (leaderjob.Result, error) { return x.step(ctx, &task) },
		})
	}
	return jobs, changed
}

// reconcile proposes the entry that records the shapes of this release and the tasks of its indexes.
func (x indexer) reconcile(ctx context.Context) (leaderjob.Result, error) {
	recorded := x.machine.ShapesChanged()
	if err := x.batch.ProposeTime(ctx); err != nil {
		return leaderjob.Result{}, err
	}
	_, reconciled := x.machine.IndexTasks()
	return leaderjob.Result{Finished: reconciled, Wait: reconcileRetry, Wake: recorded}, nil
}

// step makes one step of a task, and updates it.
func (x indexer) step(ctx context.Context, task *index.Task) (leaderjob.Result, error) {
	recorded := x.machine.ShapesChanged()
	step := new(statemachine.IndexStep)
	if err := x.batch.Do(ctx, []quorate.Call{step.Call(x.service, task.ID)})[0].Err; err != nil {
		return leaderjob.Result{Progress: indexProgress(task), Wake: recorded}, err
	}
	*task = step.Task
	log := x.log.With("index_name", task.Name, "table", task.Table)
	logDuplicates(log, step.Duplicates)
	switch {
	case step.More:
	case task.Phase == index.Filling:
		log.Info("index is ready", "count", task.Done)
	case task.Phase == index.Dropping:
		log.Info("index deleted, since this release does not have it")
	}
	return leaderjob.Result{Progress: indexProgress(task), Finished: !step.More}, nil
}

func indexProgress(task *index.Task) leaderjob.Progress {
	return leaderjob.Progress{Phase: task.Phase.String(), Done: task.Done}
}

func logDuplicates(log *slog.Logger, pairs []string) {
	if len(pairs) > 0 {
		log.Error("rows have the same key in a unique index: change or delete one of each pair", "count", len(pairs), "rows", pairs[0])
	}
}

// UnreadyIndexes returns the indexes of the service or in the state of a replica that are not ready.
func (r *Replica) UnreadyIndexes() []index.Task {
	if !r.calls.add() {
		return nil
	}
	defer r.calls.remove()
	view := r.machine.View()
	defer view.Release()
	// A scan sorts all new keys in the memtable, and a status is asked for every second. Only the first entry of a
	// leader adds tasks that a call can wait for.
	var tasks []index.Task
	if term := view.Meta().Clock.Term; r.termWithoutTasks.Load() != term {
		if tasks = index.Tasks(view); len(tasks) == 0 && view.Err() == nil {
			r.termWithoutTasks.Store(term)
		}
	}
	return index.Unready(view, tasks, bridge.Indexes(r.config.Service))
}
