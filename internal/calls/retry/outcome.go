package retry

import (
	"strings"

	"github.com/quorate/quorate"
)

// Unserved reports whether no node could serve a call: it was surely not applied, and another
// attempt may help. A command may answer with the same code, but its reply has a revision.
func Unserved(r quorate.Reply) bool {
	return r.Revision == 0 && quorate.CodeOf(r.Err) == quorate.CodeUnavailable && !OutcomeUnknown(r.Err)
}

// Lost reports whether the reply to a call was lost: the call may have been applied.
func Lost(r quorate.Reply) bool {
	return r.Revision == 0 && quorate.CodeOf(r.Err) == quorate.CodeUnavailable && OutcomeUnknown(r.Err)
}

// Decided reports whether every attempt at a call comes to this reply: its first answer, or that
// its id belongs to another call. A reply without a revision did not come from the log, and the log
// does not remember which calls it refused for lack of space.
func Decided(r quorate.Reply) bool {
	code := quorate.CodeOf(r.Err)
	return r.Err == nil || r.Revision > 0 && code != quorate.CodeOverloaded && code != quorate.CodeTooLarge
}

// The messages of errors of unknown outcome begin with one of these.
const (
	unknown        = "it is not known whether the call was applied: "
	earlierUnknown = "it is not known whether an earlier attempt was applied; the last was not: "
)

// Unknown returns the error of a call that may have been applied, as its reply was lost.
func Unknown(reason string) *quorate.Error {
	return &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: unknown + reason}
}

// Reason returns the message of an error without its words about the outcome.
func Reason(err error) string {
	return strings.TrimPrefix(strings.TrimPrefix(err.Error(), unknown), earlierUnknown)
}
