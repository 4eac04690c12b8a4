package failure

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/values"
)

// The exit codes. Each has one meaning.
const (
	ExitOK          = 0
	ExitFailure     = 1   // the call or the node failed
	ExitUsage       = 2   // invalid command line or arguments
	ExitNotFound    = 3   // the key does not exist
	ExitUnavailable = 4   // no node answers, no leader, replicas too stale, or outcome unknown
	ExitConflict    = 6   // the state is not as expected
	ExitSLOMissed   = 8   // bench missed an objective of --slo
	ExitPermanent   = 9   // a restart does not help: see node.ErrPermanent
	ExitInterrupted = 130 // bench was interrupted
)

// CodeUsage is the error code of an invalid command line.
const CodeUsage quorate.Code = "usage"

// Problem is an error in JSON, with the same fields as over HTTP.
type Problem struct {
	Message string       `json:"error"`
	Code    quorate.Code `json:"code"`
	// Field is the invalid argument, if there is one.
	Field   string          `json:"field,omitempty"`
	Outcome string          `json:"outcome,omitempty"`
	Value   json.RawMessage `json:"value,omitempty"`
	// ID is the id of a write whose outcome is unknown.
	ID string `json:"id,omitempty"`
	// Warning has the notes of an import, which would otherwise be lines of their own.
	Warning string `json:"warning,omitempty"`
}

// Error is the error of a command, with its exit code.
type Error struct {
	Problem
	Exit int
	// Hint is a line of advice after the message. JSON omits it.
	Hint string
	// Current ends the message with the value that caused a conflict. JSON has that value in a field.
	Current string
	// Cause is the first error among the arguments of the message, or nil.
	Cause error
	// Logged is true if the log already has the message.
	Logged bool
}

// Error returns the message in one line.
func (f *Error) Error() string {
	return strings.NewReplacer(":\n  ", ": ", "\n  ", "; ", "\n", "; ").Replace(f.Message)
}

// Usage returns the failure of an invalid command line.
func Usage(format string, args ...any) *Error {
	return &Error{Problem: Problem{Message: fmt.Sprintf(format, args...), Code: CodeUsage}, Exit: ExitUsage, Cause: causeIn(args)}
}

// New returns the failure of a command that could not be completed.
func New(format string, args ...any) *Error {
	return &Error{Problem: Problem{Message: fmt.Sprintf(format, args...), Code: quorate.CodeFailed}, Exit: ExitFailure, Cause: causeIn(args)}
}

// OfOutput returns the failure for an error of standard output.
func OfOutput(err error) error {
	if err == nil {
		return nil
	}
	return New("write to standard output: %v", err)
}

// Unavailable returns the failure of a call that no node served.
func Unavailable(unknown bool, format string, args ...any) *Error {
	return &Error{
		Problem: Problem{Message: fmt.Sprintf(format, args...), Code: quorate.CodeUnavailable, Outcome: retry.Outcome(unknown)},
		Exit:    ExitUnavailable,
	}
}

// OfCall returns the failure for an error of a node or the client. It has an outcome if there
// could be doubt, as over HTTP.
func OfCall(e *quorate.Error, writes bool) *Error {
	p := Problem{Message: e.Error(), Code: e.Code, Field: e.Field}
	switch {
	case writes:
		p.Outcome = retry.Outcome(e.OutcomeUnknown)
	case IsTemporary(e.Code):
		p.Outcome = retry.Outcome(false) // a query changes nothing
	}
	if !writes {
		p.Message = retry.Reason(e)
	}
	if e.Value.Kind() != values.KindNone {
		p.Value = screen.JSONOf(e.Value)
	}
	return &Error{Problem: p, Exit: ExitOf(p)}
}

// ExitOf returns the exit code for the code and the outcome of an error.
func ExitOf(p Problem) int {
	if p.Outcome == retry.Outcome(true) {
		return ExitUnavailable
	}
	switch p.Code {
	case quorate.CodeNotFound:
		return ExitNotFound
	case quorate.CodeConflict:
		return ExitConflict
	case quorate.CodeUnavailable, quorate.CodeOverloaded, quorate.CodeTooStale:
		return ExitUnavailable
	case quorate.CodeInvalid, quorate.CodeTooLarge:
		return ExitUsage
	}
	return ExitFailure
}

// Print writes the failure as text or JSON.
func (f *Error) Print(w io.Writer, asJSON bool) {
	w = &screen.Terminal{File: w} // a message may quote anything, and is read by a person also in a file
	switch {
	case f.Logged:
	case asJSON:
		line, err := json.Marshal(f.Problem)
		if err == nil {
			fmt.Fprintf(w, "%s\n", line)
		}
	default:
		fmt.Fprintln(w, f.Error()+f.Current)
		if f.Hint != "" {
			fmt.Fprintln(w, f.Hint)
		}
	}
}

// causeIn returns the first error among the arguments of a message, or nil.
func causeIn(args []any) error {
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			return err
		}
	}
	return nil
}

// MayHaveBeenApplied reports whether f is the failure of a write of unknown outcome.
func (f *Error) MayHaveBeenApplied() bool { return f.Outcome == retry.Outcome(true) }

// IsTemporary reports whether another node, or the same one later, may serve the call.
func IsTemporary(code quorate.Code) bool {
	return code == quorate.CodeUnavailable || code == quorate.CodeOverloaded || code == quorate.CodeTooStale
}

// From returns err, or the failure of a command for it.
func From(err error) error {
	if f, ok := errors.AsType[*Error](err); ok {
		return f
	}
	return New("%v", err)
}
