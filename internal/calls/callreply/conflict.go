package callreply

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// ConflictHasValue reports whether the Value of an operation's conflict is the current value of its key, so that none means that
// the key does not exist. That holds for the conditional writes of package kv. op may be nil.
func ConflictHasValue(op *quorate.Operation) bool {
	return op != nil && bridge.Operation(op).BuiltIn() && slices.Contains([]string{"CAS", "PUT", "GETPUT", "MPUT"}, op.Name())
}
