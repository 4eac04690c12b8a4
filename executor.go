package quorate

import (
	"cmp"
	"context"
	"errors"
	"reflect"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/packed"
)

// Executor runs the operations of a service. It is a node, a client, or a wrapper that embeds an
// Executor to authorize, log or count calls.
//
// A wrapper should also have this method, which returns the Executor that it wraps:
//
//	Unwrap() Executor
//
// Packages httpapi, respapi and auth follow Unwrap to the node, and use the node's users, cluster id,
// member list and change notifications. If a wrapper implements one of the corresponding methods
// (Cluster, Ended, RESPAddrs, AwaitRevision and others), they use the wrapper's method. Calls always go
// through the wrapper.
type Executor interface {
	Service() *Service
	// Execute runs calls in order and returns one reply for each. It is not a transaction:
	// some calls may fail, and other callers' calls may run in between.
	Execute(ctx context.Context, calls []Call) []Reply
}

// DB is an Executor that also runs functions of this process in transactions. It is a node, a Server of
// package server, or a Local of package quoratetest.
type DB interface {
	Executor
	// Update runs fn in a transaction and returns once its writes are committed. If fn
	// returns an error, Update undoes its writes and returns the same error, with its type, on every node.
	//
	// On the leader, fn runs between commands. On other nodes it runs on a snapshot, and again
	// if a row that it has read or written changes or expires before its writes are committed.
	// Use a Command for rows that many callers change concurrently. Since fn may run again, it
	// must have no other side effects. On every node, Do and Update inside fn fail with CodeInvalid,
	// and so does Tx.Revision. Ask and View inside fn read the transaction.
	//
	// A change of the leader, the schema or the user's rights also repeats fn, and so do about 50,000 writes or expiries of other
	// keys. On every node, the caller gets CodeTooSlow only once fn has returned.
	Update(ctx context.Context, fn func(tx *Tx) error) error
	// View runs fn on a snapshot with every write that was acknowledged before the call. The snapshot
	// can be read until ctx ends, and for 10 minutes at most. Once ctx has ended, the next use of a table
	// ends fn, and errors.Is finds the error of ctx in the result, even if fn has returned nil.
	View(ctx context.Context, fn func(view *View) error, options ...Option) error
}

// Do runs a command and returns its result once a majority of the nodes has stored its writes on
// disk. It retries until ctx ends, or for 5 s if ctx has no deadline. The command takes effect at
// most once; after an error, OutcomeUnknown reports whether it may have.
//
// Inside a transaction of the same cluster, Do fails with CodeInvalid on the goroutine of the transaction and under Tx.Context.
// On a goroutine that the transaction has started, or under context.WithoutCancel of Tx.Context, it waits until the transaction
// has ended. If the transaction waits for it, the transaction fails with CodeTooSlow and Do with CodeInvalid. The same holds
// for a watch.
func Do[R any](ctx context.Context, on Executor, cmd Command[R], options ...Option) (R, error) {
	var result R
	err := run(ctx, on, cmd, options, &result)
	return result, err
}

// Ask runs a query. It sees every write that was acknowledged before the call. It retries like Do.
//
// Inside a command, trigger or Update, a node of the same cluster answers it from that transaction, like AskIn, and a client
// refuses it with CodeInvalid, unless it has the option Stale. That includes the goroutines that the transaction has started,
// and any goroutine under Tx.Context.
//
// Such a read has the caller and the rights of its own context, and the revision from before the transaction. With Wait it runs
// only once. If the transaction ends meanwhile, Ask runs again on the committed state, while DB.View fails with
// CodeUnavailable. In the function of an index or a migration, and in a marshaler, a read through a node fails with
// CodeInvalid, and so does the transaction.
//
// A query that keeps reading may run until the deadline of ctx, for at most a minute. If a lagging node has forwarded it to the
// leader, it continues there even if ctx is canceled.
func Ask[R any](ctx context.Context, on Executor, q Query[R], options ...Option) (R, error) {
	var result R
	err := run(ctx, on, q, options, &result)
	return result, err
}

// UpdateOnce is DB.Update with an id and a result. Like a command with Once, it can be retried safely, through any node
// and from another process: for at least an hour, calls with the same id take effect once, and return the
// result or error of the first call.
//
//	ticket, err := quorate.UpdateOnce(ctx, n, id, func(tx *quorate.Tx) (int64, error) {
//		return next.Add(tx, "visa", 1), nil
//	})
//
// A retry may skip fn, or run it and discard the run. Use only the returned result, not variables that fn has set. The
// result and the error are treated like a command's: see Once for the size limit, and test the error with errors.Is.
//
// A function has no arguments to compare, so if the same user passes a different function with the same id,
// that call also gets the first reply. With an empty id, each call takes effect.
//
// The argument on must be a node, a Server of package server or a Local of package quoratetest, or a wrapper that passes ctx to
// the Update of one of them.
func UpdateOnce[R any](ctx context.Context, on DB, id CallID, fn func(tx *Tx) (R, error)) (R, error) {
	var zero, result R
	err := updateOnce(ctx, on, id, &result, func(tx *Tx) (Value, error) {
		produced, err := fn(tx)
		if err != nil {
			return Value{}, err
		}
		return valueFrom(produced, core.ResultMaxMin)
	})
	if err != nil {
		return zero, err
	}
	return result, nil
}

