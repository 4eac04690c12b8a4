package core

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"reflect"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/shape"
	"github.com/quorate/quorate/values"
)

// ChangeFeed runs a watch. For each page it calls add with each row, and then yield, until that returns false. add must not keep
// the slot, which has no row if that was deleted. After an error, the rows of that page do not count.
type ChangeFeed func(add func(row *Slot, deleted, expired bool), yield func(revision uint64, reset bool, err error) bool)

// Watch returns the changes of the table after a revision.
func (t *Table) Watch(ctx context.Context, on Executor, after uint64, bounds []Bound) ChangeFeed {
	return func(add func(*Slot, bool, bool), yield func(uint64, bool, error) bool) {
		w, err := t.watcher(ctx, on, after, bounds)
		if err != nil {
			yield(0, false, err)
			return
		}
		for page, err := range w.pages(ctx) {
			if err == nil {
				if err = t.readChanges(page.Changes, add); err != nil {
					yield(0, false, err)
					return
				}
			}
			if !yield(page.Revision, page.Reset, err) {
				return
			}
		}
	}
}

// EagerKey is the context key of quorate.WithoutPacing.
type EagerKey struct{}

// NewWatch returns the operation that publishes a table, which may be nil.
func NewWatch(table *Table, name, doc string) Operation {
	op := NewOperation(name, doc, false, reflect.TypeFor[watchStep](), reflect.TypeFor[Page](), func(view *Handle, _ any) (values.Value, error) {
		// Executors answer from their log, except where a step cannot wait.
		return values.Value{}, view.Failure(Errorf(CodeInvalid, "a watch must be the only call of an Execute, and needs a node or a quoratetest.Local"))
	})
	if table == nil {
		op.err = errors.New(zeroTable)
		return op
	}
	op.watch = &watchInfo{table: table}
	op.info.WatchedTable = table.name
	return op
}

// watchInfo is the part of an Operation that publishes a table.
type watchInfo struct {
	table *Table
	// show, if not nil, returns what is shown as JSON of the row behind a pointer.
	show func(row any) values.Value
	// needs is another operation that a user must be allowed to call, or "".
	needs string
}

// Watched returns the table that the operation publishes, or nil.
func (o *Operation) Watched() *Table {
	if o.watch == nil {
		return nil
	}
	return o.watch.table
}

// ShowAs makes a watch show its rows in JSON as the results of a function, and only to users who may also call another operation.
func (o *Operation) ShowAs(show func(row any) values.Value, needs string) {
	o.watch.show, o.watch.needs = show, needs
}

// watchStep is the arguments of a watch.
type watchStep Step

// ReadStep returns the step in the arguments of a watch, and the keys in it that the user of the view may read.
func (o *Operation) ReadStep(view *Handle, args [][]byte) (step Step, keys acl.Ranges, err error) {
	decoded, err := o.decode(args)
	if err != nil {
		return step, nil, ArgsError(err)
	}
	step = Step(decoded.(watchStep))
	err = RunView(view, func() error {
		view.CheckOperation(o.name, false)
		if o.watch.needs != "" {
			view.CheckOperation(o.watch.needs, false)
		}
		within := prefixRange(o.watch.table.prefix)
		within.raiseStart(step.Start)
		within.lowerEnd(step.End)
		keys = view.readable(o.watch.table, within)
		keys = append(keys, view.otherDatabases(o.watch.table.name, step)...)
		return nil
	})
	return step, keys, err
}

// unpublishedName is the name of the watch of a table that no operation publishes. No operation can have
// it, so it cannot be called from another process.
const unpublishedName = "Table.Watch"

// watcher is a watch under way.
type watcher struct {
	on   Executor
	op   *Operation
	step Step
	// shapes has the table as the watcher reads it.
	shapes *shape.Calls
	// affinity has no node unless the step asks for more rows.
	affinity Affinity
	// follow is false if the watch ends when it has reached the present.
	follow bool
	// yielded is when the last page was yielded. While it is zero, the next one is, even if it is empty.
	yielded time.Time
	// starting is set until the first page of a Table.Watch, which a program may begin while its node starts.
	starting bool
	// served is set once a step has succeeded.
	served bool
}

