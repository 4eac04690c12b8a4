// Package logtime keeps log time: the clock that a leader stamps into log entries. Keys expire and
// cached replies are dropped by it.
//
// Log time measures durations and nothing else. It begins with the cluster, runs at the speed of
// real time, and never goes back. The time of day is log time plus an [Offset], which is part of
// the state and may be corrected at any moment without touching a TTL.
//
// The package keeps one promise: a key with a TTL of d exists for at least d after its call was
// sent, whichever node leads and whatever the wall clocks say. Let D be log time minus real time. A
// key expires early only if D rises between the stamp that set it and the stamp that removes it. So
// D must never rise from one merged stamp to the next:
//
//	leader     fixes one [Anchor] when its term opens, and stamps by it alone
//	followers  hold an [Estimate] of that anchor; messages arrive late, so its D is the same or lower
//	next term  continues the largest estimate that follows the newest merged stamp (see [Choose])
//
// Wall clocks count only if no member has such an estimate, because all were restarted. Then each
// member compares its own clock with the [Note] that it wrote before, and the lower median decides.
// No clock is ever compared with another machine's, so a clock may be wrong by years.
//
// The price is that keys may live longer: by the delay of one message for each change of leader, by
// 0.2 s for each restart of all members, and by the length of an outage during which wall clocks
// were set back.
//
// [Clock] applies the rules on one node. Everything else here is a pure function; files and
// connections are left to the caller.
package logtime

import (
	"math"
	"time"
)

// Time is log time: nanoseconds since the cluster began. 0 means none. It stops after 292 years.
type Time int64

// Add returns the time d later, limited to the range of Time.
func (t Time) Add(d time.Duration) Time { return Time(saturatingAdd(int64(t), int64(d))) }

// Sub returns the duration from u to t.
func (t Time) Sub(u Time) time.Duration { return time.Duration(t - u) }

// Date returns the time of day at t, in UTC.
func (t Time) Date(o Offset) time.Time { return time.Unix(0, saturatingAdd(int64(t), int64(o))).UTC() }

// saturatingAdd returns a+b, limited to 64 bits.
func saturatingAdd(a, b int64) int64 {
	switch sum := a + b; {
	case a > 0 && b > 0 && sum < 0:
		return math.MaxInt64
	case a < 0 && b < 0 && sum >= 0:
		return math.MinInt64
	default:
		return sum
	}
}

// Boot is a reading of a clock that cannot be set and that also counts while the machine is
// suspended. Only the difference between two readings by one process has a meaning.
type Boot time.Duration

// Wall is a reading of a wall clock: nanoseconds since 1970, in UTC.
type Wall int64

// WallOf converts t. A time outside 1970 to 2262 becomes the nearest one inside.
func WallOf(t time.Time) Wall {
	switch {
	case t.Before(time.Unix(0, 0)):
		return 0
	case t.After(time.Unix(0, math.MaxInt64)):
		return math.MaxInt64
	}
	return Wall(t.UnixNano())
}

// Anchor ties log time to the clock of a node: log time was Time when the clock showed At, and has
// run at the speed of that clock since.
type Anchor struct {
	Time Time
	At   Boot
}

// Now returns log time when the clock shows now.
func (l Anchor) Now(now Boot) Time { return l.Time.Add(time.Duration(now - l.At)) }

// Reading is log time at one moment, as nodes report it to each other.
type Reading struct {
	// Stamp is the newest merged stamp at that moment.
	Stamp Time
	// Time is log time.
	Time Time
	// Term is the term of the leader whose anchor this is; 0 if the node does not know log time.
	Term uint64
}

// Estimate is what a node knows of log time. The zero Estimate knows nothing.
type Estimate struct {
	// Anchor is the one of the leader of Term, or behind it. It follows the merged stamp Stamp.
	Anchor
	Stamp Time
	Term  uint64
}

// Read returns the estimate when the clock shows now.
func (e Estimate) Read(now Boot) Reading {
	return Reading{Stamp: e.Stamp, Time: e.Now(now), Term: e.Term}
}

// estimateAgeMax is the age after which any newer estimate replaces the old one. Clocks differ by
// up to 100 µs a second, so an estimate that is a minute old is off by 6 ms at most. Without this
// limit a fast clock would gain throughout an idle night.
const estimateAgeMax = time.Minute

// Update returns the estimate after the leader reported r, which arrived when the clock showed now.
// Of two messages about one stamp, the faster one is better.
//
// A leader that is behind by more than the delay of a message has lost time: its machine was
// suspended and its clock stopped. The next key is set by that anchor. If all nodes then lose
// power, their notes decide, and they must not be ahead of it.
func (e Estimate) Update(r Reading, now Boot) Estimate {
	later := r.Stamp > e.Stamp
	behind := r.Term >= e.Term && e.Now(now).Sub(r.Time) > Tolerance
	better := r.Stamp == e.Stamp && (r.Time > e.Now(now) || behind || time.Duration(now-e.At) > estimateAgeMax)
	if r.Term == 0 || e.Term != 0 && !later && !better {
		return e
	}
	return Estimate{Anchor: Anchor{Time: r.Time, At: now}, Stamp: r.Stamp, Term: r.Term}
}

// Merge returns the estimate after a stamp by the leader of term was merged into a state whose
// newest stamp was before. The entry was appended to this node's log when the clock showed
// appended.
//
// Only an estimate that follows the stamp before is replaced. Then the node was up to date, and the
// entry was appended soon after it was stamped. A node that is catching up sees the entry hours
// later, and waits until the leader reports the time.
//
// The new estimate counts from the stamp even if the old one was ahead of it and from the same
// leader. It may have been ahead because this node's clock is fast, or because the leader's machine
// was suspended and its clock stopped. Neither may shorten the life of a key that was set with this
// very stamp.
func (e Estimate) Merge(before, stamp Time, term uint64, appended Boot) Estimate {
	if e.Term == 0 || e.Stamp != before {
		return e
	}
	return Estimate{Anchor: Anchor{Time: stamp, At: appended}, Stamp: stamp, Term: term}
}
