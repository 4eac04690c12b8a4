package quorate

import (
	"cmp"
	"errors"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/engine"
)

// savepoint is a Tx at the beginning of Savepoint.
type savepoint struct {
	restore      func()
	nextExpiry   logtime.Time
	writtenBytes int
	squasher     squasher
	// outer is the number of savepoints around this one.
	outer int32
}

// beginSavepoint returns the zero savepoint if the call has ended.
func (t *Tx) beginSavepoint() (saved savepoint) {
	defer t.leave()
	if !t.enter() {
		return saved
	}
	saved = savepoint{t.state.Savepoint(), t.at.NextExpiry, t.writtenBytes, t.squasher, t.savepoints}
	t.squasher = squasher{at: t.writtenBytes}
	t.savepoints++
	return saved
}

var errOverlap = Errorf(CodeFailed, "Savepoint was called by two goroutines at once, so one could undo the writes of the other")

// endSavepoint returns an error if the call has ended or must fail.
func (t *Tx) endSavepoint(saved savepoint, undo bool) error {
	defer t.leave()
	if !t.enter() {
		return errEnded
	}
	t.savepoints--
	if t.savepoints != saved.outer {
		t.err = cmp.Or(t.err, error(errOverlap))
		return errOverlap
	}
	t.squasher = saved.squasher
	if undo {
		saved.restore()
		t.at.NextExpiry, t.writtenBytes = saved.nextExpiry, saved.writtenBytes
	}
	return nil
}

var errPanicked = errors.New("the function panicked")

// isolate implements the hook Isolate.
func (t *Tx) isolate(fn func() error) error {
	return t.Savepoint(func() (err error) {
		before := t.err
		defer func() {
			if p := recover(); p == engine.ErrAbandoned {
				panic(p)
			} else if p != nil {
				err, t.err = panicError(t.at.Operation, p), before
			}
		}()
		err = fn()
		if t.err != before { // fn has recovered from the failure of a table
			err, t.err = t.err, before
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
	// squash is nil until squashBytes were written.
	squash func() (freed int)
	// at is writtenBytes after the last squash.
	at int
}

// squash is called between two calls.
func (t *Tx) squash() {
	s := &t.squasher
	if t.writtenBytes-s.at < squashBytes {
		return
	}
	if s.squash != nil {
		t.writtenBytes -= s.squash()
	} else if state, ok := t.state.(interface{ Squasher() func() int }); ok {
		s.squash = state.Squasher()
	}
	s.at = t.writtenBytes
}
