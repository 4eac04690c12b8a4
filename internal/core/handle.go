package core

import (
	"cmp"
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

// Handle is a quorate.View, or the View in a quorate.Tx. It belongs to one call, and is never reused once user code has seen it.
// Each function by which user code reaches the state begins with
//
//	defer h.leave()
//	if !h.enter() {
//		return
//	}
//
// or calls use, and calls no other such function. So a use from any goroutine is complete before the call ends, or has no effect.
//
// A parameter named tx is the handle of a transaction, and one named view may be any. Users may compare handles.
type Handle struct {
	state   ReadState
	at      ApplyContext
	service *Service
	// lastTable is the last table that the service was found to list.
	lastTable *Table
	// err is the first failure of a table. It fails the operation even if that recovers from
	// the panic.
	err error
	// memory and context are nil until they are needed.
	memory  *memory
	context *callContext
	// Stored(v0.1.0): replay is nil unless the operation is replayed from a log of that release.
	replay *replay
	// migrates repeats that of the service, so that other services pay one comparison for migrations.
	migrates bool
	// skipsFailedRows makes computeEntries ignore the rows that cannot have an entry.
	skipsFailedRows bool
	// repairs allows writes to rows that cannot be decoded: see oldRow.
	repairs bool
	// ignoresInputs is set by the functions for package rows, whose writes must also work on a row in which members differ.
	ignoresInputs bool

	// usedLate is set once a use after the end has been reported.
	usedLate bool
	// returned is set once the function of a View or Update has returned: see RunFunction.
	returned bool
	// ended is set, with the lock, when the call has returned. A loop reads it without the lock.
	ended atomic.Bool
	// savepoints counts the calls of Savepoint that have not returned, and spans the open spans: see BeginSpan.
	savepoints, spans int32
	// mu guards the state, and all fields that change.
	mu sync.Mutex

	// The other fields are zero unless the handle is a transaction. outer is its *quorate.Tx, and writable its state.
	outer    any
	writable State
	// large is nil until the command has seen a large value. It is a pointer, so that a View stays comparable.
	large        *largeInputs
	resultBytes  int // of the calls of a TXN
	writtenBytes int
	squasher     squasher
	depth        int        // of nested calls; see descend
	rand         *rand.Rand // nil until Rand is called
	// searchedEntries counts the index entries that removeEntries has read.
	searchedEntries int
	attached        *attachedRef // see NoteAttached
	sleep           *Blocked     // see Sleep
	scheduled       *scheduleRun // nil unless the transaction is the run of a schedule
	writer          *writer      // nil if the code of the service makes the writes
}

// OpenView makes a zero handle the handle of a query. It shares the memory of a previous handle, which is zero or has
// ended. A handle that is its own previous handle is cleared first.
func (h *Handle) OpenView(previous *Handle, s *Service, state ReadState, at *ApplyContext) {
	if previous == h {
		*h = Handle{memory: h.memory}
	}
	h.state = state
	h.at = *at
	h.service = s
	h.migrates = s != nil && s.migrates
	h.memory = previous.ownMemory()
	if s == previous.service {
		h.lastTable = previous.lastTable
	}
}

// OpenTx is OpenView for the handle in a *quorate.Tx.
func (h *Handle) OpenTx(outer any, previous *Handle, s *Service, state State, at *ApplyContext) {
	h.OpenView(previous, s, state, at)
	h.outer, h.writable = outer, state
	h.memory.foundReady = h.memory.foundReady[:0]
}

// Tx returns the *quorate.Tx of the handle.
func (h *Handle) Tx() any { return h.outer }

// Service returns the service of the handle, which may be nil.
func (h *Handle) Service() *Service { return h.service }

// State returns the state below the handle.
func (h *Handle) State() ReadState { return h.state }

// At returns the context of the call, to read or change it.
func (h *Handle) At() *ApplyContext { return &h.at }

// errEnded returns the error of a handle that is used after its call.
var errEnded = sharedError(CodeFailed, "the call has ended: its Tx, View and iterators can no longer be used")

// enter locks the handle, and reports whether its call is still running.
func (h *Handle) enter() bool {
	h.mu.Lock()
	h.at.Scope.noteUse()
	if h.ended.Load() {
		h.refuseLateUse()
	}
	return !h.ended.Load()
}

// refuseLateUse logs a late use. If that is a part of another call, it fails that call. It panics in the caller of a View or Update,
// who would otherwise take a table for empty, or a write for done. A goroutine that an operation has left behind must not end the node.
func (h *Handle) refuseLateUse() {
	h.reportLateUse()
	if h.returned || isInCall() {
		panic(failure{errEnded()})
	}
}

func (h *Handle) reportLateUse() {
	if !h.usedLate {
		h.usedLate = true
		h.at.Guard.LateUse(h.at.CallInfo())
	}
}

// use calls fn as one use of the handle, unless its call has ended.
func (h *Handle) use(fn func()) {
	defer h.leave()
	if h.enter() {
		fn()
	}
}

// leave unlocks the handle. It must be deferred.
func (h *Handle) leave() { h.unlock(recover()) }

// unlock unlocks the handle after a use, which has panicked unless p is nil. The panic continues only if a call will
// recover it. On a goroutine that the service has started it would end the process, so the call fails when it returns.
func (h *Handle) unlock(p any) {
	if p == nil {
		h.mu.Unlock()
		return
	}
	defer h.mu.Unlock()
	_, isFailure := p.(failure)
	if isLateUse := isFailure && h.returned && h.ended.Load(); isLateUse || h.at.Guard == nil || isInCall() {
		panic(p)
	}
	if p == ErrAbandoned {
		h.reportLateUse()
	}
	h.err = cmp.Or(h.err, panicError(h.at.Operation, p))
}

// Failure returns the error of a call whose function has returned err, which may be nil. The first failure of a table comes first.
func (h *Handle) Failure(err error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.context.hasTimedOut(err) {
		err = WithCause(panicError(h.at.Operation, ErrAbandoned), err)
	}
	return cmp.Or(h.err, err)
}

// End waits for the current use of the handle, refuses later uses, and returns why the call must fail, or nil. A handle
// without a guard, as from quoratetest.NewTx, stays usable.
func (h *Handle) End() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ended.Store(h.at.Guard != nil)
	if h.ended.Load() && h.context != nil {
		h.context.cancel()
	}
	if h.at.Scope != nil {
		h.leaveScope()
	}
	if h.err == nil && h.savepoints+h.spans > 0 {
		return Errorf(CodeFailed, "the call has ended while another goroutine was in its Savepoint, or in an operation of package kv or lease")
	}
	return h.err
}

// BeginSpan and EndSpan surround uses of a handle that are valid only together. A call that ends in between fails. A panic
// in between fails the call, and does not continue on a goroutine that the service has started.
func (h *Handle) BeginSpan() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.spans++
}

// EndSpan ends a span. It must be deferred.
func (h *Handle) EndSpan() {
	recovered := recover()
	h.mu.Lock()
	h.spans--
	h.unlock(recovered)
}
