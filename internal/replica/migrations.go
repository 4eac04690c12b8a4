package replica

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/schema"
	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/transport"
)

const (
	// migrationLevel is the cluster level from which a migration can begin. Release v0.2.0 would ignore it.
	migrationLevel = 2
	// askVotersInterval is how often the voters are asked whether a migration can begin.
	askVotersInterval = 100 * time.Millisecond
	// askVotersTimeout is how long a voter has to answer. One that does not counts as stopped.
	askVotersTimeout = time.Second
)

// migrator begins migrations and makes their steps while this node leads.
type migrator struct {
	*proposer
	service *quorate.Service
	port    *transport.Transport
	self    transport.NodeID
	log     *slog.Logger
}

// jobs is a leaderjob.Source with a job for each table whose migration is unfinished.
func (m migrator) jobs() (jobs []leaderjob.Job, changed <-chan struct{}) {
	changed = m.machine.ShapesChanged()
	for _, task := range m.tasks() {
		jobs = append(jobs, leaderjob.Job{
			ID:   leaderjob.ID{Kind: leaderjob.Migration, Name: task.Table},
			Step: func(ctx context.Context) (leaderjob.Result, error) { return m.advance(ctx, task.Table) },
		})
	}
	return jobs, changed
}

// tasks returns the unfinished migrations that this release can advance.
func (m migrator) tasks() []schema.Task {
	if len(m.machine.ShapeConflicts()) > 0 {
		return nil // the node is about to stop
	}
	return slices.DeleteFunc(m.machine.Migrations(), func(task schema.Task) bool {
		_, declared := m.machine.Release().Tables[task.Table]
		return !declared
	})
}

// advance makes one step of the migration of a table.
func (m migrator) advance(ctx context.Context, table string) (leaderjob.Result, error) {
	recorded := m.machine.ShapesChanged()
	tasks := m.tasks()
	at := slices.IndexFunc(tasks, func(task schema.Task) bool { return task.Table == table })
	if at < 0 {
		return leaderjob.Result{Finished: true}, nil
	}
	log := m.log.With("table", table)
	result := leaderjob.Result{Progress: leaderjob.Progress{Phase: string(tasks[at].Phase), Done: tasks[at].Done}}
	if tasks[at].Phase != schema.Waiting {
		return result, m.step(ctx, table, log)
	}
	if err := m.begin(ctx, table, log); err != nil {
		return result, err
	}
	result.Wait, result.Wake = askVotersInterval, recorded
	return result, nil
}

func (m migrator) step(ctx context.Context, table string, log *slog.Logger) error {
	step := new(statemachine.MigrationStep)
	if err := m.batch.Do(ctx, []quorate.Call{step.Call(m.service, table)})[0].Err; err != nil {
		return err
	}
	logDuplicates(log, step.Duplicates)
	if step.Finished {
		log.Info("migration has finished", "count", step.Done)
	}
	return nil
}

// begin begins a migration if no voter that answers would have to stop.
func (m migrator) begin(ctx context.Context, table string, log *slog.Logger) error {
	body, err := json.Marshal(schema.Begun(m.machine.RecordedSchema().Tables[table], m.machine.Release(), table))
	if err != nil {
		return err
	}
	if !m.askVoters(ctx, body) || m.machine.Meta().Level() < migrationLevel {
		return nil
	}
	if err := m.batch.Do(ctx, []quorate.Call{m.machine.BeginMigration(table)})[0].Err; err != nil {
		return err
	}
	log.Info("migration has begun; a release without it can no longer run")
	return nil
}

// askVoters reports whether a majority of the voters can run with some records, and none answers that it cannot. Such a
// voter is suggested as the leader if a call needs the older release.
func (m migrator) askVoters(ctx context.Context, records []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, askVotersTimeout)
	defer cancel()
	wanted := sync.OnceValue(m.machine.OlderReleaseWanted)
	var asking sync.WaitGroup
	var able, older atomic.Int32
	voters := slices.DeleteFunc(m.group.Members(), func(member raftgroup.Member) bool { return !member.Voter })
	for _, member := range voters {
		asking.Go(func() {
			var err error
			if member.ID != m.self {
				_, err = m.port.Call(ctx, member.Member, transport.Calls, methodCanRun, records)
			}
			if _, refused := errors.AsType[*transport.RemoteError](err); refused { // v0.2.0 refuses the method
				older.Add(1)
				if wanted() {
					m.group.Suggest(raftgroup.ReasonMigration, member.ID)
				}
			} else if err == nil {
				able.Add(1)
			}
		})
	}
	asking.Wait()
	return older.Load() == 0 && int(able.Load()) > len(voters)/2
}

// serveCanRun replies with an error if this release conflicts with the records in the request, which are JSON.
func (r *Replica) serveCanRun(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	records, err := decodeSchema(body)
	if err == nil {
		err = statemachine.ShapeError(records.Conflicts(r.machine.Release()))
	}
	reply(nil, err)
}

// Migrations returns the migrations that are unfinished in the state of this node.
func (r *Replica) Migrations() []schema.Task {
	if !r.calls.add() {
		return nil
	}
	defer r.calls.remove()
	return r.machine.Migrations()
}
