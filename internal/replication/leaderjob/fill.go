package leaderjob

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/index"
)

const (
	// backfillPause follows a step that waits for an index or a migration, or that begins a backfill again. An older release
	// may restart a backfill with each of its writes, and little work is then wasted.
	backfillPause = 500 * time.Millisecond
	// hangingMax bounds the abandoned calls of one fill that still run, as package usercode does for an operation.
	hangingMax = 32
	// uncountedTime is for how long a job without callers has no total. Counting reads the table too, and most passes end before
	// anyone asks for their progress.
	uncountedTime = time.Second
)

// filler makes the steps of one index, backfill or migration, in a cluster or on a restored state.
type filler struct {
	fill    core.Fill
	service *quorate.Service
	machine *statemachine.Machine
	execute func(context.Context, quorate.Call) error
	log     *slog.Logger
	// set is nil on a restored state, which needs no total and has no leader that a row could crash.
	set *Set

	// last is the newest step that has succeeded.
	last  index.Step
	fatal fatalRows
	// askedCrashes is true while the marks of the other voters need not be fetched again.
	askedCrashes bool
	// passes counts the passes of a backfill that have begun, and rounds how often all its failed rows were retried.
	passes, rounds int
	// loggedFailure is true once the log has the error of a row, with its stack.
	loggedFailure bool
	// calls is Leader.Calls before the last step, and idle the number of steps since that has changed.
	calls uint64
	idle  int
	// keepsStepsShort is true once a long step has left a row too little of the time limit.
	keepsStepsShort bool
	// count gets the number of keys of the running pass. It is nil unless they are being counted.
	count chan uint64
	// began is when the job began.
	began time.Time
}

// newFiller returns the filler for a job of the leader.
func (s *Set) newFiller(fill core.Fill) *filler {
	l := s.leader
	return &filler{fill: fill, service: l.Service, machine: l.Machine, execute: l.commit, log: l.Log, set: s, fatal: make(fatalRows), began: time.Now()}
}

