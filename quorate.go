// Package quorate replicates the state of services that are written in Go. Their operations are
// durable and linearizable, and take effect exactly once.
//
// An operation is a struct with one method. Its fields are the arguments. A service lists the
// operations, and the tables that hold their data:
//
//	type Take struct{ Queue string }
//
//	var next = quorate.NewCounters[string]("next")
//
//	func (t Take) Apply(tx *quorate.Tx) (int64, error) { return next.Add(tx, t.Queue, 1), nil }
//
//	var Service = quorate.Define("tickets", next, quorate.Write[Take]("TAKE", "Take a ticket."))
//
// Package node runs a service on each machine of a cluster. Operations are called on a node, or on
// a client from package client:
//
//	ticket, err := quorate.Do(ctx, n, Take{Queue: "visa"})
//
// The leader runs a command and replicates what it wrote. A command is therefore ordinary code: it
// may read the clock, draw random numbers and change from release to release. However, it runs
// again if its writes were not committed, so it must have no other side effects.
//
// # Where to start
//
//   - Operations: [Command], [Query], [Write], [Read] and [Define]; [Errorf] for their errors.
//   - Data: [NewTable], [NewCounters] and [NewIndex], used with a [Tx] or a [View].
//   - Calls: [Do] and [Ask], with [Once], [Stale] and [Wait]; [DB] for functions as transactions.
//   - Changes: [Table.Watch] follows a table, and [Watch] allows that to clients. A [Trigger] reacts on the leader.
//   - Later releases: [Migrate], [Rename], [Move] and [Drop].
//   - Running it: package cli makes a whole program, package server runs a node with its APIs in your own program, and package
//     quoratetest tests a service.
//
// Everything that is marked as deprecated serves older programs. That includes Tx.Get, Tx.Set and Tx.Delete: use
// the methods of a Table.
//
// # Storing a row
//
// Use [Table.Put] unless the row expires, or is unrelated to the row that it replaces. Each method stores the row whether or
// not its key exists:
//
//	                     expiry     fields that only a newer release knows
//	Put                  removed    kept
//	PutWithExpiry        set        kept
//	Replace              kept       kept
//	Overwrite            removed    discarded
//	OverwriteWithExpiry  set        discarded
//
// # Types
//
// Arguments, results and rows are bools, numbers, strings, []byte, time.Time, time.Duration, Value,
// and pointers, slices, arrays, maps and structs of these. A key is a string, []byte, integer,
// bool, time or a struct of these, and is sorted field by field.
//
// Any other type, such as netip.Addr, big.Int or a decimal, needs methods like MarshalText and
// UnmarshalText, or an adapter: see [values.Register].
//
// In JSON, names are in snake case, times in RFC 3339, and durations like "1m30s". A type with
// MarshalJSON or MarshalText is shown by that method in all APIs; this never changes how it is stored.
//
// A field tagged json:"-" is neither shown nor stored, and a node logs a warning if it is exported.
// Add the tag quorate:"store" to store it, or quorate:"-" to omit it without a warning.
//
// An argument can have two tags: doc:"text" describes it, and default:"10" replaces the zero
// value, even if the caller passed 0 explicitly. In JSON and in the Redis protocol, an argument is
// required unless it has a default or is a pointer, list or map.
package quorate

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/values"
)

// Command is an operation that may write. Its exported fields are its arguments.
type Command[R any] interface {
	Apply(tx *Tx) (R, error) // an error undoes all its writes
}

// Query is an operation that only reads. Its exported fields are its arguments.
type Query[R any] interface {
	Read(view *View) (R, error)
}

// Validator is implemented by commands and queries that check their arguments. An Executor calls
// Validate before it runs a call. An error without a code becomes CodeInvalid. Code that calls
// Apply or Read directly gets neither this check nor the defaults of arguments.
type Validator interface {
	Validate() error
}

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

// DB is an Executor that also runs functions of this process in transactions. It is a node, or a
// Local of package quoratetest.
type DB interface {
	Executor
	// Update runs fn in a transaction and returns once its writes are committed. If fn
	// returns an error, Update undoes its writes and returns the same error.
	//
	// On the leader, fn runs between commands. On other nodes it runs on a snapshot, and again
	// if a row that it has read changes before its writes are committed. Use a Command for rows
	// that many callers change concurrently. Since fn may run again, it must have no other side
	// effects. It must also not call the DB.
	Update(ctx context.Context, fn func(tx *Tx) error) error
	// View runs fn on a snapshot with every write that was acknowledged before the call. The snapshot
	// can be read for 10 minutes.
	View(ctx context.Context, fn func(view *View) error, options ...Option) error
}

// Do runs a command and returns its result once a majority of the nodes has stored its writes on
// disk. It retries until ctx ends, or for 5 s if ctx has no deadline. The command takes effect at
// most once; after an error, OutcomeUnknown reports whether it may have.
func Do[R any](ctx context.Context, on Executor, cmd Command[R], options ...Option) (R, error) {
	var result R
	err := run(ctx, on, cmd, options, &result)
	return result, err
}

// Ask runs a query. It sees every write that was acknowledged before the call. It retries like Do.
func Ask[R any](ctx context.Context, on Executor, q Query[R], options ...Option) (R, error) {
	var result R
	err := run(ctx, on, q, options, &result)
	return result, err
}

