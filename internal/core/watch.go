package core

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/types/gotype"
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
				if err = t.readChanges(page.Changes, nil, add); err != nil {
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
	op := NewOperation(name, doc, false, reflect.TypeFor[watchStep](), reflect.TypeFor[watchstep.Page](), func(view *Handle, _ any) (values.Value, error) {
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
type watchStep watchstep.Step

// ReadStep returns the step in the arguments of a watch, and the keys in it that the user of the view may read.
func (o *Operation) ReadStep(view *Handle, raw *Raw) (step watchstep.Step, keys acl.Ranges, err error) {
	decoded, err := o.decode(raw.Args)
	if err != nil {
		return step, nil, ArgsError(err)
	}
	if !raw.OwnRows {
		if err := o.watch.table.checkWatchable(); err != nil {
			return step, nil, err
		}
	}
	step = watchstep.Step(decoded.(watchStep))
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

// readChanges decodes the changes of a page, as ChangeFeed describes. showKey, if not nil, gets a pointer to each key. A row
// for which it returns false is not decoded, so that no error can reveal that row.
func (t *Table) readChanges(data []byte, showKey func(key any) bool, add func(row *Slot, deleted, expired bool)) error {
	view := new(Handle)
	return RunView(view, func() error {
		for len(data) > 0 {
			c, rest, ok := watchstep.ReadChange(data)
			if !ok || !bytes.HasPrefix(c.Key, []byte(t.prefix)) {
				return Errorf(CodeInternal, "the changes of table %s are malformed", t.name)
			}
			data = rest
			row := t.decodeKey(view, c.Key)
			if showKey != nil && !showKey(row.Key) {
				row.Release()
				continue
			}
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
func (t *Table) WatchEncoded(ctx context.Context, on Executor, after uint64, end []byte) iter.Seq2[watchstep.Page, error] {
	w, err := t.watcher(ctx, on, after, nil)
	if err != nil {
		return func(yield func(watchstep.Page, error) bool) { yield(watchstep.Page{}, err) }
	}
	w.step.End = end
	return w.pages(ctx)
}

// WatchJSON calls yield with the changes of the table within some bounds, until that returns false. The first call comes
// immediately. It returns the first error that Watch would yield.
func (t *Table) WatchJSON(ctx context.Context, on Executor, options watchstep.JSONWatch, yield func(watchstep.JSONChanges) bool, bounds ...Bound) error {
	prefix, err := t.prefixBound(options.Prefix)
	if err != nil {
		return err
	}
	w, err := t.watcher(ctx, on, options.After, append(prefix, bounds...))
	if err != nil {
		return err
	}
	if err := t.checkWatchable(); err != nil {
		return err
	}
	w.follow, w.yielded, w.starting = options.Follow, time.Time{}, false
	w.getsJSON = gotype.MarshalsHidden(t.rowType) // only a node can run such a marshaler
	listing := false                              // the page before was not the last of its listing
	for page, err := range w.pages(ctx) {
		if err != nil {
			return err
		}
		changes := watchstep.JSONChanges{Revision: page.Revision, Reset: page.Reset}
		if w.getsJSON {
			changes.Rows, err = t.readShownChanges(page.Changes, options.ShowKey)
		} else {
			changes.Rows, err = t.changesJSON(page.Changes, options.ShowKey, w.op.watch.show)
		}
		if err != nil {
			return err
		}
		endsListing := listing && len(page.Next) == 0
		listing = len(page.Next) > 0
		endsWatch := page.Current && !options.Follow
		// A page whose rows ShowKey has all hidden would tell when others write.
		allHidden := len(page.Changes) > 0 && len(changes.Rows) == 0
		if allHidden && !page.Reset && !endsListing && !endsWatch && time.Since(w.yielded) < quietMax {
			w.dropped = true
			continue
		}
		if !yield(changes) {
			return nil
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
func (t *Table) changesJSON(data []byte, showKey func(key any) bool, showRow func(row any) values.Value) ([]watchstep.Change, error) {
	var converted []watchstep.Change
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
	err := t.readChanges(data, showKey, func(row *Slot, deleted, expired bool) {
		c := watchstep.Change{Key: add(shown(row.Key)), Deleted: deleted, Expired: expired}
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
	text, isString := pointer.(*string)
	if value, ok := CommonValue(pointer); ok && (!isString || utf8.ValidString(*text)) {
		return value, nil
	}
	return values.Show(reflect.ValueOf(pointer).Elem().Interface())
}