func (l *Leader) commit(ctx context.Context, call quorate.Call) error {
	return l.Batch.Do(ctx, []quorate.Call{call})[0].Err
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

func (f *filler) step(ctx context.Context) (Result, error) {
	if f.fatal.hanging() >= hangingMax {
		return Result{}, fmt.Errorf("the function has not returned for %d rows, so no further row is visited; the leader's log has its stack", hangingMax)
	}
	step, guard := f.prepare(ctx)
	repaired, began := f.machine.ShapesChanged(), time.Now()
	if err := f.execute(ctx, bridge.LocalCall(step.Command(bridge.Service(f.service)))); err != nil {
		// A corrected program deletes the marks of its node, so the voters are asked again.
		f.askedCrashes = f.askedCrashes && !errors.Is(err, core.ErrEndsProcess)
		if step.IsAwaited != nil && step.Idle >= index.IdleDoublingsMax && guard.leftRowTooLittle(err) {
			f.keepsStepsShort = true // so the row is not blamed yet, and this happens once
			return Result{Progress: progressOf(f.last)}, nil
		}
		row := guard.culprit(f.fill, err, time.Since(began))
		if row == nil || f.diskExplains(err, time.Since(began)) {
			return Result{Progress: progressOf(f.last), Wake: repaired}, err
		}
		f.fatal.add(row, err)
		// Callers have waited for the step, which may have taken far longer than pacing charges.
		rowKey, _, _ := row.get()
		return Result{Wait: max(time.Since(began), retries.Min)}, fmt.Errorf("%s: %w", core.DescribeKey(bridge.Service(f.service), rowKey), err)
	}
	f.last = step.Step
	f.logStep(step)
	return f.resultOf(step)
}

// diskExplains reports whether a step was too slow because the disk was. Its row must then be tried again.
func (f *filler) diskExplains(err error, took time.Duration) bool {
	if f.set == nil || f.set.leader.DiskWait == nil {
		return false
	}
	return quorate.CodeOf(err) == quorate.CodeTooSlow && f.set.leader.DiskWait() > took/2
}

// prepare returns the next step.
func (f *filler) prepare(ctx context.Context) (*core.FillStep, *rowGuard) {
	guard := newRowGuard(f.fill, nil, f.fatal)
	step := &core.FillStep{Fill: f.fill, Guard: guard}
	if f.set == nil {
		step.Idle = index.IdleDoublingsMax
		return step, guard
	}
	if calls := f.set.leader.Calls(); calls != f.calls {
		f.calls, f.idle = calls, 0
	}
	step.Idle = f.idle
	if !f.keepsStepsShort {
		step.IsAwaited = f.set.leader.Batch.HasSeveralCallers
	}
	f.idle++
	guard.crashes = f.set.crashes
	if !f.askedCrashes {
		f.set.askCrashes(ctx)
		f.askedCrashes = true
	}
	step.Count = f.countedKeys(ctx, step.Idle > 0)
	return step, guard
}

// countedKeys returns the number of keys of the running pass, or 0 if that is not known yet or not needed. The keys are counted
// beside the steps, and only if one step was not enough.
func (f *filler) countedKeys(ctx context.Context, isIdle bool) uint64 {
	switch last := f.last; {
	case !last.More || last.Total > 0 || last.Done == 0:
		f.count = nil // a count that still runs is for a pass that has ended
	case f.count == nil && isIdle && time.Since(f.began) < uncountedTime:
	case f.count == nil:
		count := make(chan uint64, 1)
		f.count = count
		f.set.counting.Go(func() {
			start, end := last.Rest(last.Prefix)
			count <- last.Done + f.machine.CountKeys(ctx, start, end)
		})
	case len(f.count) > 0:
		total := <-f.count
		f.count = nil
		return total
	}
	return 0
}

func (f *filler) resultOf(step *core.FillStep) (Result, error) {
	result := Result{Progress: progressOf(step.Step), Behind: step.IsBehind()}
	if step.Began {
		f.passes++
	}
	switch {
	case step.Waits:
		result.Phase = "waiting"
		result.Wait = backfillPause
	case step.Began && (f.passes > 1 || !step.More):
		// The job outlives a pass of one step, so that it pauses if the next write restarts the backfill.
		result.Wait = backfillPause
		if !step.More {
			result.Progress = Progress{}
		}
	case step.Retried && step.More:
		f.rounds++
		f.fatal.forgetQuick()
		result.Wait = retries.After(f.rounds)
		return result, failedRows{step.Failed, step.Errors[0]}
	default:
		result.Finished = !step.More
	}
	return result, nil
}

func progressOf(step index.Step) Progress {
	if !step.More {
		return Progress{}
	}
	return Progress{Phase: step.Phase, Done: step.Done, Total: step.Total}
}

func (f *filler) logStep(step *core.FillStep) {
	backfill, isBackfill := f.fill.Backfill()
	if step.Failure != nil && !f.loggedFailure {
		f.loggedFailure = true
		log := f.log.With("backfill", backfill, "table", f.fill.VisitedTable(), "error", step.Failure)
		if quorate.CodeOf(step.Failure) == quorate.CodePanicked {
			log = log.With("panic", errors.Unwrap(step.Failure))
		}
		log.Error("backfill has failed for a row; continuing with the others")
	}
	if step.More || step.Phase == "" {
		return
	}
	log, dropped := f.log.With("table", f.fill.VisitedTable()), step.Phase == index.Dropping.String()
	switch {
	case f.fill.IsMigration():
		log.Info("migration has finished", "count", step.Done)
	case isBackfill && dropped:
		log.Info("progress of backfill deleted, since this release does not run it", "backfill", backfill)
	case isBackfill:
		log.Info("backfill is complete", "backfill", backfill, "count", step.Done)
	case dropped:
		log.Info("index deleted, since this release does not have it", "index_name", f.fill.Name)
	default:
		log.Info("index is ready", "index_name", f.fill.Name, "count", step.Done)
	}
}
