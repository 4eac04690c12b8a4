package statemachine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/schema"
)

// failedRowsMax is after how many failed rows a rehearsal stops. With the longest keys and reasons, the stored failure
// has under 1 MiB.
const failedRowsMax = 20

// Rehearsal tries migrations on the rows of the state, in queries. It writes nothing to the state.
type Rehearsal struct {
	// Done counts the rows that were tried.
	Done uint64
	// Failure has no rows if the migrations will succeed.
	Failure schema.Failure
	// Detail is the whole error of the first failed row, with the stack of a panic.
	Detail string
	// Guard, if not nil, returns the guard for each step.
	Guard func() core.RowGuard

	machine *Machine
	// prefixes begin the keys to rehearse.
	prefixes []string
	last     *core.RehearsalStep
	stored   *storedRows
}

// NewRehearsal returns a rehearsal of the chains of some tasks, and closes the previous rehearsal.
func (m *Machine) NewRehearsal(tasks []schema.Task) *Rehearsal {
	r := &Rehearsal{machine: m, Failure: schema.Failure{Release: schema.Digest(m.release)}}
	r.stored = &storedRows{store: m.state(), tables: m.rehearsedTables(tasks), keys: make(map[string]struct{})}
	m.storedRows.Store(r.stored)
	if !maps.Equal(r.stored.tables, m.rehearsedTables(tasks)) { // a table has just got its first row, or lost its last
		return m.NewRehearsal(tasks)
	}
	for _, name := range slices.Sorted(maps.Keys(r.stored.tables)) {
		r.include(name + "\x00")
	}
	return r
}

// Reader returns a machine on the current store with another time limit, for queries and ApplyAlone. Only its guard must be closed.
func (m *Machine) Reader(timeout time.Duration) *Machine {
	return New(Config{Service: m.service, Store: m.state(), Limits: m.limits, Log: m.log, Timeout: timeout})
}

// rehearsedTables returns storedRows.tables for the current state.
func (m *Machine) rehearsedTables(tasks []schema.Task) map[string]bool {
	view := m.View()
	defer view.Release()
	tables := make(map[string]bool)
	for _, task := range tasks {
		if m.release.Destination(task.Table) == "" {
			continue
		}
		names := m.release.Chain(task.Table)
		filled := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !schema.HasRows(view, name) })
		for _, name := range names {
			tables[name] = slices.Equal(filled, []string{name})
		}
	}
	return tables
}

func (r *Rehearsal) include(prefix string) {
	if !slices.Contains(r.prefixes, prefix) {
		r.prefixes = append(r.prefixes, prefix)
	}
}

// Hangs reports whether a function of the service is still running after Run.
func (r *Rehearsal) Hangs() bool { return r.last != nil && r.last.Running.Load() }

// errEnough ends a pass early.
var errEnough = errors.New("the rehearsal has found enough")

// Run rehearses, and calls progress after each step. An error means that there is no result.
func (r *Rehearsal) Run(ctx context.Context, scratch storage.Scratch, progress func() error) (err error) {
	claims := storage.NewDigestSet(scratch)
	defer func() {
		if err == errEnough {
			err = nil
		}
		err = cmp.Or(err, claims.Close(), scratch.Clear())
	}()
	err = r.pass(ctx, nil, func(step *core.RehearsalStep) error {
		err := r.collect(step, claims)
		return cmp.Or(progress(), err)
	})
	if err != nil {
		return err
	}
	twice, err := claims.Duplicate(ctx)
	if twice != nil {
		return r.nameCollision(ctx, twice)
	}
	r.Failure.Complete = err == nil
	return err
}

