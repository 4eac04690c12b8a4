package httpapi

import "testing"

// ForgetStatusesAfter undoes RegisterStatus at the end of a test, which must not be parallel.
func ForgetStatusesAfter(t *testing.T) {
	t.Cleanup(func() {
		ownStatuses.mu.Lock()
		defer ownStatuses.mu.Unlock()
		clear(ownStatuses.byCode)
	})
}
