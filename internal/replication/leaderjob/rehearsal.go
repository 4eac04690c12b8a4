package leaderjob

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/schema"
)

// Followers rehearse too. The older release usually leads until its last voter stops, and from then on the table cannot be
// written until the migration begins.

const (
	// refreshInterval is how often a node rehearses the rows that the older release has stored.
	refreshInterval = 100 * time.Millisecond
	// unreadyMax bounds the delay of readiness by a rehearsal or by a leader's comparison, because programs open their node with a deadline.
	unreadyMax = 10 * time.Second
	// Unless writes wait for a new result, a rehearsal is repeated after rehearsalPauseMin, or after rehearsalPauseFactor
	// times its duration if that is longer.
	rehearsalPauseMin    = 2 * time.Second
	rehearsalPauseFactor = 10
)

// rehearsalJob is the leader's job for all waiting migrations.
var rehearsalJob = ID{Kind: Migration}

// rehearser keeps the rehearsal of the waiting migrations up to date. Every node rehearses while the older release still
// writes. When the last voter is upgraded, writes then wait only until the leader has rehearsed the newest rows.
type rehearser struct {
	machine *statemachine.Machine
	scratch storage.Scratch
	runner  *Runner
	crashes *crashLog
	log     *slog.Logger

	// turn is a lock that guards the fields below.
	turn chan struct{}
	// last is the newest rehearsal with a result, or nil. It was made for tasks, and may be repeated from retry on.
	last  *statemachine.Rehearsal
	tasks []schema.Task
	retry time.Time
}

func newRehearser(l *Leader, runner *Runner, crashes *crashLog) *rehearser {
	h := &rehearser{machine: l.Machine, scratch: l.Scratch, runner: runner, crashes: crashes, log: l.Log, turn: make(chan struct{}, 1)}
	if err := h.scratch.Clear(); err != nil {
		h.log.Warn("cannot delete the files of an interrupted rehearsal", "error", err)
	}
	return h
}

func waitingTasks(machine *statemachine.Machine) []schema.Task {
	return slices.DeleteFunc(declaredTasks(machine), func(task schema.Task) bool { return task.Phase != schema.Waiting })
}

// run rehearses in advance while migrations wait and the node serves. It calls rehearsed when readiness need not wait longer.
func (h *rehearser) run(ctx context.Context, serves func() error, rehearsed func()) {
	for ctx.Err() == nil {
		changed := h.machine.ShapesChanged()
		tasks := waitingTasks(h.machine)
		if len(tasks) == 0 || serves() == nil {
			limit := time.AfterFunc(unreadyMax, rehearsed)
			h.prepare(ctx, tasks)
			limit.Stop()
			rehearsed()
		}
		var again <-chan time.Time
		if len(tasks) > 0 {
			again = time.After(refreshInterval)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
}

func (h *rehearser) prepare(ctx context.Context, tasks []schema.Task) {
	h.turn <- struct{}{}
	defer func() { <-h.turn }()
	switch {
	case len(tasks) == 0 && h.last != nil:
		h.last.Close()
	case len(tasks) > 0 && !h.holds(ctx, tasks) && h.mayRepeat():
		_ = h.rehearse(ctx, tasks) // the leader's job meets the same error, and reports it
	}
}

// result returns the failure of a rehearsal that covers all entries so far. It has no rows if the migrations will succeed.
func (h *rehearser) result(ctx context.Context, tasks []schema.Task) (schema.Failure, error) {
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return schema.Failure{}, ctx.Err()
	}
	if !h.holds(ctx, tasks) || h.last.Failure.Err() != nil && h.mayRepeat() {
		if err := h.rehearse(ctx, tasks); err != nil {
			return schema.Failure{}, err
		}
	}
	return h.last.Failure, nil
}

func (h *rehearser) holds(ctx context.Context, tasks []schema.Task) bool {
	return h.last != nil && slices.Equal(h.tasks, tasks) && h.last.Refresh(ctx)
}

// mayRepeat reports whether the pause is over. A function that hangs is not called again without a reason.
func (h *rehearser) mayRepeat() bool {
	return !time.Now().Before(h.retry) && (h.last == nil || !h.last.Hangs())
}

// rehearse replaces the last rehearsal by a new one on all rows.
func (h *rehearser) rehearse(ctx context.Context, tasks []schema.Task) error {
	began := time.Now()
	next := h.machine.NewRehearsal(tasks)
	next.Guard = func() core.RowGuard { return newRowGuard(core.Fill{}, h.crashes, nil) }
	err := next.Run(ctx, h.scratch, func() error { return h.noteProgress(tasks, next.Done) })
	h.retry = time.Now().Add(max(rehearsalPauseMin, rehearsalPauseFactor*time.Since(began)))
	if err != nil {
		next.Close()
		return err
	}
	switch {
	case h.last != nil && next.Failure.Equal(&h.last.Failure):
	case next.Failure.Err() == nil:
		h.log.Info("rehearsal of the migrations succeeded", "count", next.Done)
	default:
		h.log.Error("rehearsal of the migrations failed: repair or delete the rows, deploy a corrected release, or roll back",
			"count", len(next.Failure.Rows), "error", next.Detail)
	}
	h.last, h.tasks = next, tasks
	return nil
}

// noteProgress shows a rehearsal in the job of a leader. It returns an error if the rehearsal is no longer needed.
func (h *rehearser) noteProgress(tasks []schema.Task, done uint64) error {
	if !slices.Equal(tasks, waitingTasks(h.machine)) {
		return quorate.Errorf(quorate.CodeUnavailable, "the migrations have changed during their rehearsal")
	}
	if h.last == nil || h.last.Failure.Err() == nil { // otherwise the job keeps its error
		h.runner.Report(rehearsalJob, Progress{Phase: "rehearsing", Done: done}, nil)
	}
	return nil
}
