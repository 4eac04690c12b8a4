package replica

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/readindex"
)

// refreshMax bounds how long a stale read waits for the leader if the state is older than the read
// tolerates. It is more than a round trip between continents.
const refreshMax = 300 * time.Millisecond

// staleMax returns the age that all of the calls tolerate.
func staleMax(calls []quorate.Call) time.Duration {
	least := calls[0].StaleMax
	for _, call := range calls {
		least = min(least, call.StaleMax)
	}
	return time.Duration(least)
}

// readStale executes queries on the state as it is, if it is not older than they tolerate. Only
// otherwise it asks the leader. It returns errBehind if the state lacks a write that this node has acknowledged.
func (r *reader) readStale(ctx context.Context, calls []quorate.Call, tolerated time.Duration) ([]quorate.Reply, error) {
	if err := r.group.CheckState(); err != nil {
		return nil, err
	}
	began := time.Now()
	if !bridge.Raw(&calls[0]).AsIs && !r.awaitAcknowledged(ctx) {
		return nil, errBehind
	}
	refreshErr := r.refreshOlder(ctx, tolerated)
	// Before the read: while it runs, a newer state may be confirmed, which the read has not seen.
	complete := r.completeAt()
	replies := r.answer(ctx, calls, began)
	if err := r.group.CheckState(); err != nil {
		return nil, err
	}
	// After the read: this node may have been paused meanwhile.
	age := since(complete)
	if complete.IsZero() || age > tolerated {
		return nil, tooStale(age, !complete.IsZero(), tolerated, refreshErr)
	}
	for i := range replies {
		replies[i].Age = age
	}
	return replies, nil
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

// completeAt returns a time before which nothing was acknowledged that the state lacks; zero if none is known.
// As long as no leader has answered since the start, it is when the newest entry in the state was written, by
// the wall clocks.
func (r *reader) completeAt() time.Time {
	if asked := r.age.confirmedAt(); !asked.IsZero() {
		return asked
	}
	state := r.machine.Meta()
	if state.Index == snapshots.ProvisionalIndex {
		return time.Time{} // it may have writes that were never committed
	}
	newest := state.Clock
	if written := newest.Time.Date(newest.Offset); newest.Time != 0 && !written.After(time.Now()) {
		return written
	}
	return time.Time{}
}

// refreshOlder is refresh if the state of this node may be older than an age.
func (r *reader) refreshOlder(ctx context.Context, age time.Duration) error {
	if r.age.isAtMost(age) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, refreshMax)
	defer cancel()
	return r.refresh(ctx)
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
	err := r.refreshOlder(ctx, tolerated)
	if complete := r.completeAt(); complete.IsZero() || since(complete) > tolerated {
		return tooStale(since(complete), !complete.IsZero(), tolerated, err)
	}
	return nil
}

// since returns how long a moment has passed. On most systems time.Since does not count the time that
// a machine slept, and the wall clock does; but that may have been set. The larger is the safe one.
func since(moment time.Time) time.Duration {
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
	return !asked.IsZero() && since(asked) <= age
}

// confirmedAt returns when the newest of those rounds began; zero if there was none.
func (a *stateAge) confirmedAt() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.asked
}
