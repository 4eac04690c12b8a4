package logtime

import "time"

// Offset is the time of day minus log time, in nanoseconds.
type Offset int64

// TargetOffset returns the offset that a leader aims at: the lower median of what the voters' wall
// clocks report. A voter that did not answer counts as the offset in use, so that one wrong clock
// cannot decide while another node is down. An offset within Tolerance is kept; otherwise the delay
// of each message would move the expiry times that users see.
//
// InUse is 0 if there is none yet.
func TargetOffset(inUse Offset, reported []Offset, voters int) Offset {
	all := append([]Offset(nil), reported...)
	for len(all) < voters && inUse != 0 {
		all = append(all, inUse)
	}
	if len(all) == 0 {
		return inUse
	}
	target := lowerMedian(all)
	if inUse != 0 && time.Duration(target-inUse).Abs() <= Tolerance {
		return inUse
	}
	return target
}

// Toward returns the offset after log time advanced by elapsed while the leader aimed at target. A
// larger offset takes effect at once. A smaller one is approached with the time of day at half
// speed, which therefore never goes back.
func (o Offset) Toward(target Offset, elapsed time.Duration) Offset {
	return max(target, Offset(saturatingAdd(int64(o), -int64(elapsed/2))))
}

// StepMin is the smallest change of the time of day that counts as a step of the wall clocks. Drift, and the time that is lost
// when the leader changes, stay below it.
const StepMin = 2 * time.Second

// Ahead returns by how much the time of day at this offset is ahead of the wall clocks, which have the offset target. It is 0 if
// the difference is below StepMin, or if either offset is unknown.
func (o Offset) Ahead(target Offset) time.Duration {
	ahead := time.Duration(saturatingAdd(int64(o), -int64(target)))
	if o == 0 || target == 0 || ahead.Abs() < StepMin {
		return 0
	}
	return ahead
}

// Advance returns the state after an entry of term was merged that its leader stamped with t while
// it aimed at the offset target.
func (s State) Advance(t Time, term uint64, target Offset) State {
	switch {
	case t <= s.Time:
		return s
	case s.Time != 0:
		target = s.Offset.Toward(target, t.Sub(s.Time))
	}
	return State{Time: t, Term: term, Offset: target}
}
