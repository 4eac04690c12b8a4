package leaderjob

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/index"
)

const (
	// backfillPause follows a step that waits for an index or a migration, or that begins a backfill again. An older release
	// may restart a backfill with each of its writes, and little work is then wasted.
	backfillPause = 500 * time.Millisecond
	// hangingMax bounds the abandoned calls of one backfill that still run, as package usercode does for an operation.
	hangingMax = 32
)

// backfiller makes the steps of the task of one backfill.
type backfiller struct {
	service *quorate.Service
	id      index.ID
	log     *slog.Logger
	execute func(context.Context, quorate.Call) error

	// last is the newest step that has succeeded.
	last index.BackfillStep
	// visited is the highest number of rows that a pass has visited.
	visited uint64
	// fatal is core.BackfillStep.Fatal for the next steps. It is replaced and never modified, since an abandoned step may read it.
	fatal map[string]error
	// hanging is core.BackfillStep.Hanging for the next steps.
	hanging []*core.BackfillStep
	// passes counts the passes that have begun, and rounds how often all failed rows were retried.
	passes, rounds int
	// loggedFailure is true once the log has the error of a row, with its stack.
	loggedFailure bool
}

func newBackfiller(service *quorate.Service, id index.ID, log *slog.Logger, execute func(context.Context, quorate.Call) error) *backfiller {
	name, _ := id.Backfill()
	return &backfiller{service: service, id: id, log: log.With("backfill", name, "table", id.VisitedTable()), execute: execute}
}

// failedRows is the error of a step after which only failed rows remain.
type failedRows struct {
	count uint64
	first string
}

func (e failedRows) Error() string {
	if e.count == 1 {
		return e.first
	}
	return fmt.Sprintf("%d rows fail, such as %s", e.count, e.first)
}

func (b *backfiller) step(ctx context.Context) (Result, error) {
	b.hanging = slices.DeleteFunc(b.hanging, func(earlier *core.BackfillStep) bool { return !earlier.Hangs() })
	if len(b.hanging) >= hangingMax {
		return Result{}, fmt.Errorf("the function has not returned for %d rows, so no further row is visited; the leader's log has its stack", hangingMax)
	}
	began := time.Now()
	step := &core.BackfillStep{Fatal: b.fatal, Hanging: slices.Clone(b.hanging)}
	if err := b.execute(ctx, bridge.LocalCall(step.Command(bridge.Service(b.service), b.id))); err != nil {
		return b.afterError(step, err, time.Since(began))
	}
	b.last = step.BackfillStep
	if step.Phase == index.Filling {
		b.visited = max(b.visited, step.Done)
	}
	b.logStep(step)
	result := Result{Progress: Progress{Phase: step.PhaseName(), Done: step.Done}}
	if step.Began {
		b.passes++
	}
	switch {
	case step.Waits:
		result.Phase = "waiting"
		result.Wait = backfillPause
	case step.Began && (b.passes > 1 || !step.More):
		// The job outlives a pass of one step, so that it pauses if the next write restarts the backfill.
		result.Wait = backfillPause
		if !step.More {
			result.Progress = Progress{}
		}
	case step.Retried && step.More:
		b.rounds++
		b.fatal = nil
		result.Wait = retries.After(b.rounds)
		return result, failedRows{step.Pass().Failed, step.Errors[0]}
	default:
		result.Finished = !step.More
	}
	return result, nil
}

// afterError lets the next step continue behind a row that has failed a whole step.
func (b *backfiller) afterError(step *core.BackfillStep, err error, took time.Duration) (Result, error) {
	row := step.Culprit(err)
	if row == nil {
		return Result{}, err
	}
	fatal := map[string]error{string(row): err}
	for other, err := range b.fatal {
		if len(fatal) < fatalRowsMax {
			fatal[other] = err
		}
	}
	b.fatal = fatal
	if step.Hangs() {
		b.hanging = append(b.hanging, step)
	}
	// Callers have waited for the step, which may have taken far longer than pacing charges.
	return Result{Wait: max(took, retries.Min)}, fmt.Errorf("%s: %w", core.DescribeKey(bridge.Service(b.service), row), err)
}

// fatalRowsMax bounds backfiller.fatal. It exceeds the rows of one step, which could otherwise never succeed.
const fatalRowsMax = 1024

func (b *backfiller) logStep(step *core.BackfillStep) {
	if step.Failure != nil && !b.loggedFailure {
		b.loggedFailure = true
		log := b.log.With("error", step.Failure)
		if quorate.CodeOf(step.Failure) == quorate.CodePanicked {
			log = log.With("panic", errors.Unwrap(step.Failure))
		}
		log.Error("backfill has failed for a row; continuing with the others")
	}
	switch {
	case step.More:
	case step.Phase == index.Filling:
		b.log.Info("backfill is complete", "count", step.Done)
	case step.Phase == index.Dropping:
		b.log.Info("progress of backfill deleted, since this release does not run it")
	}
}
