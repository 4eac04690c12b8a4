// Package invariant checks conditions that always hold unless there is a bug, and panics if they do
// not: a bug must not become a wrong reply.
//
// The checks are always on, so they must be cheap. Failures of the environment, such as a full disk,
// are errors and not broken invariants.
package invariant

import "fmt"

// Must panics if holds is false. The text states the condition.
func Must(holds bool, format string, args ...any) {
	if !holds {
		panic("invariant broken: " + fmt.Sprintf(format, args...))
	}
}
