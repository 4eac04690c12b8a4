package replica

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/index"
	"github.com/quorate/quorate/internal/statemachine"
)

const (
	// indexRetryMin and indexRetryMax bound the wait after a task has failed: until a disk has space, or
	// a person has changed a row.
	indexRetryMin, indexRetryMax = 100 * time.Millisecond, 30 * time.Second
	// indexLogInterval is how often the progress of a task is logged.
	indexLogInterval = 10 * time.Second
)

// indexer fills and deletes indexes while this node leads. It has one step at a time among the other calls.
type indexer struct {
	*proposer
	service *quorate.Service
	log     *slog.Logger
}

func (x indexer) run(ctx context.Context) {
	pauses := backoff.Schedule{Min: indexRetryMin, Max: indexRetryMax}
	for attempts := 1; ctx.Err() == nil; {
		changed, recorded := x.group.Changed(), x.machine.ShapesChanged()
		var retry <-chan time.Time
		if x.leads(ctx) && !x.doTasks(ctx) {
			retry = time.After(pauses.After(attempts))
		}
		select {
		case <-ctx.Done():
		case <-changed: // only a new term or a migration brings new tasks
			attempts = 1
		case <-recorded:
		case <-retry:
			attempts++
		}
	}
}

func (x indexer) leads(ctx context.Context) bool {
	_, err := x.group.LeaderTerm()
	return err == nil && ctx.Err() == nil
}

// doTasks does all tasks, and reports whether none remains. One that fails does not hold up the others.
func (x indexer) doTasks(ctx context.Context) (done bool) {
	tasks, reconciled := x.machine.IndexTasks()
	if !reconciled {
		if x.batch.ProposeTime(ctx) != nil {
			return false
		}
		tasks, reconciled = x.machine.IndexTasks()
	}
	done = reconciled
	for _, task := range tasks {
		log := x.log.With("index_name", task.Name, "table", task.Table)
		if err := x.doTask(ctx, task, log); err != nil {
			done = false
			if x.leads(ctx) && quorate.CodeOf(err) != quorate.CodeUnavailable {
				log.Error("index is stuck; retrying", "error", err)
			}
		}
	}
	return done
}

func (x indexer) doTask(ctx context.Context, task index.Task, log *slog.Logger) error {
	var logged time.Time
	for {
		step := new(statemachine.IndexStep)
		if err := x.batch.Do(ctx, []quorate.Call{step.Call(x.service, task.ID)})[0].Err; err != nil {
			return err
		}
		logDuplicates(log, step.Duplicates)
		switch {
		case !step.More && step.Phase == index.Filling:
			log.Info("index is ready", "count", step.Done)
			return nil
		case !step.More:
			log.Info("index deleted, since this release does not have it")
			return nil
		case time.Since(logged) >= indexLogInterval:
			log.Info("index is not ready", "phase", step.Phase.String(), "count", step.Done)
			logged = time.Now()
		}
	}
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
	return index.Unready(view, tasks, internal.Indexes(r.config.Service))
}
