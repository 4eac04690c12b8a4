package replica

import (
	"context"
	"log/slog"
	"time"
)

const (
	// expiryCheckMax is how long expireKeys waits at most before it checks again. Timers stand
	// still while the machine sleeps, and log time does not.
	expiryCheckMax = time.Second
	// expiryRetry is how long it waits after the time could not be put into the log.
	expiryRetry = 100 * time.Millisecond
)

// expireKeys puts the time into the log whenever a key expires, while this node leads. Only a
// merged stamp removes a key: the key is there until then, on every node, and gone for every later
// leader. While nothing expires, nothing is put into the log.
func (p *proposer) expireKeys(ctx context.Context, log *slog.Logger) {
	for ctx.Err() == nil {
		leader, sooner := p.group.Changed(), p.machine.ExpiryChanged()
		var check <-chan time.Time
		if _, err := p.group.LeaderTerm(); err == nil && p.machine.Meta().NextExpiry != 0 {
			check = time.After(p.expireNext(ctx, log))
		}
		select {
		case <-ctx.Done():
		case <-leader:
		case <-sooner:
		case <-check:
		}
	}
}

// expireNext puts the time into the log if the next key has expired. It returns how long to wait
// before the next call.
func (p *proposer) expireNext(ctx context.Context, log *slog.Logger) time.Duration {
	// Before NextExpiry: ExpiryChanged tells of a change in between.
	due := p.machine.Meta().NextExpiry
	expiry := p.machine.NextExpiry()
	if expiry == 0 {
		return expiryCheckMax
	}
	now := p.clock.Reading().Time
	if wait := expiry.Sub(now); wait > 0 {
		return min(wait, expiryCheckMax, pollDelay(now.Sub(due)))
	}
	if err := p.batch.ProposeTime(ctx); err != nil {
		log.Debug("cannot append the expiry of a key to the log", "error", err)
		return expiryRetry
	}
	return 0
}

// pollDelay returns when to look for the next expiry again, given how long Meta.Next has passed.
//
// ExpiryChanged tells of an expiry that is before Meta.Next, which may be long before the next
// expiry. So until Meta.Next nothing tells of an expiry between the two. From then on each entry
// moves Meta.Next to the next expiry, and ExpiryChanged tells; but an entry that was stamped before
// may still be in flight. Looking after 1, 2, 4 ms and so on finds its expiry no later than
// after twice the time.
func pollDelay(passed time.Duration) time.Duration {
	if passed < 0 {
		return -passed
	}
	return max(passed, time.Millisecond)
}
