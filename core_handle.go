package quorate

import (
	"cmp"

	"github.com/quorate/quorate/internal/engine"
)

// A View or Tx is the handle of one call, and is never reused once user code has seen it. Each exported function that uses
// the state begins with
//
//	defer view.leave()
//	if !view.enter() {
//		return
//	}
//
// and calls no other such function. So a use from any goroutine is complete before the call ends, or has no effect.

// errEnded is the error of a handle that is used after its call.
var errEnded = Errorf(CodeFailed, "the call has ended: its Tx, View and iterators can no longer be used")

// enter locks the handle, and reports whether its call is still running.
func (v *View) enter() bool {
	v.mu.Lock()
	if v.ended {
		v.refuseLateUse()
	}
	return !v.ended
}

// refuseLateUse logs a late use. If that is a part of another call, it fails that call.
func (v *View) refuseLateUse() {
	v.reportLateUse()
	if isInCall() {
		panic(failure{errEnded})
	}
}

func (v *View) reportLateUse() {
	if !v.usedLate {
		v.usedLate = true
		v.at.Guard.LateUse(v.at.CallInfo())
	}
}

// leave unlocks the handle. It must be deferred.
func (v *View) leave() { v.unlock(recover()) }

// unlock unlocks the handle after a use, which has panicked unless p is nil. The panic continues only if a call will
// recover it. On a goroutine that the service has started it would end the process, so the call fails when it returns.
func (v *View) unlock(p any) {
	if p == nil {
		v.mu.Unlock()
		return
	}
	defer v.mu.Unlock()
	if v.at.Guard == nil || isInCall() {
		panic(p)
	}
	if p == engine.ErrAbandoned {
		v.reportLateUse()
	}
	v.err = cmp.Or(v.err, panicError(v.at.Operation, p))
}

// failure returns the error of a call whose function has returned err, which may be nil. The first failure of a table comes first.
func (v *View) failure(err error) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.context.hasTimedOut(err) {
		err = withCause(panicError(v.at.Operation, engine.ErrAbandoned), err)
	}
	return cmp.Or(v.err, err)
}

// end waits for the current use of the handle, refuses later uses, and returns why the call must fail, or nil. A handle
// without a guard, as from quoratetest.NewTx, stays usable.
func (v *View) end() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.ended = v.at.Guard != nil
	if v.ended && v.context != nil {
		v.context.cancel()
	}
	if v.err == nil && v.savepoints+v.spans > 0 {
		return Errorf(CodeFailed, "the call has ended while another goroutine was in its Savepoint, or in an operation of package kv or lease")
	}
	return v.err
}

// beginSpan implements the hook BeginSpan.
func (v *View) beginSpan() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.spans++
}

// endSpan implements the hook EndSpan.
func (v *View) endSpan() {
	v.mu.Lock()
	v.spans--
	v.unlock(recover())
}

// guardedAlloc implements the hook Alloc. The memory of a handle that has ended belongs to the next call.
func (v *View) guardedAlloc(size int) []byte {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.ended {
		return make([]byte, 0, size)
	}
	return v.alloc(size)
}

// open implements the hook OpenView.
func (v *View) open(previous *View, s *Service, state engine.ReadState, at *engine.ApplyContext) {
	if previous == v {
		*v = View{memory: v.memory}
	}
	v.state = state
	v.at = *at
	v.service = s
	v.migrates = s != nil && s.migrates
	v.memory = previous.ownMemory()
	if s == previous.service {
		v.lastTable = previous.lastTable
	}
}

// open implements the hook OpenTx.
func (t *Tx) open(previous *View, s *Service, state engine.State, at *engine.ApplyContext) {
	if previous == &t.View {
		*t = Tx{View: View{memory: t.memory}}
	}
	t.View.open(previous, s, state, at)
	t.state = state
}
