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
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/raftgroup"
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

// migrator begins migrations and makes their steps while this node leads. It has one step at a time among the other calls.
type migrator struct {
	*proposer
	service *quorate.Service
	port    *transport.Transport
	self    transport.NodeID
	log     *slog.Logger
}

// migration is what a migrator remembers about a table during one term.
type migration struct {
	// due is when it is attended to next, and failures counts the steps that have failed in a row.
	due      time.Time
	failures int
	// logged is when its phase was last logged.
	logged time.Time
	phase  schema.Phase
}

func (m migrator) run(ctx context.Context) {
	known := make(map[string]*migration)
	for ctx.Err() == nil {
		changed, recorded := m.group.Changed(), m.machine.ShapesChanged()
		var due <-chan time.Time
		if _, err := m.group.LeaderTerm(); err != nil {
			clear(known)
		} else if next, unfinished := m.attend(ctx, known); unfinished {
			due = time.After(time.Until(next))
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-recorded:
		case <-due:
		}
	}
}

// attend makes one step of each migration that is due, so that none holds up the others. It returns when the next is due.
func (m migrator) attend(ctx context.Context, known map[string]*migration) (next time.Time, unfinished bool) {
	if len(m.machine.ShapeConflicts()) > 0 {
		return next, false // the node is about to stop
	}
	for _, task := range m.machine.Migrations() {
		if _, declared := m.machine.Release().Tables[task.Table]; !declared {
			continue
		}
		state := known[task.Table]
		if state == nil || state.phase != task.Phase {
			state = &migration{phase: task.Phase}
			known[task.Table] = state
		}
		if !time.Now().Before(state.due) {
			m.advance(ctx, task, state)
		}
		if !unfinished || state.due.Before(next) {
			next, unfinished = state.due, true
		}
	}
	return next, unfinished
}

// advance makes one step of a migration, and notes when the next one is due.
func (m migrator) advance(ctx context.Context, task schema.Task, state *migration) {
	log := m.log.With("table", task.Table)
	if time.Since(state.logged) >= indexLogInterval && (task.Phase != schema.Waiting || state.logged.IsZero()) {
		log.Info("migration is not finished", "phase", string(task.Phase), "count", task.Done)
		state.logged = time.Now()
	}
	var err error
	if task.Phase == schema.Waiting {
		err = m.begin(ctx, task.Table, log)
		state.due = time.Now().Add(askVotersInterval)
	} else {
		err = m.step(ctx, task.Table, log)
	}
	switch {
	case err == nil:
		state.failures = 0
	case quorate.CodeOf(err) == quorate.CodeUnavailable:
		state.due = time.Now().Add(indexRetryMin)
	default:
		log.Error("migration is stuck; retrying", "error", err)
		state.failures++
		state.due = time.Now().Add(backoff.Schedule{Min: indexRetryMin, Max: indexRetryMax}.After(state.failures))
	}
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
