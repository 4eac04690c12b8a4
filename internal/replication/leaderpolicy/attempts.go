package leaderpolicy

import (
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

// Attempts remembers the handovers that did not replace this node, also if it had to be elected again. The zero value has none.
type Attempts struct {
	failures [reasonCount]streak
	// retryAt has the time from which each reason is tried again.
	retryAt [reasonCount]time.Time
}

// Postpone sets the time of the next attempt after one that has failed. The more it has cost, the longer the pauses get.
func (a *Attempts) Postpone(reason Reason, campaigned bool, now time.Time, timeout time.Duration) {
	pauses := backoff.Schedule{Min: timeout, Max: settledTimeouts * timeout}
	switch {
	case reason == ReasonLowBandwidth: // the probe takes bandwidth
		pauses = backoff.Schedule{Min: memberCooldownMin * timeout, Max: cooldownMax * timeout}
	case campaigned:
		pauses.Max = cooldownMax * timeout
	case reason.Degraded() || reason == ReasonDamaged: // the attempt has delayed no call, and the next one is urgent
		a.retryAt[reason] = now.Add(timeout)
		return
	}
	failures := &a.failures[reason]
	*failures = failures.extended(now, pauses.After(failures.count)+helpedTimeouts*timeout)
	a.retryAt[reason] = now.Add(pauses.After(failures.count))
}
