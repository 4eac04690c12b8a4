package bridge

import (
	"strings"

	"github.com/quorate/quorate"
)

// The names of the triggers of the library. Package replica does not pace them: locks wait for the first, and the
// second frees disk space and has pauses of its own.
const (
	SessionTrigger   = "lease.expire"
	CollectorTrigger = "collections.free"
)

// IsTrigger reports whether a call is a result of Triggers. The name of an operation has no space.
func IsTrigger(call *quorate.Call) bool { return strings.HasPrefix(call.Name, "trigger ") }
