package retry

import (
	"strings"
	"time"

	"github.com/quorate/quorate"
)

// throttledText begins the message of Throttled in every release. It is part of the protocol.
const throttledText = "throttled: slow calls from this caller have blocked others"

// Throttled returns the refusal of a call during its caller's pause, of which some time is left.
func Throttled(left time.Duration) error {
	return quorate.Errorf(quorate.CodeOverloaded, throttledText+"; try again in %v", max(left.Round(time.Millisecond), time.Millisecond))
}

// IsThrottled reports whether a leader has refused a call with Throttled. Unlike other refusals for overload it ends soon,
// so nodes retry it too.
func IsThrottled(reply quorate.Reply) bool {
	return reply.Revision == 0 && quorate.CodeOf(reply.Err) == quorate.CodeOverloaded && strings.HasPrefix(reply.Err.Error(), throttledText)
}
