package raftgroup

import (
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

// postpone sets the time of the next attempt after one that has failed. The more it has cost, the longer the pauses get.
func (p *placement) postpone(reason Reason, campaigned bool) {
	timeout := p.group.config.ElectionTimeout
	pauses := backoff.Schedule{Min: timeout, Max: settledTimeouts * timeout}
	switch {
	case reason == ReasonLowBandwidth: // the probe takes bandwidth
		pauses = backoff.Schedule{Min: memberCooldownMin * timeout, Max: cooldownMax * timeout}
	case campaigned:
		pauses.Max = cooldownMax * timeout
	case reason.degraded() || reason == ReasonDamaged: // the attempt has delayed no call, and the next one is urgent
		p.retryAt[reason] = time.Now().Add(timeout)
		return
	}
	failures := &p.failures[reason]
	*failures = failures.extended(time.Now(), pauses.After(failures.count)+helpedTimeouts*timeout)
	p.retryAt[reason] = time.Now().Add(pauses.After(failures.count))
}
