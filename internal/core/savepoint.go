package core

import (
	"cmp"
	"errors"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/types/index"
)

// savepoint is a call at the beginning of a part that can fail alone: the function of Savepoint, or a nested call. Each such
// part lies between save and settle, which both need the lock.
type savepoint struct {
	// restore undoes the writes of the part. It is nil if the part cannot write.
	restore      func()
	nextExpiry   logtime.Time
	writtenBytes int
	squasher     squasher
	err          error
	attached     *attachedRef
}

func (h *Handle) save(writes bool) savepoint {
	saved := savepoint{nil, h.at.NextExpiry, h.writtenBytes, h.squasher, h.err, h.attached}
	if writes {
		saved.restore = h.writable.Savepoint()
	}
	h.squasher = squasher{at: h.writtenBytes}
	return saved
}

// settle returns the error of a part that has returned err, and undoes the part if there is one. The first failure of a table
// comes first. The call can then continue, unless it must wait for an index or a migration and run again.
func (h *Handle) settle(saved savepoint, err error) error {
	if h.err != saved.err {
		err, h.err = h.report(h.at.Operation, ReplicableError(h.err)), saved.err
	}
	h.squasher = saved.squasher
	if err == nil {
		return nil
	}
	if saved.restore != nil {
		saved.restore()
	}
	h.at.NextExpiry, h.writtenBytes, h.attached = saved.nextExpiry, saved.writtenBytes, saved.attached
	if index.Awaited(err) {
		h.err = cmp.Or(h.err, ReplicableError(err))
	}
	return err
}

// ErrReported is a cause of the error of a panic that the guard already knows.
var ErrReported = errors.New("the panic was reported")

// report tells the guard of the error of a part, since the rest of the call may handle it. err may be nil.
func (h *Handle) report(operation string, err error) error {
	if err == nil || h.at.Guard == nil {
		return err
	}
	info := h.at.CallInfo()
	info.Operation = operation
	h.at.Guard.Failed(info, err)
	if CodeOf(err) == CodePanicked {
		return WithCause(err, ErrReported)
	}
	return err
}

// Savepoint is quorate.Tx.Savepoint.
func (h *Handle) Savepoint(fn func() error) (err error) {
	var (
		saved savepoint
		outer int32 // savepoints around this one
	)
	h.use(func() {
		saved, outer = h.save(true), h.savepoints
		h.savepoints++
	})
	if saved.restore == nil {
		return errEnded()
	}
	err = errPanicked // until fn returns
	defer func() { err = h.endSavepoint(saved, outer, err) }()
	defer func() {
		p := recover()
		if failed, ok := asFailure(p); ok {
			err = ReplicableError(failed.err)
			h.use(func() { h.err = cmp.Or(h.err, err) }) // an adapter of a key only panics
		} else if p != nil {
			panic(p)
		}
	}()
	return fn()
}

var (
	errPanicked = errors.New("the function panicked")
	errOverlap  = sharedError(CodeFailed, "Savepoint was called by two goroutines at once, so one could undo the writes of the other")
)

// endSavepoint returns the error of a Savepoint whose function has returned fnErr.
func (h *Handle) endSavepoint(saved savepoint, outer int32, fnErr error) (err error) {
	err = errEnded() // also if the call is abandoned
	h.mu.Lock()
	defer h.leave()
	if h.ended.Load() { // the call has failed for that, and the goroutine has not asked for this use
		return err
	}
	h.savepoints--
	if h.savepoints != outer {
		h.err = cmp.Or(h.err, errOverlap())
		return errOverlap()
	}
	return h.settle(saved, fnErr)
}

// Isolate is a Savepoint after which the transaction can always continue, also if fn panics or must wait for an index.
// No other goroutine may have the handle.
func (h *Handle) Isolate(fn func() error) (err error) {
	before := h.err
	defer func() {
		if p := recover(); p == ErrAbandoned {
			panic(p)
		} else if p != nil {
			err = panicError(h.at.Operation, p)
		}
		h.err = before
	}()
	return h.Savepoint(fn)
}

// squashBytes is after how many written bytes a squasher looks for rows that were written again.
const squashBytes = TxBytesMax / 16

// squasher counts a row once for TxBytesMax, however many calls of a script or a TXN write it. A few thousand changes of
// one collection would otherwise reach that limit. It forgets what older savepoints do not need, so each savepoint
// hides the squasher around it.
type squasher struct {
	// squash is nil until squashBytes were written. Without the pointer, a Handle could not be compared.
	squash *func() (freed int)
	// at is writtenBytes after the last squash.
	at int
}

// squash is called between two calls.
func (h *Handle) squash() {
	s := &h.squasher
	if h.writtenBytes-s.at < squashBytes {
		return
	}
	if s.squash != nil {
		h.writtenBytes -= (*s.squash)()
	} else if state, ok := h.state.(interface{ Squasher() func() int }); ok {
		s.squash = new(state.Squasher())
	}
	s.at = h.writtenBytes
}
