package lease

import (
	"cmp"
	"iter"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
)

// Sessions expire by a clock of their own, which counts ticks. A tick is a row with a TTL, so it is never shorter than
// that, whatever the wall clocks say. The next tick begins only with a commit, so an outage of any length is one tick,
// or two if that commit was under way. The clock stands still while there is no session.

const (
	tickLength = 500 * time.Millisecond
	// A tick that ends more than outageMin late is extended by outageGrace, in which clients find the cluster again.
	outageMin   = time.Second
	outageGrace = 2 * time.Second
	// partsPerRun is after how many sessions and parts a transaction leaves the rest to the next run of expire, so that it
	// takes a few milliseconds. Passing on a lock writes up to 17 KiB, so these parts write up to 4.3 MiB.
	partsPerRun = 256
	// overdueTick is the deadline of a session with an attached row that cannot be deleted yet, as in a table whose
	// migration waits. To release v0.3.0 it is an ordinary past tick.
	overdueTick = -1
)

// reading is the state of the clock.
type reading struct {
	Tick int64
	// Ends is the time of day at which the tick should end; zero while the clock stands still. It only detects outages.
	Ends time.Time
}

// deadlineKey is a session under the tick with which it expires, or under 0 if it has ended and some claims are left.
type deadlineKey struct {
	Tick    int64
	Session ID
}

// clock and currentTick have one row each. That of currentTick expires with the tick.
var (
	clock       = quorate.NewTable[string, reading]("lease.clock")
	currentTick = quorate.NewTable[string, bool]("lease.tick")
	deadlines   = quorate.NewTable[deadlineKey, bool]("lease.deadlines")
)

// deadlineAfter returns the first tick that begins at least a TTL from now. The current one may be about to end.
func deadlineAfter(tx *quorate.Tx, ttl time.Duration) int64 {
	now, _ := clock.Get(tx, "")
	return now.Tick + 1 + int64((ttl+tickLength-1)/tickLength)
}

// expire is the trigger that advances the clock and ends the sessions that are due. If it leaves some, it runs again,
// because it has deleted deadlines that it had read.
func expire(tx *quorate.Tx) error {
	tick := advanceClock(tx)
	for due, err := range endSessions(tx, 0, tick) {
		if err != nil {
			markOverdue(tx, due)
		}
	}
	return nil
}

// expireOverdue is the trigger for the sessions that expire could not end. It fails while none of them can end, so the
// status shows the cause, and the clock and the other sessions are not affected.
func expireOverdue(tx *quorate.Tx) (first error) {
	ended := false
	for _, err := range endSessions(tx, overdueTick, overdueTick) {
		first = cmp.Or(first, err)
		ended = ended || err == nil
	}
	if ended {
		return nil
	}
	return first
}

// endSessions ends the sessions of some ticks, within partsPerRun, and yields each result. A session with an error is unchanged.
func endSessions(tx *quorate.Tx, first, last int64) iter.Seq2[deadlineKey, error] {
	return func(yield func(deadlineKey, error) bool) {
		work := 0
		for due := range deadlines.Keys(tx, quorate.From(deadlineKey{Tick: first}), quorate.Before(deadlineKey{Tick: last + 1})) {
			s, _ := sessions.Get(tx, due.Session)
			s.Deadline = due.Tick
			parts := s.Parts // a failure may come at the last one
			err := internal.Isolate(tx, func() { parts = endSession(tx, due.Session, s, partsPerRun-work) })
			work += 1 + parts
			if !yield(due, err) || work >= partsPerRun {
				return
			}
		}
	}
}

// markOverdue leaves a session to expireOverdue.
func markOverdue(tx *quorate.Tx, due deadlineKey) {
	deadlines.Delete(tx, due)
	deadlines.Put(tx, deadlineKey{overdueTick, due.Session}, true)
	if s, lives := sessions.Get(tx, due.Session); lives {
		s.Deadline = overdueTick
		sessions.Put(tx, due.Session, s)
	}
}

// advanceClock begins the next tick if the current one has ended, and returns the tick.
func advanceClock(tx *quorate.Tx) int64 {
	now, _ := clock.Get(tx, "")
	if _, running := currentTick.Get(tx, ""); running {
		return now.Tick
	}
	switch {
	case !anySession(tx) && now.Ends.IsZero():
		return now.Tick
	case !anySession(tx):
		clock.Put(tx, "", reading{Tick: now.Tick})
		return now.Tick
	case !now.Ends.IsZero() && tx.Now().Sub(now.Ends) > outageMin:
		now.Ends = tx.Now().Add(outageGrace)
	default:
		now.Tick++
		now.Ends = tx.Now().Add(tickLength)
	}
	clock.Put(tx, "", now)
	currentTick.PutWithExpiry(tx, "", true, now.Ends)
	return now.Tick
}

func anySession(tx *quorate.Tx) bool {
	for range sessions.Keys(tx) {
		return true
	}
	return false
}
