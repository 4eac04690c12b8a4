package args

import (
	"errors"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/types/gotype"
)

// Error says what is wrong with the arguments of a call.
type Error struct {
	Field   string // the argument, or a part of it such as "jobs[2].queue"; empty if it is none of them
	Message string
	cause   error
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the cause, such as the error of the service for an operation that it does not
// have.
func (e *Error) Unwrap() error { return e.cause }

// fieldBytesMax bounds Error.Field, which a caller may have made up: a longer one is left out.
const fieldBytesMax = 256

func errorf(field, format string, args ...any) *Error {
	if len(field) > fieldBytesMax {
		field = ""
	}
	return &Error{Field: field, Message: fmt.Sprintf(format, args...)}
}

// JoinPath returns the path of a field inside outer; an empty inner is outer itself.
func JoinPath(outer, inner string) string {
	if inner == "" {
		return outer
	}
	return outer + "." + inner
}

// PathError is an error in a part of an argument, such as [2].queue. Its message continues the name
// of that part: "is 7, not a bool".
type PathError struct {
	path string
	err  error
}

// Error implements error.
func (e *PathError) Error() string { return e.err.Error() }

// Unwrap returns the cause.
func (e *PathError) Unwrap() error { return e.err }

// AtPath prepends a step to the path of an error.
func AtPath(step string, err error) *PathError {
	inner, ok := errors.AsType[*PathError](err)
	if !ok {
		return &PathError{step, err}
	}
	if !strings.HasPrefix(inner.path, "[") {
		step += "." // also if the name is empty
	}
	return &PathError{step + inner.path, inner.err}
}

// FieldError returns the error of a field in JSON, or of a part of it.
func FieldError(err *PathError) error {
	return errorf(err.path, "field %.256q %v", err.path, err.err).withPanic(err.err)
}

// bodyError returns the error of a body in JSON, or of a field in it; nil for nil.
func bodyError(err error) error {
	if inner, ok := errors.AsType[*PathError](err); ok {
		return FieldError(inner)
	}
	if err != nil {
		return errorf("", "the body %v", err).withPanic(err)
	}
	return nil
}

// argumentError returns the error of an argument that has no name in its text.
func argumentError(name string, err error) error {
	inner := AtPath(name, err)
	return errorf(inner.path, "argument %.256s %v", inner.path, inner.err).withPanic(inner.err)
}

// withPanic keeps the panic of an unmarshaler in err, if there is one, for the log.
func (e *Error) withPanic(err error) *Error {
	if p, ok := errors.AsType[*gotype.Panic](err); ok {
		e.cause = p
	}
	return e
}
