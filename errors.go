package quorate

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
)

// Code identifies a kind of error. Services define codes of their own.
type Code string

// Codes that map to an HTTP status and a prefix in the Redis protocol.
const (
	CodeInvalid          Code = "invalid"           // malformed arguments
	CodeTooLarge         Code = "too_large"         // over one of the limits
	CodeUnknownOperation Code = "unknown_operation" // not in the service
	CodeUnauthenticated  Code = "unauthenticated"   // no valid login
	CodeForbidden        Code = "forbidden"         // the caller lacks the right
	CodeNotFound         Code = "not_found"         // no such key or row
	CodeConflict         Code = "conflict"          // the state is not the expected one
	CodeWrongType        Code = "wrong_type"        // the key holds another kind of value
	CodeOverflow         Code = "overflow"          // the result does not fit an int64
	CodeIDReused         Code = "id_reused"         // the CallID belongs to a different call
	CodeTooStale         Code = "too_stale"         // the state is older than Stale allows
	CodeUnavailable      Code = "unavailable"       // no leader or no majority in time
	CodeOverloaded       Code = "overloaded"        // a queue is full; retry later
	CodeTooSlow          Code = "too_slow"          // the operation ran longer than TxTimeMax
	CodeFailed           Code = "failed"            // the operation returned an error without a code
	CodePanicked         Code = "panicked"          // the operation panicked
	CodeInternal         Code = "internal"          // an error inside the node
)

// CodeOf returns the code of err. It is "" for nil, and CodeInternal if err has no code.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return CodeInternal
}

// OutcomeUnknown reports whether a call that failed with err may have taken effect. It is false for
// errors that operations return: their writes are undone.
func OutcomeUnknown(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.OutcomeUnknown || e.Outcome != NotApplied && e.original == nil)
}

// Error describes why a call failed.
type Error struct {
	Code           Code
	Message        string
	Field          string // the invalid argument, such as "jobs[2].queue"
	Value          Value  // the value found instead of the expected one, for CodeConflict
	OutcomeUnknown bool   // if false, the call did not take effect and never will

	// Deprecated: Use the function OutcomeUnknown.
	Outcome Outcome
	// Deprecated: Leader is empty, because each node forwards calls to the leader.
	Leader string

	cause error  // never leaves this process
	wraps string // digests of the errors that it wraps; see errors_wrap.go
	// original is the error of which this one is a copy with Outcome set. Then only OutcomeUnknown counts.
	original *Error
}

// Errorf returns an error with a code, for commands and queries to return. It formats as fmt.Errorf does,
// and wraps the operands of %w. If any wrapped error has an unknown outcome, so does the returned error.
//
// A caller can test for the error with errors.Is, even if the operation has wrapped it:
//
//	var ErrEmpty = quorate.Errorf("empty", "the queue is empty")
func Errorf(code Code, format string, args ...any) *Error {
	if !slices.ContainsFunc(args, func(arg any) bool { _, ok := arg.(error); return ok }) {
		// This saves an allocation. If it passed args itself, go vet would refuse %w in callers.
		return &Error{Code: code, Message: fmt.Sprintf(format, args[0:]...)}
	}
	formatted := fmt.Errorf(format, args...)
	wrapped := unwrapAll(formatted)
	e := &Error{Code: code, Message: formatted.Error(), OutcomeUnknown: slices.ContainsFunc(wrapped, OutcomeUnknown)}
	switch {
	case len(wrapped) == 1:
		e.cause = wrapped[0]
	case len(wrapped) > 1:
		e.cause = formatted
	}
	e.wrap(wrapped)
	return e
}

// Error returns the message, or the code if there is none.
func (e *Error) Error() string {
	if e.Message == "" {
		return string(e.Code)
	}
	return e.Message
}

// Unwrap returns the cause, if it is known in this process. The cause of a command's error is known
// only on the leader, so inspect such an error with errors.Is and CodeOf rather than errors.As.
func (e *Error) Unwrap() error {
	if e == nil {
		return nil
	}
	return e.cause
}

// argsError returns an error about the arguments of a call as an *Error. One without a code, such
// as of Validate, is of CodeInvalid.
func argsError(err error) error {
	if err == nil {
		return nil
	}
	code := CodeInvalid
	coded, ok := errors.AsType[*Error](err)
	if ok {
		code = coded.Code
	}
	if e, ok := errors.AsType[*args.Error](err); ok {
		invalid := &Error{Code: code, Message: e.Message, Field: e.Field}
		if p, ok := errors.AsType[*gotype.Panic](err); ok {
			invalid.cause = p
		}
		return invalid
	}
	if ok && err == error(coded) {
		return err
	}
	return flatten(err, CodeInvalid)
}

// replicableError returns the error of an operation as it can be remembered and sent.
func replicableError(err error) error {
	if err == nil {
		return nil
	}
	sent := flatten(err, CodeFailed)
	sent.OutcomeUnknown, sent.Outcome = false, NotApplied
	sent.Field = "" // cached replies have none either
	return sent
}
