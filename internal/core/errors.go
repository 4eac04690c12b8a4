package core

import (
	"errors"
	"fmt"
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
	CodeUnauthenticated  = "unauthenticated"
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
	// Wraps has the digests of the wrapped errors, and the reasons.
	Wraps string
	Cause error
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
	sent.OutcomeUnknown = false
	sent.Field = "" // cached replies have none either
	return sent.Err()
}

// awaitedCause is what index.Awaited looks for.
type awaitedCause interface {
	error
	Awaited()
}

// Transmitted returns a result of ReplicableError as it arrives from another node: without the errors that it wraps, which
// errors.Is finds by their text. Only the causes remain by which this node decides how to continue with the call.
func Transmitted(err error) error {
	e, coded := Hooks.ErrorOf(err)
	if err != coded || e.Cause == nil {
		return err
	}
	var kept []error
	if awaited, ok := errors.AsType[awaitedCause](e.Cause); ok {
		kept = append(kept, awaited)
	}
	if blocked, ok := errors.AsType[*Blocked](e.Cause); ok {
		kept = append(kept, &Blocked{Err: errors.New(blocked.Error()), Until: blocked.Until})
	}
	if e.Code == CodePanicked { // a test shows the stack
		kept = append(kept, errors.New(e.Cause.Error()))
	}
	e.Cause = errors.Join(kept...)
	return e.Err()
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
