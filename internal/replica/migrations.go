package replica

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate"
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
	// caughtUp is router.caughtUp.
	caughtUp func(transport.NodeID) bool
	log      *slog.Logger
}

// migration is what a migrator remembers about a table during one term.
type migration struct {
	// due is when it is attended to next, and backoff the last wait after a failure.
	due     time.Time
	backoff time.Duration
	// logged is when its phase was last logged.
	logged time.Time
	phase  schema.Phase
	// offered is when each member of the older release was last offered the leadership.
	offered map[transport.NodeID]time.Time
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
			state = &migration{phase: task.Phase, offered: make(map[transport.NodeID]time.Time)}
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
		err = m.begin(ctx, task.Table, state, log)
		state.due = time.Now().Add(askVotersInterval)
	} else {
		err = m.step(ctx, task.Table, log)
	}
	switch {
	case err == nil:
		state.backoff = 0
	case quorate.CodeOf(err) == quorate.CodeUnavailable:
		state.due = time.Now().Add(indexRetryMin)
	default:
		log.Error("migration is stuck; retrying", "error", err)
		state.backoff = min(max(2*state.backoff, indexRetryMin), indexRetryMax)
		state.due = time.Now().Add(state.backoff)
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

// begin begins a migration if no voter that answers would have to stop. Otherwise such a voter gets the
// leadership as soon as a call needs the older release.
func (m migrator) begin(ctx context.Context, table string, state *migration, log *slog.Logger) error {
	body, err := json.Marshal(schema.Begun(m.machine.RecordedSchema().Tables[table], m.machine.Release(), table))
	if err != nil {
		return err
	}
	// A transfer that fails stops all writes for a while, so the same member is not tried again soon.
	mayLead := func(id transport.NodeID) bool {
		return m.caughtUp(id) && time.Since(state.offered[id]) >= transferInterval
	}
	older, majority := m.askVoters(ctx, body, mayLead)
	if older != "" && mayLead(older) && m.machine.OlderReleaseWanted() {
		state.offered[older] = time.Now()
		log.Info("transferring leadership to the older release, which writes the table until its migration begins", "member", string(older))
		m.group.TransferLeadership(ctx, older)
	}
	if older != "" || !majority || m.machine.Meta().Level() < migrationLevel {
		return nil
	}
	if err := m.batch.Do(ctx, []quorate.Call{m.machine.BeginMigration(table)})[0].Err; err != nil {
		return err
	}
	log.Info("migration has begun; a release without it can no longer run")
	return nil
}

// askVoters asks the voters whether they can run with some records. It returns one that cannot, if possible one
// that may lead, or else whether a majority can.
func (m migrator) askVoters(ctx context.Context, records []byte, mayLead func(transport.NodeID) bool) (older transport.NodeID, majority bool) {
	ctx, cancel := context.WithTimeout(ctx, askVotersTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex // guards older and able
	voters, able := 0, 0
	for _, member := range m.group.Members() {
		if !member.Voter {
			continue
		}
		voters++
		asking.Go(func() {
			var err error
			if member.ID != m.self {
				_, err = m.port.Call(ctx, member.Member, transport.Calls, methodCanRun, records)
			}
			mu.Lock()
			defer mu.Unlock()
			if _, refused := errors.AsType[*transport.RemoteError](err); refused { // v0.2.0 refuses the method
				if older == "" || mayLead(member.ID) {
					older = member.ID
				}
				if mayLead(older) {
					cancel()
				}
			} else if err == nil {
				able++
			}
		})
	}
	asking.Wait()
	return older, able > voters/2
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
