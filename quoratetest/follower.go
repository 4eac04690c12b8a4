package quoratetest

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// Follower returns the same database as a program sees it on a follower of a busy cluster. Use it to find code that works
// only on the leader:
//
//   - The error of a command or of quorate.UpdateOnce arrives as it does from another node. errors.As finds none of your own
//     error types in it, and errors.Is does not call their Is methods.
//   - A function of Update that writes runs at least twice, as after a conflict. Only its last run counts.
//   - Functions run on snapshots, concurrently. Tx.Revision in a function is lower than the revision of its commit, and
//     concurrent functions can get the same number.
//   - A panic in a function propagates to the caller.
func (c *Local) Follower() quorate.DB { return follower{c} }

// follower is the result of Local.Follower.
type follower struct{ *Local }

// Execute implements quorate.Executor.
func (f follower) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	replies := f.Local.Execute(ctx, calls)
	if !anyWrites(f.service, calls) {
		return replies // a follower answers queries itself
	}
	for i := range replies {
		if replies[i].Revision > 0 { // the leader has executed the call
			replies[i].Err = transmitted(replies[i].Err)
		}
	}
	return replies
}

// Update implements quorate.DB.
func (f follower) Update(ctx context.Context, fn func(tx *quorate.Tx) error) error {
	if err := f.admitFunction(ctx); err != nil {
		return err
	}
	once := core.AcceptOnce(ctx)
	transaction, failed := f.runOnSnapshot(ctx, once, fn)
	if transaction != nil {
		transaction, failed = f.runOnSnapshot(ctx, once, fn)
	}
	if transaction == nil && (once == nil || quorate.CodeOf(failed) == quorate.CodeTooSlow) {
		return failed // there is nothing to commit or to cache
	}
	f.execute(0) // as if another transaction were committed meanwhile
	err := f.Local.Update(ctx, func(tx *quorate.Tx) error {
		if transaction == nil {
			return failed
		}
		err := statemachine.CommitTransaction(tx, transaction)
		if quorate.CodeOf(err) == statemachine.CodeConflict {
			return fn(tx) // between commands, so that no test depends on the luck of a retry
		}
		return err
	})
	if once == nil || ctx.Err() != nil {
		return err
	}
	return transmitted(err)
}

// runOnSnapshot runs a function, and returns what the leader needs to commit its writes, or nil. once may be nil.
func (f follower) runOnSnapshot(ctx context.Context, once *core.Once, fn func(tx *quorate.Tx) error) ([]byte, error) {
	actor := statemachine.Actor{Caller: quorate.CallerOf(ctx), TraceParent: quorate.TraceParentOf(ctx)}
	if once != nil {
		actor.ID = quorate.CallID(once.ID)
	}
	view := f.machine.View()
	defer view.Release()
	return f.machine.RunTransaction(view, 0, actor, func(tx *quorate.Tx) error {
		bridge.Handle(&tx.View).At().Optimistic = false // a Local has one release, and no record of shapes to wait for
		return fn(tx)
	})
}

// transmitted returns an error, which may be nil, as another node receives it.
func transmitted(err error) error {
	reply, unreadable := entry.ReadReply(entry.AppendReply(nil, quorate.Reply{Err: err}))
	if unreadable != nil {
		return unreadable
	}
	return reply.Err
}

// noteOwnTypes logs each error type of the service that the error of a command has, once. err may be nil.
func (c *Local) noteOwnTypes(operation string, err error) {
	if e, coded := err.(*quorate.Error); err == nil || coded && (e == nil || e.Code == quorate.CodePanicked) {
		return
	}
	if t := reflect.TypeOf(err); isOwnType(t) {
		if _, noted := c.notedTypes.LoadOrStore(t, true); !noted {
			c.mistakes.Error("errors.As finds this error type on the leader, but not on a follower or through a client: "+
				"use errors.Is, a code or Error.Value, and test with Local.Follower", "operation", operation, "type", t.String())
		}
	}
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		c.noteOwnTypes(operation, err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range err.Unwrap() {
			c.noteOwnTypes(operation, inner)
		}
	}
}

// isOwnType reports whether a caller might look for an error type with errors.As, and it is not *quorate.Error.
func isOwnType(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	module := reflect.TypeFor[quorate.Error]().PkgPath()
	return !slices.Contains([]string{"errors", "fmt", "context", module}, t.PkgPath()) && !strings.HasPrefix(t.PkgPath(), module+"/internal/")
}
