// Package cadence lets the periodic tasks of a node run at the same moments.
//
// To wake an idle process costs far more than such a task. Tasks whose periods divide each other share their wake-ups
// here, and their messages to one member share a packet.
package cadence

import "time"

// marginShare is the part of a period within which a beat counts as past. A coarse wall clock would otherwise repeat it.
const marginShare = 16

// Until returns the time until the next multiple of a period on the wall clock. However that clock is set, the
// result is between 1/16 and 17/16 of the period.
func Until(period time.Duration) time.Duration {
	now := time.Now()
	return now.Add(period / marginShare).Truncate(period).Add(period).Sub(now)
}

// After returns a channel that receives the time of the next beat of a period.
func After(period time.Duration) <-chan time.Time { return time.After(Until(period)) }
