package leaderjob

import (
	"context"
	"time"
)

const (
	// expiryCheckMax is how long the job waits at most before it checks again. Timers stand
	// still while the machine sleeps, and log time does not.
	expiryCheckMax = time.Second
	// expiryRetry is how long it waits after the time could not be put into the log.
	expiryRetry = 100 * time.Millisecond
)

// expiryJobs is a Source. Its one job puts the time into the log whenever a key expires. Only a
// merged stamp removes a key: the key is there until then, on every node, and gone for every later
// leader. While nothing expires, nothing is put into the log.
//
// The job is urgent, because sessions expire by a key. Each entry bounds its own deletions.
func (l *Leader) expiryJobs() ([]Job, <-chan struct{}) {
	e := &expiryTimer{Leader: l}
	return []Job{{ID: ID{Kind: Expiry}, Step: e.step, Urgent: true}}, nil
}

// expiryTimer is the expiry job of one term.
type expiryTimer struct {
	*Leader
	// entries counts the entries that it has proposed without a pause.
	entries uint64
}

func (e *expiryTimer) step(ctx context.Context) (result Result, err error) {
	sooner := e.Machine.ExpiryChanged()
	if wait, expires := e.untilNext(); wait > 0 || !expires {
		e.entries = 0
		return Result{Wait: wait, Wake: sooner}, nil
	}
	if err := e.Batch.ProposeTime(ctx); err != nil {
		return Result{Wait: expiryRetry}, err
	}
	e.entries++
	if e.entries > 1 { // a single entry is no backlog
		result.Progress = Progress{Phase: "deleting", Done: e.entries}
	}
	return result, nil
}

// untilNext returns how long to wait for the next expiry, 0 if a key has expired. expires is false if no key has an expiry.
func (e *expiryTimer) untilNext() (wait time.Duration, expires bool) {
	// Before NextExpiry: ExpiryChanged tells of a change in between.
	due := e.Machine.Meta().NextExpiry
	if due == 0 {
		return 0, false
	}
	expiry := e.Machine.NextExpiry()
	if expiry == 0 {
		return expiryCheckMax, true
	}
	now := e.Clock.Reading().Time
	return min(max(expiry.Sub(now), 0), expiryCheckMax, pollDelay(now.Sub(due))), true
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