func (t *Table) watcher(ctx context.Context, on Executor, after uint64, bounds []Bound) (*watcher, error) {
	service := on.Service()
	w := &watcher{on: on, step: Step{After: after, Eager: ctx.Value(EagerKey{}) != nil}, follow: true, yielded: time.Now(), starting: true}
	view := &Handle{service: service}
	err := RunView(view, func() error {
		within := t.open(view).keyRange(view, bounds)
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
	stepTimeout = 3 * StepWaitMax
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
func (w *watcher) pages(ctx context.Context) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		for {
			listing := len(w.step.From) > 0
			page, err := w.next(ctx)
			if err != nil {
				if !yield(Page{}, err) || ctx.Err() != nil || !isRetryable(err) {
					return
				}
				continue
			}
			last := page.Current && !w.follow
			if len(page.Next) > 0 {
				page.Revision = 0
			}
			if len(page.Changes) > 0 || page.Reset || listing || last || w.step.Eager || time.Since(w.yielded) >= quietMax {
				if !yield(page, nil) || last {
					return
				}
				w.yielded = time.Now()
			}
		}
	}
}

// isRetryable reports whether a later step may succeed after an error.
func isRetryable(err error) bool {
	code := CodeOf(err)
	return code == CodeUnavailable || code == CodeOverloaded
}

// next makes the next step, with retries.
func (w *watcher) next(ctx context.Context) (Page, error) {
	var failingSince, firstError time.Time // when the first step that failed began and ended
	for ctx.Err() == nil {
		began := time.Now()
		page, err := w.try(ctx)
		if err == nil && w.step.After > 0 && len(w.step.From) == 0 && w.hasOlderRows(page.Changes) {
			w.step.After = 0 // as if the log did not reach back
			continue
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
	return Page{}, ctx.Err()
}

// hasOlderRows reports whether changes have a row from before a migration that the watcher's release no longer has.
func (w *watcher) hasOlderRows(changes []byte) bool {
	oldest := w.op.watch.table
	for oldest.previous != nil {
		oldest = oldest.previous
	}
	for oldest.version > 1 && len(changes) > 0 {
		c, rest, ok := ReadChange(changes)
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
func (w *watcher) advance(page *Page) {
	w.step.After, w.step.From, w.step.Unpaid = page.Revision, page.Next, page.Unpaid
	w.starting = false
	if len(page.Next) == 0 {
		w.affinity = Affinity{}
	}
	if w.step.Eager {
		w.step.Wait = eagerWait
	} else if w.follow {
		w.step.Wait = StepWaitMax
	}
}

// try makes the step once.
func (w *watcher) try(ctx context.Context) (page Page, err error) {
	call := Call{Op: w.op}
	if call.Raw.Args, err = w.op.Encode(reflect.ValueOf(watchStep(w.step))); err != nil {
		return page, err
	}
	call.Raw.Shapes, call.Raw.Database = w.shapes, w.op.database
	call.Raw.StepWait = max(w.step.Wait, time.Second) // a step that does not wait may read the log for as long
	ctx, cancel := context.WithTimeoutCause(WithAffinity(ctx, &w.affinity), stepTimeout, &StepTimeout{Watch: ctx})
	defer cancel()
	err = w.on.Run(ctx, call, &page)
	if e, coded := Hooks.ErrorOf(err); coded != nil && coded == err && errors.Is(e.Cause, context.DeadlineExceeded) {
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

// readChanges decodes the changes of a page, as ChangeFeed describes.
func (t *Table) readChanges(data []byte, add func(row *Slot, deleted, expired bool)) error {
	view := new(Handle)
	return RunView(view, func() error {
		for len(data) > 0 {
			c, rest, ok := ReadChange(data)
			if !ok || !bytes.HasPrefix(c.Key, []byte(t.prefix)) {
				return Errorf(CodeInternal, "the changes of table %s are malformed", t.name)
			}
			data = rest
			row := t.decodeKey(view, c.Key)
			if !c.Deleted && t.dropsRows {
				c.Value = t.current(view, c.Key, c.Value)
				c.Deleted = c.Value == nil
			}
			if !c.Deleted {
				t.readRow(view, c.Key, c.Value, row)
			}
			add(row, c.Deleted, c.Expired)
			row.Release()
		}
		return nil
	})
}

// WatchEncoded yields the changes after a revision, from the first key of the table up to a key of the state.
func (t *Table) WatchEncoded(ctx context.Context, on Executor, after uint64, end []byte) iter.Seq2[Page, error] {
	w, err := t.watcher(ctx, on, after, nil)
	if err != nil {
		return func(yield func(Page, error) bool) { yield(Page{}, err) }
	}
	w.step.End = end
	return w.pages(ctx)
}

// WatchJSON calls yield with the changes of the table until that returns false. The first call comes immediately. It
// returns the first error that Watch would yield.
func (t *Table) WatchJSON(ctx context.Context, on Executor, options JSONWatch, yield func(JSONChanges) bool) error {
	prefix, err := t.prefixBound(options.Prefix)
	if err != nil {
		return err
	}
	w, err := t.watcher(ctx, on, options.After, prefix)
	if err != nil {
		return err
	}
	w.follow, w.yielded, w.starting = options.Follow, time.Time{}, false
	for page, err := range w.pages(ctx) {
		if err != nil {
			return err
		}
		changes := JSONChanges{Revision: page.Revision, Reset: page.Reset}
		changes.Rows, err = t.changesJSON(page.Changes, options.ShowKey, w.op.watch.show)
		if err != nil || !yield(changes) {
			return err
		}
	}
	return nil
}

// prefixBound returns the bounds for the keys of the table that begin with a text. The table may be nil.
func (t *Table) prefixBound(prefix string) ([]Bound, error) {
	if prefix == "" || t == nil {
		return nil, nil
	}
	key := reflect.New(t.keyType)
	switch kind := t.keyType.Kind(); {
	case kind == reflect.String:
		key.Elem().SetString(prefix)
	case kind == reflect.Slice && t.keyType.Elem().Kind() == reflect.Uint8:
		key.Elem().SetBytes([]byte(prefix))
	default:
		return nil, Errorf(CodeInvalid, "a prefix needs a table whose keys are strings")
	}
	return []Bound{{Kind: BoundPrefix, Key: key.Interface()}}, nil
}

// changesJSON converts the changes of a page to JSON. The functions get a pointer to a key or a row, and either may be nil.
func (t *Table) changesJSON(data []byte, showKey func(key any) bool, showRow func(row any) values.Value) ([]Change, error) {
	var converted []Change
	var text []byte // shared by all
	var failure error
	add := func(v values.Value, err error) []byte {
		from := len(text)
		if err == nil {
			text, err = v.AppendJSON(text)
		}
		if err != nil {
			failure = err
			return nil
		}
		return text[from:]
	}
	err := t.readChanges(data, func(row *Slot, deleted, expired bool) {
		if showKey != nil && !showKey(row.Key) {
			return
		}
		c := Change{Key: add(shown(row.Key)), Deleted: deleted, Expired: expired}
		if !deleted && showRow != nil {
			c.Value = add(showRow(row.Row), nil)
		} else if !deleted {
			c.Value = add(shown(row.Row))
		}
		converted = append(converted, c)
	})
	return converted, cmp.Or(err, failure)
}

// shown is values.Show for the key or row behind a pointer. It does not allocate common ones.
func shown(pointer any) (values.Value, error) {
	if value, ok := CommonValue(pointer); ok {
		return value, nil
	}
	return values.Show(reflect.ValueOf(pointer).Elem().Interface())
}
