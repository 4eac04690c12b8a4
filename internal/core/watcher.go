package core

import (
	"context"
	"errors"
	"iter"
	"reflect"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/shape"
)

// unpublishedName is the name of the watch of a table that no operation publishes. No operation can have
// it, so it cannot be called from another process.
const unpublishedName = "Table.Watch"

// watcher is a watch under way.
type watcher struct {
	on   Executor
	op   *Operation
	step watchstep.Step
	// shapes has the table as the watcher reads it.
	shapes *shape.Calls
	// affinity has no node unless the step asks for more rows.
	affinity watchstep.Affinity
	// follow is false if the watch ends when it has reached the present.
	follow bool
	// getsJSON is set if the node converts the rows to JSON: see Raw.Whole.
	getsJSON bool
	// fromNow is set until the watch knows the revision at which it begins.
	fromNow bool
	// yielded is when the last page was yielded. While it is zero, the next one is, even if it is empty.
	yielded time.Time
	// dropped is set by the receiver of a page that it has not passed on. That page does not delay the next empty one.
	dropped bool
	// starting is set until the first page of a Table.Watch, which a program may begin while its node starts.
	starting bool
	// served is set once a step has succeeded.
	served   bool
	restarts listingRestarts
}

func (t *Table) watcher(ctx context.Context, on Executor, after uint64, bounds []Bound) (*watcher, error) {
	service := on.Service()
	w := &watcher{on: on, step: watchstep.Step{After: after, Eager: ctx.Value(EagerKey{}) != nil}, follow: true, yielded: time.Now(), starting: true}
	if after == watchstep.FromNow {
		w.fromNow, w.step.After, w.yielded = true, 0, time.Time{}
	}
	view := &Handle{service: service}
	err := RunView(view, func() error {
		within := t.open(view).keyRange(view, bounds, false)
		w.step.Start, w.step.End = within.start, within.end
		return nil
	})
	if err != nil {
		return nil, err
	}
	database := t.database
	if !service.info.Databases {
		database = 0
	}
	for _, published := range service.Watches() {
		if op := service.named(published.name, database); op != nil && op.watch.table == t {
			w.op, w.shapes = op, service.CallShapes()
			return w, nil
		}
	}
	op := NewWatch(t, unpublishedName, "")
	w.op, op.service = &op, service
	w.shapes = shape.NewCalls(&shape.Schema{Tables: map[string]shape.Table{t.name: t.shape()}})
	return w, nil
}

const (
	// stepTimeout bounds a step, unless its page is arriving. A client waits for a change, takes a while to give up a
	// silent node or to outlast an election, and waits for a change again on another node.
	stepTimeout = 3 * watchstep.StepWaitMax
	// watchPatience is how long steps may fail before the error is yielded. It covers the start of a node, and a
	// user that is over its rate.
	watchPatience = 10 * time.Second
	// outagePatience replaces it after a step has ended with CodeUnavailable. That step has waited for an
	// election already, so this covers a second one.
	outagePatience = 2 * time.Second
	// watchRetry is the pause after a step that failed.
	watchRetry = 250 * time.Millisecond
	// quietMax is after how long an empty page is yielded, so that the revision which the watcher has
	// stored stays in the log, and proxies keep the connection. With the step that is under way it is
	// at most 20 s, and proxies often allow 30 s.
	quietMax = 15 * time.Second
	// eagerWait is how long an eager step waits.
	eagerWait = time.Second
)

// pages yields the pages of the watch. The revision of a page of rows is 0 unless it is the last.
func (w *watcher) pages(ctx context.Context) iter.Seq2[watchstep.Page, error] {
	return func(yield func(watchstep.Page, error) bool) {
		for {
			listing, requested := len(w.step.From) > 0, time.Now()
			page, err := w.next(ctx)
			if err != nil {
				if !yield(watchstep.Page{}, err) || ctx.Err() != nil || !isRetryable(err) {
					return
				}
				continue
			}
			if !listing && !page.Reset {
				w.restarts = listingRestarts{}
			} else if err := w.restarts.note(&page, requested); err != nil && !yield(watchstep.Page{}, err) {
				return
			}
			last := page.Current && !w.follow
			if len(page.Next) > 0 {
				page.Revision = 0
			}
			if len(page.Changes) > 0 || page.Reset || listing || last || w.step.Eager || time.Since(w.yielded) >= quietMax {
				if !yield(page, nil) || last {
					return
				}
				if !w.dropped {
					w.yielded = time.Now()
				}
				w.dropped = false
			}
		}
	}
}