// run calls a command or query, and sets what result points to.
func run(ctx context.Context, on Executor, operation any, options []Option, result any) error {
	call, err := guardedCall(ctx, on, operation, options)
	if err := on.Service().leaveSizeToNode(&call, err); err != nil {
		return err
	}
	if call.Caller == "" {
		call.Caller = CallerOf(ctx)
	}
	call.TraceParent = cmp.Or(call.TraceParent, TraceParentOf(ctx))
	return execute(ctx, on, call, result)
}

// execute runs one call, and sets what result points to.
func execute(ctx context.Context, on Executor, call Call, result any) error {
	replies := on.Execute(ctx, []Call{call})
	if len(replies) != 1 {
		return &Error{Code: CodeInternal, OutcomeUnknown: true, Message: "the executor did not answer"}
	}
	if call.raw.Revision != nil {
		*call.raw.Revision = replies[0].Revision
	}
	if err := replies[0].Err; err != nil {
		if _, ok := errors.AsType[*Error](err); !ok {
			err = &Error{Code: CodeInternal, OutcomeUnknown: true, Message: err.Error(), cause: err}
		}
		return err
	}
	value := replies[0].Value
	if call.op != nil {
		value, _ = call.op.info.Signature.Result.WithOwnNames(value)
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

// Option changes how one call runs.
type Option func(*Call)

// Once lets a caller retry a command safely, even from another process. For at least an hour, calls
// with the same id take effect once and get the same result. The result has the size limit of a row; a
// command with a larger result fails with CodeTooLarge.
//
// A retry gets the first reply even if Validate, in this release or a newer one, would now reject the
// command. For that reason, an invalid command with an id is rejected by the Executor, after it has looked
// up the id.
func Once(id CallID) Option { return func(c *Call) { c.ID = id } }

// Stale lets any node answer a query from its own state, without asking the leader, if that state
// is no older than age. If the state is older and the leader cannot be reached, the error has the
// code CodeTooStale.
//
// While a node can serve, the query sees each write that this node has acknowledged. If the node lacks such a write, the
// query waits for it or goes to the leader. A node that is cut off at that moment answers after two election timeouts.
func Stale(age time.Duration) Option { return func(c *Call) { c.StaleMax = max(age, 0) } }

// RevisionInto makes Do, Ask or View store the revision of the command, or of the state that the query has read. The
// revision is stored even if the operation returns an error. It is 0 if the cluster has not replied.
func RevisionInto(revision *uint64) Option {
	return func(c *Call) {
		*revision = 0
		c.raw.Revision = revision
	}
}

// CallID identifies a call across retries. Use a random string such as rand.Text(), or the
// Idempotency-Key of a request. It can be up to 96 bytes long.
type CallID string

// callerKey is the context key of the caller.
type callerKey struct{}

// WithCaller returns a context in which Do, Ask, Update and View act on behalf of a user. Operations
// see the name as View.Caller. It does not restrict the user's rights; use As in package auth for that.
func WithCaller(ctx context.Context, user string) context.Context {
	return context.WithValue(ctx, callerKey{}, user)
}

// CallerOf returns the user that WithCaller has set, or "".
func CallerOf(ctx context.Context) string {
	user, _ := ctx.Value(callerKey{}).(string)
	return user
}

// Call is a command or query with its arguments and options. Service.Call returns one.
type Call struct {
	Name     string        // of the operation
	ID       CallID        // chosen by the Executor if empty; see Once
	Caller   string        // see WithCaller; servers set it to the user of the client
	StaleMax time.Duration // see Stale
	// TraceParent is as for WithTraceParent. Servers set it to what the client has sent, and a wrapper may replace it.
	TraceParent string

	// Deprecated: Use StaleMax.
	Read time.Duration
	// Deprecated: Package client acknowledges the replies of its sessions itself.
	Settled uint64

	// op is the operation, if it has been looked up.
	op  *Operation
	raw engine.Raw
}

// Args returns the command or query, such as a Take, so that a wrapper can authorize it. For TXN,
// which runs several calls as one, it returns them as a []Call. It returns nil if the arguments
// cannot be decoded, for example because the caller's release has reordered them.
func (c Call) Args() any {
	if c.op == nil || c.op.decode == nil || c.raw.Guessed || c.op.service.checkShapes(&c) != nil {
		return nil
	}
	operation, err := c.op.decode(c.raw.Args)
	if err != nil {
		return nil
	}
	if calls, ok := operation.([]Call); ok {
		for i := range calls {
			calls[i].Caller = c.Caller
			calls[i].raw.Database = cmp.Or(calls[i].raw.Database, c.raw.Database)
		}
	}
	return operation
}

// Reply is the answer to a Call.
type Reply struct {
	Value    Value         // the result; of kind None after an error
	Revision uint64        // of the transaction, or of the state that a query read; 0 if unknown
	Age      time.Duration // upper bound on the age of that state, for a Stale query
	Err      error         // nil or an *Error

	// Deprecated: Use Revision.
	Index uint64
}

// Value is the type of results in all APIs. See package values.
type Value = values.Value

// Limits of one call. SizeLimit raises ArgsBytesMax and RowBytesMax.
const (
	TxTimeMax      = time.Second          // running time, during which other commands wait
	TxBytesMax     = 16 << 20             // all keys and rows written
	ArgsBytesMax   = 1 << 20              // all arguments
	CallIDBytesMax = 96                   // the CallID
	KeyBytesMax    = 4 << 10              // one key
	RowBytesMax    = ArgsBytesMax + 1<<10 // one row: the largest argument and some fields
	WaitMax        = 20 * time.Minute     // the option Wait; a call may be retried for 30 minutes in total
)
