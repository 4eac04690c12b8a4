package respapi

import (
	"errors"
	"log/slog"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
)

// Error is an error in Redis format: a prefix such as ERR, and a text.
type Error struct{ Prefix, Text string }

// Error returns the line that the client gets, without the leading dash.
func (e *Error) Error() string { return e.Prefix + " " + e.Text }

// Prefixes of errors.
const (
	prefixError = "ERR"
	// prefixAgain makes client libraries retry by themselves, which is safe only if the call was
	// surely not applied.
	prefixAgain = "TRYAGAIN"
	prefixStale = "STALE"
	// prefixDown and prefixMoved make cluster clients try another node. They too are only for calls that were not applied.
	prefixDown  = "CLUSTERDOWN"
	prefixMoved = "MOVED"
	// prefixUnknown is not retried by any client library.
	prefixUnknown = "UNKNOWN"
	prefixReused  = "IDREUSED"
	prefixType    = "WRONGTYPE"
	prefixRight   = "NOPERM"
	prefixLogin   = "NOAUTH"
)

// ErrorReply returns the reply for an *Error or a *quorate.Error. Its prefix says whether the call may
// have been applied: UNKNOWN if it may have been, and any other prefix if it definitely was not. The
// client does not see the message of any other error: it goes to the default logger of package slog.
func ErrorReply(err error) Value {
	e, ok := errors.AsType[*quorate.Error](err)
	// An *Error that is the cause of a *quorate.Error does not count: only the leader has it.
	if own, isOwn := errors.AsType[*Error](err); isOwn && !ok {
		return resp.ErrorValue(own.Prefix, own.Text)
	}
	if settled, isSettled := errors.AsType[*resp.Settled](err); isSettled {
		return settled.Reply
	}
	if !ok {
		slog.Error("a Redis command failed with an error that has no code", "error", err)
		return resp.ErrorValue(prefixUnknown, "internal error; see the node's log")
	}
	text := e.Error()
	if e.Code == quorate.CodeInternal || e.Code == quorate.CodePanicked {
		text = "internal: " + text
	}
	return resp.ErrorValue(prefixOf(e), text)
}

// prefixOf is the only function that maps codes to prefixes.
func prefixOf(e *quorate.Error) string {
	if quorate.OutcomeUnknown(e) {
		return prefixUnknown
	}
	switch e.Code {
	case quorate.CodeUnavailable, quorate.CodeOverloaded:
		return prefixAgain
	case quorate.CodeTooStale:
		return prefixStale
	case quorate.CodeIDReused:
		return prefixReused
	case quorate.CodeWrongType:
		return prefixType
	case quorate.CodeUnauthenticated:
		return prefixLogin
	case quorate.CodeForbidden:
		return prefixRight
	}
	return prefixError
}
