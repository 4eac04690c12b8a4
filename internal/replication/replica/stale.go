package replica

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/readindex"
)

// routeStale executes queries that tolerate an age. If the state of this node may be older, they are linearizable reads.
// So they fail only if such a read fails too.
func (r *router) routeStale(ctx context.Context, calls []quorate.Call, tolerated time.Duration, changed <-chan struct{}) []quorate.Reply {
	if r.reader.age.isAtMost(tolerated) {
		if replies, err := r.reader.readStale(ctx, calls, tolerated); quorate.CodeOf(err) != quorate.CodeTooStale {
			return r.forwardIfNeeded(ctx, calls, changed, replies, err)
		}
	}
	began := time.Now()
	replies := r.routeLinearizable(ctx, calls, changed)
	if !retry.Unserved(replies[0]) {
		// The state has everything that was acknowledged before the call, which satisfies any age however long the read took.
		return withAge(replies, min(time.Since(began), tolerated))
	}
	if err := r.reader.checkAge(tolerated, replies[0].Err); err != nil {
		return refuse(len(calls), err)
	}
	// The state is young enough by the wall clocks, as after a restart without a majority.
	if own, err := r.reader.readStale(ctx, calls, tolerated); err == nil {
		return own
	}
	return replies
}

// readStale executes queries on the state as it is, if it is not older than they tolerate. It returns errBehind if the state
// lacks a write that this node has acknowledged.
func (r *reader) readStale(ctx context.Context, calls []quorate.Call, tolerated time.Duration) ([]quorate.Reply, error) {
	if err := r.group.CheckState(); err != nil {
		return nil, err
	}
	began := time.Now()
	if !bridge.Raw(&calls[0]).AsIs && !r.awaitAcknowledged(ctx) {
		return nil, errBehind
	}
	// Before the read: while it runs, a newer state may be confirmed, which the read has not seen.
	complete := r.completeAsOf()
	replies := r.executeQueries(ctx, calls, began)
	if err := r.group.CheckState(); err != nil {
		return nil, err
	}
	// After the read: this node may have been paused meanwhile.
	age := elapsed(complete)
	if complete.IsZero() || age > tolerated {
		return nil, tooStale(age, !complete.IsZero(), tolerated, nil)
	}
	return withAge(replies, age), nil
}

func withAge(replies []quorate.Reply, age time.Duration) []quorate.Reply {
	for i := range replies {
		replies[i].Age = age
	}
	return replies
}

// checkAge returns nil if the state is sound and young enough to answer instead of a linearizable read, which has failed with
// an error. Otherwise it returns the error of the stale read.
func (r *reader) checkAge(tolerated time.Duration, failure error) error {
	if r.group.CheckState() != nil {
		return failure
	}
	if complete := r.completeAsOf(); complete.IsZero() || elapsed(complete) > tolerated {
		return tooStale(elapsed(complete), !complete.IsZero(), tolerated, failure)
	}
	return nil
}

// awaitAcknowledged waits briefly for the writes that this node has acknowledged, and reports whether a stale read may
// begin. A node that cannot serve may never get them, and answers by the age of its state alone.
func (r *reader) awaitAcknowledged(ctx context.Context) bool {
	revision := r.acknowledged.Index()
	if r.machine.Meta().Revision >= revision || r.group.Health() != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpMax)
	defer cancel()
	_, err := awaitRevision(ctx, r.machine, revision)
	return err == nil || r.group.Health() != nil
}

// completeAsOf returns a time before which nothing was acknowledged that the state lacks; zero if none is known.
// As long as no leader has answered since the start, it is when the newest entry in the state was written, by
// the wall clocks.
func (r *reader) completeAsOf() time.Time {
	if asked := r.age.confirmedAt(); !asked.IsZero() {
		return asked
	}
	state := r.machine.Meta()
	if state.Index == snapshots.ProvisionalIndex {
		return time.Time{} // it may have writes that were never committed
	}
	written := state.Clock.Time.Date(state.Clock.Offset)
	if state.Clock.Time == 0 {
		written = r.formedAt() // the state has no write, as after a crash before its first flush
	}
	if written.After(time.Now()) {
		return time.Time{}
	}
	return written
}

// firstTermIndex is the index of the entry with which the first leader opens its term. The entry before has the first members.
const firstTermIndex = 2

// formedAt returns a time before which the cluster has acknowledged nothing; zero if the log does not tell. The entry need not
// be committed: its leader could not have been elected with so short a log if another entry at that index had been.
func (r *reader) formedAt() time.Time {
	first, err := r.wal.Entry(firstTermIndex)
	if err != nil || first.Time == 0 {
		return time.Time{}
	}
	return time.Unix(0, first.Time)
}

const (
	// confirmAge is how old the state may become until the leader is asked although nobody reads.
	confirmAge = 5 * time.Second
	// confirmInterval is how often the age is looked at.
	confirmInterval = time.Second
)

// keepConfirmed keeps the age of the state known until ctx ends, so that stale reads go on, also on a node
// that has served none, when the majority is lost. Its results are part of a leader's health.
func (r *reader) keepConfirmed(ctx context.Context) {
	for {
		select {
		case <-cadence.After(confirmInterval):
			r.group.NoteRead(r.age.isAtMost(confirmAge) || r.refresh(ctx) == nil)
		case <-ctx.Done():
			return
		}
	}
}

// refreshFor is refresh for a read that tolerates an age; 0 for none.
func (r *reader) refreshFor(ctx context.Context, tolerated time.Duration) error {
	if tolerated <= 0 || r.group.CheckState() != nil {
		return r.refresh(ctx)
	}
	if !r.awaitAcknowledged(ctx) {
		return errBehind
	}
	if r.age.isAtMost(tolerated) {
		return nil
	}
	catchUp := r.catchUp
	if r.checkAge(tolerated, nil) == nil {
		catchUp = r.catchUpBriefly // the state is young enough by the wall clocks
	}
	if err := r.refreshWith(ctx, catchUp); err != nil {
		return r.checkAge(tolerated, err)
	}
	return nil
}

// elapsed returns how long a moment has passed. On most systems time.Since does not count the time that
// a machine slept, and the wall clock does; but that may have been set. The larger is the safe one.
func elapsed(moment time.Time) time.Duration {
	now := time.Now()
	return max(now.Sub(moment), now.Round(0).Sub(moment.Round(0)))
}

func tooStale(age time.Duration, known bool, tolerated time.Duration, why error) error {
	text := "the staleness of this replica is unknown"
	if known {
		text = fmt.Sprintf("this replica may be %v old, more than the %v allowed", age.Round(time.Millisecond), tolerated)
	}
	if why != nil {
		text += ": " + why.Error()
	}
	return quorate.Errorf(quorate.CodeTooStale, "%s", text)
}

// stateAge bounds the age of the state. It uses the clock of this node alone, and of that only the
// time that passes.
type stateAge struct {
	// mu guards asked.
	mu sync.Mutex
	// asked is when the newest round began whose index the state reflects. The state
	// reflects everything that was acknowledged before.
	asked time.Time
}

// confirm notes a round whose index the state reflects.
func (a *stateAge) confirm(round readindex.Confirmed) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if round.Asked.After(a.asked) {
		a.asked = round.Asked
	}
}

// isAtMost reports whether the state is known to be no older than an age.
func (a *stateAge) isAtMost(age time.Duration) bool {
	asked := a.confirmedAt()
	return !asked.IsZero() && elapsed(asked) <= age
}

// confirmedAt returns when the newest of those rounds began; zero if there was none.
func (a *stateAge) confirmedAt() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.asked
}
