package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/values"
)

// The exit codes. Each has one meaning.
const (
	exitOK          = 0
	exitFailure     = 1   // the call or the node failed
	exitUsage       = 2   // invalid command line or arguments
	exitNotFound    = 3   // the key does not exist
	exitUnavailable = 4   // no node answers, no leader, replicas too stale, or outcome unknown
	exitConflict    = 6   // the state is not as expected
	exitSLOMissed   = 8   // bench missed an objective of --slo
	exitPermanent   = 9   // a restart does not help: see node.ErrPermanent
	exitInterrupted = 130 // bench was interrupted
)

// codeUsage is the error code of an invalid command line.
const codeUsage quorate.Code = "usage"

// problem is an error in JSON, with the same fields as over HTTP.
type problem struct {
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

// failure is the error of a command, with its exit code.
type failure struct {
	problem
	exit int
	// hint is a line of advice after the message. JSON omits it.
	hint string
	// current ends the message with the value that caused a conflict. JSON has that value in a field.
	current string
	// cause is the first error among the arguments of the message, or nil.
	cause error
	// logged is true if the log already has the message.
	logged bool
}

// Error returns the message in one line.
func (f *failure) Error() string {
	return strings.NewReplacer(":\n  ", ": ", "\n  ", "; ", "\n", "; ").Replace(f.Message)
}

// usage returns the failure of an invalid command line.
func usage(format string, args ...any) *failure {
	return &failure{problem: problem{Message: fmt.Sprintf(format, args...), Code: codeUsage}, exit: exitUsage, cause: causeIn(args)}
}

// failed returns the failure of a command that could not be completed.
func failed(format string, args ...any) *failure {
	return &failure{problem: problem{Message: fmt.Sprintf(format, args...), Code: quorate.CodeFailed}, exit: exitFailure, cause: causeIn(args)}
}

// printed returns the failure for an error of standard output.
func printed(err error) error {
	if err == nil {
		return nil
	}
	return failed("write to standard output: %v", err)
}

// unavailable returns the failure of a call that no node served.
func unavailable(unknown bool, format string, args ...any) *failure {
	return &failure{
		problem: problem{Message: fmt.Sprintf(format, args...), Code: quorate.CodeUnavailable, Outcome: retry.Outcome(unknown)},
		exit:    exitUnavailable,
	}
}

// callFailure returns the failure for an error of a node or the client. It has an outcome if there
// could be doubt, as over HTTP.
func callFailure(e *quorate.Error, writes bool) *failure {
	p := problem{Message: e.Error(), Code: e.Code, Field: e.Field}
	switch {
	case writes:
		p.Outcome = retry.Outcome(e.OutcomeUnknown)
	case isTemporary(e.Code):
		p.Outcome = retry.Outcome(false) // a query changes nothing
	}
	if !writes {
		p.Message = retry.Reason(e)
	}
	if e.Value.Kind() != values.KindNone {
		p.Value = jsonOf(e.Value)
	}
	return &failure{problem: p, exit: exitOf(p)}
}

func exitOf(p problem) int {
	if p.Outcome == retry.Outcome(true) {
		return exitUnavailable
	}
	switch p.Code {
	case quorate.CodeNotFound:
		return exitNotFound
	case quorate.CodeConflict:
		return exitConflict
	case quorate.CodeUnavailable, quorate.CodeOverloaded, quorate.CodeTooStale:
		return exitUnavailable
	case quorate.CodeInvalid, quorate.CodeTooLarge:
		return exitUsage
	}
	return exitFailure
}

// print writes the failure as text or JSON.
func (f *failure) print(w io.Writer, asJSON bool) {
	w = &terminal{file: w} // a message may quote anything, and is read by a person also in a file
	switch {
	case f.logged:
	case asJSON:
		line, err := json.Marshal(f.problem)
		if err == nil {
			fmt.Fprintf(w, "%s\n", line)
		}
	default:
		fmt.Fprintln(w, f.Error()+f.current)
		if f.hint != "" {
			fmt.Fprintln(w, f.hint)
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

// mayHaveBeenApplied reports whether f is the failure of a write of unknown outcome.
func (f *failure) mayHaveBeenApplied() bool { return f.Outcome == retry.Outcome(true) }

// isTemporary reports whether another node, or the same one later, may serve the call.
func isTemporary(code quorate.Code) bool {
	return code == quorate.CodeUnavailable || code == quorate.CodeOverloaded || code == quorate.CodeTooStale
}

// asFailure returns err, or the failure of a command for it.
func asFailure(err error) error {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	return failed("%v", err)
}
