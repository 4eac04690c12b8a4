package lease

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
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
	// endingTick is the deadline of an expired session that waits for the functions of OnEnd, and overdueTick that of a
	// session whose end has failed, as with a row in a table whose migration waits.
	endingTick, overdueTick = -2, -1
	// endingChoices and overdueChoices are among how many such sessions a run chooses. Reading 1,000 keys takes about 0.2 ms.
	endingChoices, overdueChoices = 32, 1000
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
	clock       = bridge.BuiltInTable(quorate.NewTable[string, reading]("lease.clock"))
	currentTick = bridge.BuiltInTable(quorate.NewTable[string, bool]("lease.tick"))
	deadlines   = bridge.BuiltInTable(quorate.NewTable[deadlineKey, bool]("lease.deadlines"))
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
		if s, _ := sessions.Get(tx, due.Session); hasEndFuncs && !s.isPlaceholder() {
			postpone(tx, due, endingTick)
		} else if err := expireSession(tx, due, &work); err != nil {
			postpone(tx, due, overdueTick)
		}
		if work++; work >= partsPerRun {
			break
		}
	}
	return nil
}

// expireWithFuncs is the trigger that runs the functions of OnEnd. It ends one random session in a run, so that a
// function that is slow for one session, or never returns, cannot keep the other sessions from ending.
func expireWithFuncs(tx *quorate.Tx) error {
	if due := shuffled(tx, endingTick, endingChoices); len(due) > 0 && expireSession(tx, due[0], new(0)) != nil {
		postpone(tx, due[0], overdueTick)
	}
	return nil
}

// expireOverdue is the trigger for the sessions whose end has failed. It fails while none of them can end, so the
// status shows the cause, and the clock and the other sessions are not affected.
func expireOverdue(tx *quorate.Tx) (first error) {
	work := 0
	for _, due := range shuffled(tx, overdueTick, overdueChoices) {
		err := expireSession(tx, due, &work)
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

// shuffled returns the first sessions of a tick in random order.
func shuffled(tx *quorate.Tx, tick int64, most int) (keys []deadlineKey) {
	for due := range deadlines.Keys(tx, quorate.PrefixFields(deadlineKey{Tick: tick}, 1)) {
		if keys = append(keys, due); len(keys) == most {
			break
		}
	}
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return keys
}

// expireSession ends a session within partsPerRun, and adds its parts to work. After an error the session is unchanged.
func expireSession(tx *quorate.Tx, due deadlineKey, work *int) error {
	s, _ := sessions.Get(tx, due.Session)
	s.Deadline = due.Tick
	parts := s.Parts // a failure may come at the last one
	err := bridge.Handle(&tx.View).Isolate(func() (err error) {
		parts, err = endSession(tx, Ending{Session: due.Session, Expired: true}, s, partsPerRun-*work)
		return err
	})
	*work += parts
	return err
}

// postpone leaves a session to the trigger for endingTick or overdueTick.
func postpone(tx *quorate.Tx, due deadlineKey, tick int64) {
	deadlines.Delete(tx, due)
	deadlines.Put(tx, deadlineKey{tick, due.Session}, true)
	if s, lives := sessions.Get(tx, due.Session); lives {
		s.Deadline = tick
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
