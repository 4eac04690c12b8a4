package lease

import (
	"cmp"
	"math/rand/v2"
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
	// overdueTick is the deadline of a session that waits for the functions of OnEnd, or has an attached row that cannot be
	// deleted yet, as in a table whose migration waits. To release v0.3.0 it is an ordinary past tick.
	overdueTick = -1
	// overdueChoices is among how many such sessions a run of expireOverdue chooses. Reading their keys takes about 0.2 ms.
	overdueChoices = 1000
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

func currentTickOf(tx *quorate.Tx) int64 {
	now, _ := clock.Get(tx, "")
	return now.Tick
}

// timeUntil returns the time until a tick begins, if there is no outage.
func timeUntil(view *quorate.View, tick int64) time.Duration {
	now, _ := clock.Get(view, "")
	if tick <= now.Tick {
		return 0
	}
	return time.Duration(tick-now.Tick-1)*tickLength + min(max(now.Ends.Sub(view.Now()), 0), outageGrace)
}

// expire is the trigger that advances the clock and ends the sessions that are due. If it leaves some, it runs again,
// because it has deleted deadlines that it had read. It never runs a function of OnEnd, which could stop the clock.
func expire(tx *quorate.Tx) error {
	tick := advanceClock(tx)
	hasEndFuncs, work := len(endFuncsOf(tx)) > 0, 0
	for due := range deadlines.Keys(tx, quorate.From(deadlineKey{}), quorate.Before(deadlineKey{Tick: tick + 1})) {
		if hasEndFuncs {
			markOverdue(tx, due)
		} else if err := expireSession(tx, due, &work); err != nil {
			markOverdue(tx, due)
		}
		if work++; work >= partsPerRun {
			break
		}
	}
	return nil
}

// expireOverdue is the trigger for the sessions that expire has left. It fails while none of them can end, so the
// status shows the cause. It ends one session in a run and tries them in random order, so that a session whose end
// is slow or never returns cannot keep the others from ending.
func expireOverdue(tx *quorate.Tx) (first error) {
	var overdue []deadlineKey
	for due := range deadlines.Keys(tx, quorate.PrefixFields(deadlineKey{Tick: overdueTick}, 1)) {
		if overdue = append(overdue, due); len(overdue) == overdueChoices {
			break
		}
	}
	work := 0
	for _, i := range rand.Perm(len(overdue)) {
		err := expireSession(tx, overdue[i], &work)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
		if work++; work >= partsPerRun {
			break
		}
	}
	return first
}

// expireSession ends a session within partsPerRun, and adds its parts to work. After an error the session is unchanged.
func expireSession(tx *quorate.Tx, due deadlineKey, work *int) error {
	s, _ := sessions.Get(tx, due.Session)
	s.Deadline = due.Tick
	parts := s.Parts // a failure may come at the last one
	err := internal.Isolate(tx, func() (err error) {
		parts, err = endSession(tx, Ending{Session: due.Session, Expired: true}, s, partsPerRun-*work)
		return err
	})
	*work += parts
	return err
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
