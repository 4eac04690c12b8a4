package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/quorate/quorate/internal/types/gotype"
)

// fail ends the transaction or query with an error, which has a code.
func (h *Handle) fail(err error) {
	// Stored(v0.1.0): only the replay of a log of that release has such a state.
	if state, ok := h.state.(ReplayState); ok {
		state.Failed(err)
	}
	h.err = cmp.Or(h.err, err)
	panic(failure{err})
}

// fault ends it because of a mistake in the service or damage to the state. As with a panic, the
// details stay in this process.
func (h *Handle) fault(format string, args ...any) {
	h.fail(ErrorFields{Code: CodePanicked, Message: "a table cannot be used", Cause: fmt.Errorf("quorate: "+format, args...)}.Err())
}

// failure is the panic by which a method of a table ends the transaction.
type failure struct{ err error }

// Error is the message of the panic in a test that calls Apply directly.
func (f failure) Error() string {
	if e, _ := Hooks.ErrorOf(f.err); e.Code == CodePanicked && e.Cause != nil { // its message hides the details
		return e.Cause.Error()
	}
	return f.err.Error()
}

// detailed returns the error for the caller of a function, who is in the process of a node and may see the details.
func (f failure) detailed() error {
	local, _ := Hooks.ErrorOf(f.err)
	local.Message = f.Error()
	return local.Err()
}

// asFailure returns the failure that a panic stands for, if any. An adapter of a key fails by a panic.
func asFailure(p any) (failure, bool) {
	if err, ok := p.(*gotype.Error); ok {
		return failure{Errorf(CodeInvalid, "a key is not valid: %w", err)}, true
	}
	failed, ok := p.(failure)
	return failed, ok
}

// RunView runs a function on a view, which may be that of a transaction. It returns why the
// transaction cannot be committed, or nil.
//
//go:noinline // isInCall looks for its frame
func RunView(view *Handle, fn func() error) (err error) {
	defer recoverFailure(&err)
	err = fn()
	if failed := view.Failure(nil); failed != nil { // fn has recovered it, or is another RunView
		return failure{failed}.detailed()
	}
	return view.Failure(err)
}

// RunFunction is RunView for the function that a program has passed to View or Update. Once that has returned and the call has
// ended, each use of the handle panics.
func RunFunction(view *Handle, fn func() error) error {
	return RunView(view, func() error {
		err := fn()
		view.mu.Lock()
		defer view.mu.Unlock()
		// A function that gives up at a deadline cannot wait for its goroutines, whose next use would then end the process.
		gaveUp := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
			view.at.Parent != nil && view.at.Parent.Err() != nil || view.at.TimeMax > 0 && time.Since(view.at.Began) >= view.at.TimeMax
		view.returned = !gaveUp
		return err
	})
}

func recoverFailure(err *error) {
	if p := recover(); p != nil {
		failed, ok := asFailure(p)
		if !ok {
			panic(p)
		}
		*err = failed.detailed()
	}
}

// attempt returns the failure of a conversion, instead of ending the transaction or query. fn must not write.
func (h *Handle) attempt(fn func()) (err error) {
	before := h.err
	defer func() { h.err = before }()
	defer recoverFailure(&err)
	fn()
	return nil
}

// isInCall reports whether the current goroutine is inside Operation.Run or RunView, which recover the failures of tables.
// Go has no state for each goroutine, so isInCall searches the stack for the addresses of those two functions. That is
// slow, and happens only after a panic or a late use of a handle.
func isInCall() bool {
	stack := make([]uintptr, 64)
	depth := runtime.Callers(0, stack)
	for depth == len(stack) {
		stack = make([]uintptr, 8*depth)
		depth = runtime.Callers(0, stack)
	}
	run := entryOf((*Operation).Run)
	runView := entryOf(RunView)
	for frames := runtime.CallersFrames(stack[:depth]); ; {
		frame, more := frames.Next()
		if frame.Entry == run || frame.Entry == runView {
			return true
		}
		if !more {
			return false
		}
	}
}

// entryOf returns the runtime.Frame.Entry that a function has on a stack, provided that it is never inlined.
func entryOf(function any) uintptr {
	return runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Entry()
}

// panicError returns the error of an operation that is panicking with p. Its message does not have the text of the panic,
// which is not meant for callers.
func panicError(operation string, p any) error {
	if failed, ok := asFailure(p); ok {
		return ReplicableError(failed.err)
	}
	if p == ErrAbandoned {
		return Errorf(CodeTooSlow, "operation %s took too long", operation)
	}
	return ErrorFields{Code: CodePanicked, Message: "operation " + operation + " panicked", Cause: fmt.Errorf("%v\n%s", p, debug.Stack())}.Err()
}