// run calls a command or query, and sets what result points to.
func run(ctx context.Context, on Executor, operation any, options []Option, result any) error {
	calls, err := prepare(ctx, on, operation, options)
	if err != nil {
		return err
	}
	return execute(ctx, on, calls, result)
}

// prepare returns a slice with the call of a command or query. Its copies of the call are off the stack while the caller waits.
func prepare(ctx context.Context, on Executor, operation any, options []Option) ([]Call, error) {
	call, err := guardedCall(ctx, on, operation, options)
	if err := on.Service().core().LeaveSizeToNode(call.core(), err); err != nil {
		return nil, err
	}
	if call.Caller == "" {
		call.Caller = CallerOf(ctx)
	}
	call.TraceParent = cmp.Or(call.TraceParent, TraceParentOf(ctx))
	return []Call{call}, nil
}

// execute runs the only call of a slice, and sets what result points to.
func execute(ctx context.Context, on Executor, calls []Call, result any) error {
	op, revision := calls[0].core().Op, calls[0].core().Raw.Revision // an Executor may change the call
	calls[0].core().Raw.Packed = true
	replies := on.Execute(ctx, calls)
	if len(replies) != 1 {
		return &Error{Code: CodeInternal, OutcomeUnknown: true, Message: "the executor did not answer"}
	}
	if revision != nil {
		*revision = replies[0].Revision
	}
	if err := replies[0].Err; err != nil {
		if _, ok := errors.AsType[*Error](err); !ok {
			err = &Error{Code: CodeInternal, OutcomeUnknown: true, Message: err.Error(), cause: err}
		}
		return err
	}
	value := replies[0].Value
	if packed.IntoKnown(value, result) {
		return nil // only an unknown name can be that of a renamed field
	}
	if op != nil {
		value = op.Info().Signature.WithOwnNames(value)
	}
	return readResult(value, result)
}

// readResult sets what result points to.
func readResult(value Value, result any) error {
	if err := value.Into(result); err != nil {
		return &Error{Code: CodeInternal, OutcomeUnknown: true, Message: "the result of the call cannot be read: " + err.Error()}
	}
	return nil
}

// guardedCall is Service.Call under the guard of an Executor, if that is a node.
func guardedCall(ctx context.Context, on Executor, operation any, options []Option) (Call, error) {
	s, guard := on.Service(), core.GuardOf(on)
	value, err := core.StructValue(operation)
	if guard != nil && err == nil {
		if op := s.core().OperationOfType(value.Type()); op != nil && op.Info().UserCode&core.InCheck != 0 {
			return s.watchedCall(guard, core.CallInfo{Operation: op.Name(), Caller: CallerOf(ctx)}, operation, options)
		}
	}
	return s.Call(operation, options...)
}

// watchedCall is Service.Call with a time limit. Like the function of View, it runs on the goroutine of its caller.
func (s *Service) watchedCall(guard core.Guard, info core.CallInfo, operation any, options []Option) (call Call, err error) {
	if tooSlow := guard.Watch(info, func() { call, err = s.Call(operation, options...) }); tooSlow != nil {
		return refuse(call, tooSlow)
	}
	info.ID = string(call.ID)
	if err != nil {
		guard.Failed(info, err)
	} else if call.core().Raw.Refusal != nil {
		guard.Failed(info, call.core().Raw.Refusal)
	}
	return call, err
}

// updateOnce is UpdateOnce, and sets what result points to.
func updateOnce(ctx context.Context, on DB, id CallID, result any, fn func(tx *Tx) (Value, error)) error {
	resultType := reflect.TypeOf(result).Elem()
	err := core.CheckResult(resultType)
	if err != nil {
		return Errorf(CodeInvalid, "the result of the function: %v", err)
	}
	if len(id) > CallIDBytesMax {
		return core.IDError(string(id))
	}
	once := &core.Once{ID: string(id)}
	if id != "" {
		ctx = core.WithOnce(ctx, once)
	}
	err = on.Update(ctx, func(tx *Tx) error {
		if id != "" && !once.Accepted {
			return Errorf(CodeInvalid, "%T cannot update under an id: it must pass its context to a node", on)
		}
		produced, err := fn(tx)
		if err == nil {
			once.Produced = produced
		}
		return err
	})
	if _, coded := errors.AsType[*Error](err); err != nil && !coded {
		err = core.ReplicableError(err) // without an id, Update returns the error of fn as it is
	}
	if err != nil {
		return err
	}
	if id == "" {
		once.Result = once.Produced
	}
	value, _ := args.WithOwnNames(resultType, once.Result)
	return readResult(value, result)
}
