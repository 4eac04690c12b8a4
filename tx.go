package quorate

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/engine"
)

// Reader is a *View or a *Tx.
type Reader interface{ view() *View }

// View is a snapshot of the state. It belongs to the call that received it, and so do its iterators. After that call has
// ended, reads find nothing and writes have no effect. The node logs such a late use, and another call that makes one fails.
type View struct {
	state   engine.ReadState
	at      engine.ApplyContext
	service *Service
	// lastTable is the last table that the service was found to list.
	lastTable *tableInfo
	// err is the first failure of a table. It fails the operation even if that recovers from
	// the panic.
	err error
	// memory and context are nil until they are needed.
	memory  *memory
	context *callContext
	// legacyReplay is nil unless the operation is replayed from a log of release v0.1.0.
	legacyReplay *replay
	// migrates repeats that of the service, so that other services pay one comparison for migrations.
	migrates bool
	// skipsFailedRows makes computeEntries ignore the rows that cannot have an entry.
	skipsFailedRows bool

	// ended is set when the call has returned, and usedLate once a later use has been reported.
	ended, usedLate bool
	// savepoints counts the calls of Savepoint that have not returned, and spans the open spans: see beginSpan.
	savepoints, spans int32
	// mu guards the state, and all fields of the View and its Tx that change: see handle.go.
	mu sync.Mutex
}

func (v *View) view() *View { return v }

// Caller returns the user for whom the operation runs, or "". See WithCaller.
func (v *View) Caller() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.ended {
		v.at.ReadCaller = true
	}
	return v.at.Caller
}

// Now returns the clock of the cluster, by which rows expire. From one command to the next it never
// goes back, even if the leader changes or its clock is set. In a query it is approximate.
func (v *View) Now() time.Time { return max(v.at.Clock, v.at.Time).Date(v.at.Offset) }

// Revision returns the number of the last transaction in the snapshot. Each transaction increases
// it.
func (v *View) Revision() uint64 { return v.at.Revision }

// Log returns the log of the node. Each line has the name of the operation, its caller, its call id and its trace id.
// A command that runs again logs again, and a line does not prove that its writes were committed.
func (v *View) Log() *slog.Logger {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.at.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return v.at.CallInfo().Log(v.at.Log)
}

// Context returns a context that ends with the call, and whose deadline is its time limit. An operation that returns
// the error of that deadline fails with CodeTooSlow. OperationOf, CallerOf, CallIDOf and TraceParentOf describe the call.
//
// The context is not derived from that of the caller, who may be on another machine.
func (v *View) Context() context.Context {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.context == nil {
		v.context = newCallContext(&v.at)
	}
	if v.ended {
		v.context.cancel()
	} else {
		v.at.ReadCaller = true
	}
	return v.context
}

// Tx is a View that can write. It sees its own writes, which are committed atomically. If a method
// of a table fails, such as Put with a row over the limit, the transaction ends with that error.
type Tx struct {
	View
	state        engine.State
	resultBytes  int // bytes of what the calls of a TXN came to
	writtenBytes int
	squasher     squasher
	depth        int        // of nested calls; see descend
	rand         *rand.Rand // nil until Rand is called
	// searchedEntries counts the index entries that removeEntry has read.
	searchedEntries int
	// repairs allows writes to rows that cannot be decoded: see oldRow.
	repairs bool
}

// Revision returns the number of this transaction. It is greater than the revision of every transaction
// whose writes this one can see, so it can serve as a fencing token.
func (t *Tx) Revision() uint64 { return t.at.Revision }

// Savepoint runs fn and returns its error. If fn fails, only its writes are undone, and the
// transaction can continue.
func (t *Tx) Savepoint(fn func() error) (err error) {
	saved := t.beginSavepoint()
	if saved.restore == nil {
		return errEnded
	}
	err = errPanicked // until fn returns
	defer func() { err = cmp.Or(t.endSavepoint(saved, err != nil), err) }()
	return fn()
}
