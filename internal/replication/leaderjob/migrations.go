package leaderjob

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

const (
	// askVotersInterval is how often the voters are asked whether a migration can begin.
	askVotersInterval = 100 * time.Millisecond
	// askVotersTimeout is how long a voter has to answer.
	askVotersTimeout = time.Second
)

// migrator begins migrations and makes their steps while this node leads.
type migrator struct {
	*Leader
	set       *Set
	rehearser *rehearser
}

// jobs is a Source with a job for each table whose migration has begun, and one for all that wait.
func (m migrator) jobs() (jobs []Job, changed <-chan struct{}) {
	changed = m.Machine.ShapesChanged()
	for _, task := range declaredTasks(m.Machine) {
		if task.Phase == schema.Waiting {
			jobs = append(jobs, Job{ID: rehearsalJob, Step: m.begin, Urgent: true})
			continue
		}
		f := m.set.newFiller(migrationOf(task))
		jobs = append(jobs, Job{
			ID:    ID{Kind: Migration, Name: task.Table},
			Step:  func(ctx context.Context) (Result, error) { return m.advance(ctx, f) },
			Heavy: true,
		})
	}
	return jobs, changed
}

// declaredTasks returns the unfinished migrations that this release can advance.
func declaredTasks(machine *statemachine.Machine) []schema.Task {
	if len(machine.ShapeConflicts()) > 0 {
		return nil // the node is about to stop
	}
	return slices.DeleteFunc(machine.Migrations(), func(task schema.Task) bool {
		_, declared := machine.Release().Tables[task.Table]
		return !declared
	})
}

func migrationOf(task schema.Task) core.Fill { return core.Fill{ID: index.ID{Table: task.Table}} }

// advance makes one step of the migration of a table, unless that has finished or waits for a later migration.
func (m migrator) advance(ctx context.Context, f *filler) (Result, error) {
	tasks := declaredTasks(m.Machine)
	at := slices.IndexFunc(tasks, func(task schema.Task) bool { return task.Table == f.fill.Table && task.Phase != schema.Waiting })
	if at < 0 {
		return Result{Finished: true}, nil
	}
	result, err := f.step(ctx)
	if err != nil {
		result.Progress = Progress{Phase: string(tasks[at].Phase), Done: tasks[at].Done, Total: tasks[at].Total}
	}
	return result, err
}

// begin begins the waiting migrations if the voters and the rehearsal allow it. While this node leads, no row is stored in
// their tables, so the result of the rehearsal holds for the rest of its term.
func (m migrator) begin(ctx context.Context) (Result, error) {
	result := Result{Progress: Progress{Phase: string(schema.Waiting)}, Wait: askVotersInterval, Wake: m.Machine.ShapesChanged()}
	term, err := m.Group.LeaderTerm()
	tasks := waitingTasks(m.Machine)
	if err != nil || len(tasks) == 0 {
		return Result{Finished: true}, err
	}
	if !m.mayBegin(ctx) {
		return result, m.publish(ctx, term, nil)
	}
	asked := time.Now()
	failure, err := m.rehearser.result(ctx, tasks)
	switch {
	case err != nil:
		return Result{}, err
	case time.Since(asked) > askVotersInterval && !m.mayBegin(ctx): // a node was rolled back meanwhile
		return result, nil
	case failure.Err() != nil:
		failure.Term = term
		return result, cmp.Or(m.publish(ctx, term, &failure), failure.Err())
	}
	m.ReportShapes() // a small table may be moved before anyone waits for this node to be ready
	if err := m.commit(ctx, m.Machine.BeginMigrations(term)); err != nil {
		return result, err
	}
	for _, task := range tasks {
		m.Log.Info("migration has begun; a release without it can no longer run", "table", task.Table)
	}
	return result, nil
}

// publish stores the failure of a rehearsal, which allows repairs. nil withdraws it, and leaves the writes to the older release.
func (m migrator) publish(ctx context.Context, term uint64, failure *schema.Failure) error {
	if failure.Equal(m.Machine.FailedRehearsal()) {
		return nil
	}
	return m.commit(ctx, m.Machine.StoreFailure(term, failure))
}

// mayBegin reports whether the waiting migrations can begin without stopping a voter, now or when it returns.
func (m migrator) mayBegin(ctx context.Context) bool {
	records, _ := json.Marshal(schema.Begun(m.Machine.RecordedSchema(), m.Machine.Release())) // shapes always have a form in JSON
	return m.askVoters(ctx, records)
}

// askVoters reports whether every voter answers that it can run with some records. A silent voter may only be restarting with the
// older release. A voter that cannot run is suggested as the leader if a call needs that release.
func (m migrator) askVoters(ctx context.Context, records []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, askVotersTimeout)
	defer cancel()
	wanted := sync.OnceValue(m.Machine.OlderReleaseWanted)
	var asking sync.WaitGroup
	var able atomic.Int32
	voters := slices.DeleteFunc(m.Group.Members(), func(member raftgroup.Member) bool { return !member.Voter })
	for _, member := range voters {
		asking.Go(func() {
			var err error
			if member.ID != m.Self {
				_, err = m.Port.Call(ctx, member.Member, transport.Calls, transport.MethodCanRun, records)
			}
			if _, refused := errors.AsType[*transport.RemoteError](err); refused {
				if wanted() {
					m.Group.Suggest(leaderpolicy.ReasonMigration, member.ID)
				}
			} else if err == nil {
				able.Add(1)
			}
		})
	}
	asking.Wait()
	return len(voters) > 0 && int(able.Load()) == len(voters)
}
