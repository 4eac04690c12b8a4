package logtime

import (
	"slices"
	"time"
)

// State is the part of the replicated state that concerns log time.
type State struct {
	// Time is the newest merged stamp; 0 if nothing was ever stamped. It never decreases.
	Time Time
	// Term is the term of the entry that carried it.
	Term uint64
	// Offset is the time of day minus log time.
	Offset Offset
}

// Answer is what one member reports when a term opens. Its readings are from the moment when the
// member answered.
type Answer struct {
	Estimate Reading // learned since the member started; Term is 0 if nothing
	Note     Reading // by its note and its own wall clock; Term is 0 without a note
	Wall     Wall
	At       Boot // when the answer arrived, by the clock of the node that asked
}

// Choice is the anchor of a new leader.
type Choice struct {
	Anchor
	// Sure is true if the answers of other voters would hardly change the anchor.
	Sure bool
	// Changed is by how much wall clocks were set while all members were down, as far as their
	// disagreement, or going back, shows it. Log time may be wrong by that much. Values below
	// ChangedMin mean nothing.
	Changed time.Duration
}

// ChangedMin is the disagreement from which wall clocks count as set: ten times the error of notes.
const ChangedMin = 10 * Tolerance

// Choose returns the anchor of a leader whose term opens, from the answers of a majority of the
// voters, including its own. State is the leader's after its no-op entry was merged; voters is
// their number.
//
// The anchor continues the largest estimate that follows the newest stamp. An estimate that follows
// an older stamp does not count: the leader that made the newest one may have been behind it, and a
// key that it set would expire early.
//
// If there is no such estimate, ok is false unless notes is set. With notes, the lower median of
// what the voters report by their notes counts, less Tolerance. A voter that is silent, or whose
// note is from another time, counts as state.Time. So no TTL is cut short while fewer than half of
// the wall clocks were set ahead, whichever voters answer.
func Choose(state State, answers []Answer, voters int, now Boot, notes bool) (c Choice, ok bool) {
	for _, a := range answers {
		if line := (Anchor{a.Estimate.Time, a.At}); state.follows(a.Estimate) && (!ok || line.Now(now) > c.Now(now)) {
			c.Anchor, ok = line, true
		}
	}
	if c.Sure = ok; ok || !notes {
		return c, ok
	}
	all, known := slices.Repeat([]Time{state.Time}, max(voters-len(answers), 0)), []Time(nil)
	for _, a := range answers {
		reported := state.Time
		if state.follows(a.Note) || state.Term != 0 && a.Note.Term == state.Term {
			reported = max(reported, Anchor{a.Note.Time, a.At}.Now(now))
			known = append(known, reported)
			c.Changed = max(c.Changed, a.Note.Stamp.Sub(a.Note.Time))
		}
		all = append(all, reported)
	}
	if len(known) > 0 {
		c.Changed = max(c.Changed, slices.Max(known).Sub(slices.Min(known)))
	}
	c.Anchor = Anchor{max(lowerMedian(all).Add(-Tolerance), state.Time), now}
	c.Sure = state.Time == 0 || len(known) > voters/2 && c.Changed < ChangedMin
	return c, true
}

// follows reports whether a reading was made after the newest stamp.
func (s State) follows(r Reading) bool { return r.Term != 0 && r.Stamp == s.Time }

// Behind reports whether the member knows log time but has not merged the newest stamp yet. Then it
// is worth asking again.
func (a Answer) Behind(state State) bool {
	return a.Estimate.Term != 0 && a.Estimate.Stamp < state.Time
}

// lowerMedian returns the middle value, or the lower of the two. It sorts all.
func lowerMedian[T ~int64](all []T) T {
	slices.Sort(all)
	return all[(len(all)-1)/2]
}
