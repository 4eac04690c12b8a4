package core

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// The codes of package quorate that the machinery uses.
const (
	CodeInvalid          = "invalid"
	CodeTooLarge         = "too_large"
	CodeUnknownOperation = "unknown_operation"
	CodeForbidden        = "forbidden"
	CodeNotFound         = "not_found"
	CodeConflict         = "conflict"
	CodeOverflow         = "overflow"
	CodeUnavailable      = "unavailable"
	CodeOverloaded       = "overloaded"
	CodeTooSlow          = "too_slow"
	CodeFailed           = "failed"
	CodePanicked         = "panicked"
	CodeInternal         = "internal"
)

// ErrorFields has all fields of a quorate.Error, which documents them. An error of this package with a code is a *quorate.Error.
type ErrorFields struct {
	Code, Message, Field string
	Value                values.Value
	OutcomeUnknown       bool
	Outcome              uint8
	Leader, Wraps        string
	Cause, Original      error
}

// Err returns a new error with the fields.
func (e ErrorFields) Err() error { return Hooks.NewError(e) }

// Errorf is quorate.Errorf.
func Errorf(code, format string, args ...any) error {
	return Hooks.Coded(code, fmt.Errorf(format, args...))
}

// sharedError returns a function that always returns the same error. A variable would be initialized before the Hooks are.
func sharedError(code, message string) func() error {
	return sync.OnceValue(ErrorFields{Code: code, Message: message}.Err)
}

// CodeOf is quorate.CodeOf.
func CodeOf(err error) string {
	if err == nil {
		return ""
	}
	if e, coded := Hooks.ErrorOf(err); coded != nil {
		return e.Code
	}
	return CodeInternal
}

// ArgsError returns an error about the arguments of a call with a code. That is CodeInvalid unless the error, such as
// one of Validate, has another.
func ArgsError(err error) error {
	if err == nil {
		return nil
	}
	fields, coded := Hooks.ErrorOf(err)
	if e, ok := errors.AsType[*args.Error](err); ok {
		invalid := ErrorFields{Code: CodeInvalid, Message: e.Message, Field: e.Field}
		if coded != nil {
			invalid.Code = fields.Code
		}
		if p, ok := errors.AsType[*gotype.Panic](err); ok {
			invalid.Cause = p
		}
		return invalid.Err()
	}
	if err == coded {
		return err
	}
	return Hooks.Flatten(err, CodeInvalid).Err()
}

// ReplicableError returns the error of an operation as it can be cached and sent; nil for nil.
func ReplicableError(err error) error {
	if err == nil {
		return nil
	}
	sent := Hooks.Flatten(err, CodeFailed)
	sent.OutcomeUnknown, sent.Outcome = false, 0
	sent.Field = "" // cached replies have none either
	return sent.Err()
}

// WithCause returns a copy of a *quorate.Error in which errors.Is also finds a cause, within this process. It returns
// any other error as it is, and each one if the cause is nil.
func WithCause(err, cause error) error {
	if err == nil || cause == nil {
		return err
	}
	e, coded := Hooks.ErrorOf(err)
	if err != coded {
		return err
	}
	e.Cause = errors.Join(e.Cause, cause)
	return e.Err()
}

// ErrAbandoned is the panic value of a state that is used after its command ran for too long, or
// after it was closed. Other commands run meanwhile, and the abandoned one has no effect.
var ErrAbandoned = errors.New("the call was abandoned because it took too long")

// ErrMemberUnreached is a cause of the refusal that a client returns if every member that it has reached refuses a
// call for its release, and another member could not be asked. A caller that knows that the cluster has served the
// operation should retry.
var ErrMemberUnreached = errors.New("a member that may accept the call could not be reached")

// fail ends the transaction or query with an error, which has a code.
func (h *Handle) fail(err error) {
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
func RunView(view *Handle, fn func() error) (err error) {
	defer recoverFailure(&err)
	err = fn()
	return view.Failure(err)
}

func recoverFailure(err *error) {
	if p := recover(); p != nil {
		failed, ok := asFailure(p)
		if !ok {
			panic(p)
		}
		local, _ := Hooks.ErrorOf(failed.err)
		local.Message = failed.Error()
		*err = local.Err()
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

// isInCall reports whether a function that recovers the failures of tables is on the stack. It is slow.
func isInCall() bool {
	stack := make([]uintptr, 64)
	depth := runtime.Callers(0, stack)
	for depth == len(stack) {
		stack = make([]uintptr, 8*depth)
		depth = runtime.Callers(0, stack)
	}
	prefix := modulePath + "/internal/core."
	for frames := runtime.CallersFrames(stack[:depth]); ; {
		frame, more := frames.Next()
		switch strings.TrimPrefix(frame.Function, prefix) {
		case "(*Operation).Run", "RunView":
			return true
		}
		if !more {
			return false
		}
	}
}

// panicError returns the error of an operation that is panicking with p. Its message does not have the text of the panic,
// which is not meant for callers.
func panicError(operation string, p any) error {
	if failed, ok := asFailure(p); ok {
		return ReplicableError(failed.err)
	}
	if p == ErrAbandoned {
		return Errorf(CodeTooSlow, "operation %s took too long; none of its writes were applied", operation)
	}
	return ErrorFields{Code: CodePanicked, Message: "operation " + operation + " panicked", Cause: fmt.Errorf("%v\n%s", p, debug.Stack())}.Err()
}