// pass makes the steps for all keys, and calls after with each step.
func (r *Rehearsal) pass(ctx context.Context, sought *storage.KeyDigest, after func(*core.RehearsalStep) error) error {
	for i := 0; i < len(r.prefixes); i++ { // steps add prefixes
		for next := []byte(r.prefixes[i]); next != nil; next = r.last.Next {
			alone := r.stored.tables[strings.TrimSuffix(r.prefixes[i], "\x00")]
			if err := r.execute(&core.RehearsalStep{Prefix: r.prefixes[i], From: next, Alone: alone, Sought: (*[16]byte)(sought)}); err != nil {
				return err
			}
			if err := cmp.Or(after(r.last), ctx.Err()); err != nil {
				return err
			}
		}
	}
	return nil
}

// execute runs a step under the limits of a query.
func (r *Rehearsal) execute(step *core.RehearsalStep) error {
	r.last = step
	if r.Guard != nil {
		step.Guard = r.Guard()
	}
	call := bridge.LocalCall(step.Query(bridge.Service(r.machine.service)))
	replies, _ := r.machine.ReadFor(passAsker, []quorate.Call{call}, 0)
	err := replies[0].Err
	if err == nil && step.Refusal != nil {
		r.Failure.Hung = true // so that a repair of the row does not call the function
		r.fail(step.Current(), step.Refusal.Error())
		return errEnough
	}
	if err == nil {
		return nil
	}
	row := step.Current()
	if code := quorate.CodeOf(err); row == nil || code != quorate.CodeTooSlow && code != quorate.CodePanicked {
		return err
	}
	r.Failure.Hung = true
	r.fail(row, "its migration has not returned: "+err.Error())
	return errEnough
}

// collect takes the results of a step in the first pass.
func (r *Rehearsal) collect(step *core.RehearsalStep, claims *storage.DigestSet) error {
	if step.Prefix[0] != 0 { // not an index
		r.Done += step.Keys
	}
	for _, prefix := range step.Included {
		r.include(prefix)
	}
	if step.Err != nil {
		if step.Current() == nil {
			return step.Err
		}
		r.fail(step.Current(), step.Err.Error())
	}
	if len(r.Failure.Rows) == failedRowsMax {
		return errEnough
	}
	for _, digest := range step.Claims {
		if err := claims.Add(digest); err != nil {
			return fmt.Errorf("store the keys of the rehearsal: %w", err)
		}
	}
	return nil
}

// nameCollision finds two rows that claim the key with a digest.
func (r *Rehearsal) nameCollision(ctx context.Context, digest *storage.KeyDigest) error {
	var matches []core.Claim
	err := r.pass(ctx, digest, func(step *core.RehearsalStep) error {
		matches = append(matches, step.Matches...)
		if len(matches) < 2 {
			return nil
		}
		first, second := matches[0], matches[1]
		reason := fmt.Sprintf("%s gets a key which another row gets too: both it and %s would become %s",
			r.describe(second.Row), r.describe(first.Row), r.describe(first.Key))
		r.fail(first.Row, reason)
		r.fail(second.Row, reason)
		return errEnough
	})
	return cmp.Or(err, error(quorate.Errorf(quorate.CodeUnavailable, "two rows had the same key, but one was deleted or the function gives varying keys")))
}

func (r *Rehearsal) describe(key []byte) string {
	return core.DescribeKey(bridge.Service(r.machine.service), key)
}

// fail adds a row to the failure. Its reason is the first line of an error, and always names the stored row: in a chain
// of declarations, the error may have a later name and key.
func (r *Rehearsal) fail(row []byte, detail string) {
	if r.Failure.Lists(row) {
		return
	}
	r.Detail = cmp.Or(r.Detail, detail)
	reason, _, _ := strings.Cut(detail, "\n")
	reason = fmt.Sprintf("%.1000s", reason) // first: a repair needs the whole key
	if name := r.describe(row); !strings.Contains(reason, name) {
		reason = name + ": " + reason
	}
	r.Failure.Rows = append(r.Failure.Rows, schema.FailedRow{Key: row, Reason: strings.ToValidUTF8(reason, "?")})
}
