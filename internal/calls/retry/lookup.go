package retry

import (
	"errors"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// A client sends a call that it has refused itself as a lookup, which a node answers from its cached replies
// and never executes. The name of the call gets a prefix that no operation can have.
const (
	lookupPrefix  = "?"
	guessedPrefix = "??" // for core.Raw.Guessed
)

// errNotCached is the refusal of a lookup on the node. Its code is part of the protocol.
var errNotCached = quorate.Errorf("not_cached", "its client refuses the call")

// Lookup returns a refused call as a client sends it.
func Lookup(call quorate.Call) quorate.Call {
	if bridge.Raw(&call).Guessed {
		call.Name = guessedPrefix + call.Name
	} else {
		call.Name = lookupPrefix + call.Name
	}
	return call
}

// ReceiveLookup makes a lookup from a client a refused call again. It leaves other calls as they are.
func ReceiveLookup(call *quorate.Call) {
	if raw := bridge.Raw(call); strings.HasPrefix(call.Name, lookupPrefix) && raw.Refusal == nil {
		raw.Refusal, raw.Guessed = errNotCached, strings.HasPrefix(call.Name, guessedPrefix)
		call.Name = strings.TrimLeft(call.Name, lookupPrefix)
	}
}

// AnswerLookup returns the reply to a refused call, given the reply to its lookup.
func AnswerLookup(refusal error, reply quorate.Reply) quorate.Reply {
	switch code := quorate.CodeOf(reply.Err); {
	case reply.Err == nil || reply.Revision != 0:
		return reply
	case code == errNotCached.Code && !OutcomeUnknown(reply.Err):
		return quorate.Reply{Err: refusal}
	case code == errNotCached.Code, code == quorate.CodeUnknownOperation:
		// An Executor that keeps no cached replies takes a lookup for an unknown operation.
		return quorate.Reply{Err: Uncertain(refusal)}
	}
	return quorate.Reply{Err: Unverified(refusal, reply.Err)}
}

// Uncertain returns the error of a refused call that may be the retry of an applied one. It keeps the code, the
// field and the causes of the refusal.
func Uncertain(refusal error) error {
	e := quorate.Errorf(quorate.CodeOf(refusal), earlierUnknown+"%w", refusal)
	if own, ok := errors.AsType[*quorate.Error](refusal); ok {
		e.Field = own.Field
	}
	e.OutcomeUnknown = true
	return e
}

// Unverified returns the error of a refused call whose id could not be looked up. Another attempt may help.
func Unverified(refusal, why error) error {
	e := quorate.Errorf(quorate.CodeUnavailable, unknown+"its id could not be looked up (%s), and the call is now refused: %w", Reason(why), refusal)
	e.OutcomeUnknown = true
	return core.WithCause(e, why)
}
