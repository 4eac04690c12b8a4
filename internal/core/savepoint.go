package core

import (
	"cmp"
	"errors"

	"github.com/quorate/quorate/internal/base/logtime"
)

// Savepoint is quorate.Tx.Savepoint.
func (h *Handle) Savepoint(fn func() error) (err error) {
	saved := h.beginSavepoint()
	if saved.restore == nil {
		return errEnded()
	}
	err = errPanicked // until fn returns
	defer func() { err = cmp.Or(h.endSavepoint(saved, err != nil), err) }()
	return fn()
}

// savepoint is a transaction at the beginning of Savepoint.
type savepoint struct {
	restore      func()
	nextExpiry   logtime.Time
	writtenBytes int
	squasher     squasher
	// outer is the number of savepoints around this one.
	outer int32
}

// beginSavepoint returns the zero savepoint if the call has ended.
func (h *Handle) beginSavepoint() (saved savepoint) {
	defer h.leave()
	if !h.enter() {
		return saved
	}
	saved = savepoint{h.writable.Savepoint(), h.at.NextExpiry, h.writtenBytes, h.squasher, h.savepoints}
	h.squasher = squasher{at: h.writtenBytes}
	h.savepoints++
	return saved
}

var errOverlap = sharedError(CodeFailed, "Savepoint was called by two goroutines at once, so one could undo the writes of the other")

// endSavepoint returns an error if the call has ended or must fail.
func (h *Handle) endSavepoint(saved savepoint, undo bool) error {
	defer h.leave()
	if !h.enter() {
		return errEnded()
	}
	h.savepoints--
	if h.savepoints != saved.outer {
		h.err = cmp.Or(h.err, errOverlap())
		return errOverlap()
	}
	h.squasher = saved.squasher
	if undo {
		saved.restore()
		h.at.NextExpiry, h.writtenBytes = saved.nextExpiry, saved.writtenBytes
	}
	return nil
}

var errPanicked = errors.New("the function panicked")

// Isolate calls fn in a savepoint. If fn or a table fails, or fn panics, it returns that error, and the transaction can continue.
// No other goroutine may have the handle.
func (h *Handle) Isolate(fn func() error) error {
	return h.Savepoint(func() (err error) {
		before := h.err
		defer func() {
			if p := recover(); p == ErrAbandoned {
				panic(p)
			} else if p != nil {
				err, h.err = panicError(h.at.Operation, p), before
			}
		}()
		err = fn()
		if h.err != before { // fn has recovered from the failure of a table
			err, h.err = h.err, before
		}
		return err
	})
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