// isRetryable reports whether a later step may succeed after an error.
func isRetryable(err error) bool {
	code := CodeOf(err)
	return (code == CodeUnavailable || code == CodeOverloaded) && !errors.Is(err, ErrClosed)
}

// next makes the next step, with retries.
func (w *watcher) next(ctx context.Context) (watchstep.Page, error) {
	var failingSince, firstError time.Time // when the first step that failed began and ended
	for ctx.Err() == nil {
		began := time.Now()
		page, err := w.try(ctx)
		if err == nil && w.step.After > 0 && len(w.step.From) == 0 && w.op.watch.table.HasOlderRows(page.Changes) {
			w.step.After = 0 // as if the log did not reach back
			continue
		}
		if err == nil && w.fromNow {
			w.fromNow, page.Reset = false, false
		}
		if err == nil {
			w.advance(&page)
			return page, nil
		}
		if failingSince.IsZero() {
			failingSince, firstError = began, time.Now()
		}
		if ctx.Err() == nil && !isRetryable(err) {
			return page, err
		}
		w.step.Wait = min(w.step.Wait, time.Second) // so that the end of an outage shows before the next one begins
		if backoff.Sleep(ctx, watchRetry) {
			outage := CodeOf(err) == CodeUnavailable && !w.starting && time.Since(firstError) >= outagePatience
			if w.step.Eager || outage || time.Since(failingSince) >= watchPatience {
				return page, err
			}
		}
	}
	return watchstep.Page{}, ctx.Err()
}

// HasOlderRows reports whether changes have a row from before a migration that this release no longer has.
func (t *Table) HasOlderRows(changes []byte) bool {
	oldest := t
	for oldest.previous != nil {
		oldest = oldest.previous
	}
	for oldest.version > 1 && len(changes) > 0 {
		c, rest, ok := watchstep.ReadChange(changes)
		if !ok {
			break // readChanges reports it
		}
		if version, _ := codec.SplitVersion(c.Value); !c.Deleted && version < oldest.version {
			return true
		}
		changes = rest
	}
	return false
}

// advance sets the step that follows a page.
func (w *watcher) advance(page *watchstep.Page) {
	w.step.After, w.step.From, w.step.Unpaid = page.Revision, page.Next, page.Unpaid
	w.starting = false
	if len(page.Next) == 0 {
		w.affinity = watchstep.Affinity{}
	}
	if w.step.Eager {
		w.step.Wait = eagerWait
	} else if w.follow {
		w.step.Wait = watchstep.StepWaitMax
	}
}

// try makes the step once.
func (w *watcher) try(ctx context.Context) (page watchstep.Page, err error) {
	call := Call{Op: w.op}
	step := w.step
	if w.fromNow {
		step.End = step.Start // a listing of no keys, which every release answers with its present revision
	}
	if call.Raw.Args, err = w.op.Encode(reflect.ValueOf(watchStep(step))); err != nil {
		return page, err
	}
	call.Raw.Shapes, call.Raw.Database = w.shapes, w.op.database
	call.Raw.OwnRows, call.Raw.Whole = true, w.getsJSON
	call.Raw.StepWait = max(w.step.Wait, time.Second) // a step that does not wait may read the log for as long
	ctx, cancel := context.WithTimeoutCause(watchstep.WithAffinity(ctx, &w.affinity), stepTimeout, &watchstep.StepTimeout{Watch: ctx})
	defer cancel()
	err = w.on.Run(ctx, call, &page)
	if e, coded := Hooks.ErrorOf(err); coded != nil && coded == err && errors.Is(e.Cause, context.DeadlineExceeded) && !errors.Is(e.Cause, ErrClosed) {
		// The deadline is that of the step. A watcher must not take it for the end of its own context.
		e.Cause = nil
		err = e.Err()
	}
	if errors.Is(err, ErrMemberUnreached) && w.served {
		err = Errorf(CodeUnavailable, "%v", err) // the members that publish the table are down
	}
	w.served = w.served || err == nil
	if CodeOf(err) == CodeUnknownOperation && w.op.name == unpublishedName {
		err = Errorf(CodeUnknownOperation, "clients cannot watch the table %q: add quorate.Watch(table, …) to the Define of its service", w.op.watch.table.name)
	}
	return page, err
}
