package retry

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// Throttled returns the refusal of a call during its caller's pause, of which some time is left.
func Throttled(left time.Duration) error {
	return core.ReasonThrottled.Errorf(core.CodeOverloaded, core.ThrottledText+"; try again in %v", max(left.Round(time.Millisecond), time.Millisecond))
}

// IsThrottled reports whether a leader has refused a call with Throttled. Unlike other refusals for overload it ends soon,
// so nodes retry it too.
func IsThrottled(reply quorate.Reply) bool {
	return reply.Revision == 0 && quorate.CodeOf(reply.Err) == quorate.CodeOverloaded && core.ReasonThrottled.In(reply.Err)
}
