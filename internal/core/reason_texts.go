package core

import "strings"

// Mixed(v0.7.0): that release has no reasons, and recognizes errors by these parts of their messages. So this release sends
// the texts too, and AddReasonOfText is the only reader of them.
const (
	ThrottledText    = "throttled: slow calls from this caller have blocked others"
	StillReadingText = "the query was still reading "
	ReclaimingText   = "space is being reclaimed on it"
	OlderLeaderText  = "the leader runs an older release of the service"
	RevokedText      = "the user is disabled or deleted, or needs another password"
	KeptChangingText = "other transactions kept changing what this one reads; use a command for rows with many concurrent writers"
	NoOperationText  = " has no operation "
)

// AddReasonOfText gives an error from another process the reason that v0.7.0 expresses by its message.
func (e *ErrorFields) AddReasonOfText() {
	switch {
	case e.Code == CodeOverloaded && strings.HasPrefix(e.Message, ThrottledText):
		e.Add(ReasonThrottled)
	case e.Code == CodeTooSlow && strings.HasPrefix(e.Message, StillReadingText):
		e.Add(ReasonStillReading)
	case e.Code == CodeUnavailable && strings.HasSuffix(e.Message, ReclaimingText):
		e.Add(ReasonReclaiming)
	case e.Code == CodeUnavailable && strings.Contains(e.Message, OlderLeaderText):
		e.Add(ReasonOlderLeader)
	case e.Code == CodeUnavailable && strings.HasSuffix(e.Message, KeptChangingText):
		e.Add(ReasonKeptChanging)
	case e.Code == CodeUnauthenticated && e.Message == RevokedText:
		e.Add(ReasonRevoked)
	}
}

// EndsWithDuplicates reports whether a message ends with the duplicatesError of the index whose Conflict has a text. That error
// of v0.7.0 lacks the digest of the conflict.
func EndsWithDuplicates(message, conflict string) bool {
	names, ok := strings.CutPrefix(conflict, "another row of table ")
	return ok && strings.HasSuffix(message, " of table "+strings.Replace(names, `" has `, `" have `, 1)+": change or delete one")
}
