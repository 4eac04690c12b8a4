package bridge

import (
	"strings"

	"github.com/quorate/quorate"
)

// Triggers is a function that engine.Hooks describes.
var Triggers = hooks.Triggers

// Waits reports whether some calls are one that waits while its operation is blocked. Such a call is always alone.
func Waits(calls []quorate.Call) bool { return len(calls) == 1 && Raw(&calls[0]).Wait != nil }

// ReadCaller reports whether the operation on a view has asked for its caller.
func ReadCaller(view *quorate.View) bool { return hooks.Context(view).ReadCaller }

// IsTrigger reports whether a call is a result of Triggers. The name of an operation has no space.
func IsTrigger(call *quorate.Call) bool { return strings.HasPrefix(call.Name, "trigger ") }
