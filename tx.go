package quorate

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorate/quorate/internal/core"
)

// Reader is a *View or a *Tx.
type Reader interface{ handle() *core.Handle }

// View is an opaque snapshot of the state. It belongs to the call that received it, and so do its iterators. After that call has
// ended, reads find nothing and writes have no effect. The node logs such a late use, and another call that makes one fails.
type View core.Handle

func (v *View) handle() *core.Handle { return (*core.Handle)(v) }

// Caller returns the user for whom the operation runs, or "". See WithCaller.
func (v *View) Caller() string { return v.handle().Caller() }

// Now returns the clock of the cluster, by which rows expire. From one command to the next it never
// goes back, even if the leader changes or its clock is set. In a query it is approximate.
func (v *View) Now() time.Time { return v.handle().Now() }

// Revision returns the number of the last transaction in the snapshot. Each transaction increases
// it.
func (v *View) Revision() uint64 { return v.handle().At().Revision }

// Log returns the log of the node. Each line has the name of the operation, its caller, its call id and its trace id.
// A command that runs again logs again, and a line does not prove that its writes were committed.
func (v *View) Log() *slog.Logger { return v.handle().Log() }

// Context returns a context that ends with the call, and whose deadline is its time limit. An operation that returns
// the error of that deadline fails with CodeTooSlow. OperationOf, CallerOf, CallIDOf and TraceParentOf describe the call.
//
// The context is not derived from that of the caller, who may be on another machine.
func (v *View) Context() context.Context { return v.handle().Context() }

// Tx is a View that can write. It sees its own writes, which are committed atomically. If a method
// of a table fails, such as Put with a row over the limit, the transaction ends with that error.
type Tx struct{ View }

// Revision returns the number of this transaction. It is greater than the revision of every transaction
// whose writes this one can see, so it can serve as a fencing token.
func (t *Tx) Revision() uint64 { return t.handle().At().Revision }

// Savepoint runs fn and returns its error. If fn fails, only its writes are undone, and the
// transaction can continue.
func (t *Tx) Savepoint(fn func() error) (err error) { return t.handle().Savepoint(fn) }
