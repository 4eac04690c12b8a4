//go:build !linux && !darwin

package boottime

import "time"

// asleep returns 0. On Windows the monotonic clock of Go includes sleep. On other systems sleep is
// not counted, and keys with a TTL live longer by it.
func asleep() time.Duration { return 0 }
