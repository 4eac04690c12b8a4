package core

import "strings"

// Reason tells apart the errors of one code that nodes and clients treat differently, so that no decision depends on a
// message. It is never shown to users.
//
// An error holds its reasons among the digests of the errors that it wraps (ErrorFields.Wraps), and each Reason has the form of
// such a digest. So a reason reaches other processes and cached replies, an error inherits the reasons of the errors that it
// wraps, and a node passes on the reasons that it does not know. The values are part of the protocol, and are never reused.
type Reason string

// The reasons, each with the code that has it.
const (
	ReasonThrottled      Reason = " 0000000000000001" // overloaded: the caller's slow calls have earned it a pause
	ReasonStillReading   Reason = " 0000000000000002" // too_slow: the query made progress until its time was up
	ReasonResultTooLarge Reason = " 0000000000000003" // too_large: PackResult has given up
	ReasonReclaiming     Reason = " 0000000000000004" // unavailable: a full disk may have room again soon
	ReasonOlderLeader    Reason = " 0000000000000005" // unavailable: the leader's release of the service lacks the call
	ReasonRevoked        Reason = " 0000000000000006" // unauthenticated: the login is not valid any more
	ReasonKeptChanging   Reason = " 0000000000000007" // conflict or unavailable: what a function has read is out of date
)

// Errorf is quorate.Errorf for an error that has the reason.
func (r Reason) Errorf(code, format string, args ...any) error {
	e, _ := Hooks.ErrorOf(Errorf(code, format, args...))
	e.Add(r)
	return e.Err()
}

// In reports whether an error has the reason. err may be nil.
func (r Reason) In(err error) bool {
	if err == nil {
		return false
	}
	e, _ := Hooks.ErrorOf(err)
	return strings.Contains(e.Wraps, string(r))
}

// Add gives the error a reason.
func (e *ErrorFields) Add(r Reason) {
	if !strings.Contains(e.Wraps, string(r)) {
		e.Wraps += string(r)
	}
}
