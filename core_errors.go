package quorate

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
	coreCodeInvalid          = "invalid"
	coreCodeTooLarge         = "too_large"
	coreCodeUnknownOperation = "unknown_operation"
	coreCodeForbidden        = "forbidden"
	coreCodeNotFound         = "not_found"
	coreCodeConflict         = "conflict"
	coreCodeOverflow         = "overflow"
	coreCodeUnavailable      = "unavailable"
	coreCodeOverloaded       = "overloaded"
	coreCodeTooSlow          = "too_slow"
	coreCodeFailed           = "failed"
	coreCodePanicked         = "panicked"
	coreCodeInternal         = "internal"
)

// ErrorFields has all fields of a quorate.Error, which documents them. An error of this package with a code is a *quorate.Error.
type coreErrorFields struct {
	Code, Message, Field string
	Value                values.Value
	OutcomeUnknown       bool
	Outcome              uint8
	Leader, Wraps        string
	Cause, Original      error
}

// Err returns a new error with the fields.
func (e coreErrorFields) Err() error { return coreHooks.NewError(e) }

// Errorf is quorate.Errorf.
func coreErrorf(code, format string, args ...any) error {
	return coreHooks.Coded(code, fmt.Errorf(format, args...))
}

// sharedError returns a function that always returns the same error. A variable would be initialized before the Hooks are.
func sharedError(code, message string) func() error {
	return sync.OnceValue(coreErrorFields{Code: code, Message: message}.Err)
}

// CodeOf is quorate.CodeOf.
func coreCodeOf(err error) string {
	if err == nil {
		return ""
	}
	if e, coded := coreHooks.ErrorOf(err); coded != nil {
		return e.Code
	}
	return coreCodeInternal
}

// ArgsError returns an error about the arguments of a call with a code. That is CodeInvalid unless the error, such as
// one of Validate, has another.
func coreArgsError(err error) error {
	if err == nil {
		return nil
	}
	fields, coded := coreHooks.ErrorOf(err)
	if e, ok := errors.AsType[*args.Error](err); ok {
		invalid := coreErrorFields{Code: coreCodeInvalid, Message: e.Message, Field: e.Field}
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
	return coreHooks.Flatten(err, coreCodeInvalid).Err()
}

// ReplicableError returns the error of an operation as it can be cached and sent; nil for nil.
func coreReplicableError(err error) error {
	if err == nil {
		return nil
	}
	sent := coreHooks.Flatten(err, coreCodeFailed)
	sent.OutcomeUnknown, sent.Outcome = false, 0
	sent.Field = "" // cached replies have none either
	return sent.Err()
}

// WithCause returns a copy of a *quorate.Error in which errors.Is also finds a cause, within this process. It returns
// any other error as it is, and each one if the cause is nil.
func coreWithCause(err, cause error) error {
	if err == nil || cause == nil {
		return err
	}
	e, coded := coreHooks.ErrorOf(err)
	if err != coded {
		return err
	}
	e.Cause = errors.Join(e.Cause, cause)
	return e.Err()
}
