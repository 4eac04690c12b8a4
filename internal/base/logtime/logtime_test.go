package logtime_test

import (
	"math"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/test/seeds"
)

const second = logtime.Time(time.Second)

func at(seconds float64) logtime.Boot { return logtime.Boot(seconds * 1e9) }

func TestTime_Add_Saturates(t *testing.T) {
	last := logtime.Time(math.MaxInt64)
	if got := last.Add(time.Hour); got != last {
		t.Errorf("the last moment plus an hour is %d", got)
	}
	if got := last.Date(logtime.Offset(time.Hour)); !got.Equal(time.Unix(0, math.MaxInt64)) {
		t.Errorf("the time of day after the last moment is %v", got)
	}
	for wall, want := range map[time.Time]logtime.Wall{
		{}:                  0,
		time.Unix(5, 7):     5_000_000_007,
		time.Unix(1<<40, 0): math.MaxInt64,
	} {
		if got := logtime.WallOf(wall); got != want {
			t.Errorf("%v is %d, want %d", wall, got, want)
		}
	}
}

func TestEstimate_Update(t *testing.T) {
	// The anchor is from 100 s, when log time was 10 s.
	known := logtime.Estimate{Anchor: logtime.Anchor{Time: 10 * second, At: at(100)}, Stamp: 5, Term: 3}
	for _, c := range []struct {
		name  string
		said  logtime.Reading
		now   logtime.Boot
		taken bool
	}{
		{"a later stamp", logtime.Reading{Stamp: 6, Time: 7 * second, Term: 3}, at(101), true},
		{"an earlier stamp", logtime.Reading{Stamp: 4, Time: 70 * second, Term: 3}, at(101), false},
		{"a message that was faster", logtime.Reading{Stamp: 5, Time: 11*second + 1, Term: 3}, at(101), true},
		{"a message that was slower", logtime.Reading{Stamp: 5, Time: 11*second - 1, Term: 3}, at(101), false},
		{"a leader that lost a second", logtime.Reading{Stamp: 5, Time: 10 * second, Term: 3}, at(101), true},
		{"an earlier leader", logtime.Reading{Stamp: 5, Time: 10 * second, Term: 2}, at(101), false},
		{"a slower message, long after", logtime.Reading{Stamp: 5, Time: 71*second - 1, Term: 3}, at(161), true},
		{"nothing", logtime.Reading{}, at(161), false},
	} {
		got := known.Update(c.said, c.now)
		if want := (logtime.Estimate{Anchor: logtime.Anchor{Time: c.said.Time, At: c.now}, Stamp: c.said.Stamp, Term: c.said.Term}); c.taken && got != want || !c.taken && got != known {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
	if got := (logtime.Estimate{}).Update(logtime.Reading{Time: 1, Term: 1}, at(5)); got.Term != 1 {
		t.Errorf("an empty estimate is updated to %+v", got)
	}
}

func TestEstimate_Merge(t *testing.T) {
	// The clock is two seconds ahead of the leader's.
	known := logtime.Estimate{Anchor: logtime.Anchor{Time: 12 * second, At: at(100)}, Stamp: 5, Term: 3}
	if got, want := known.Merge(5, 10*second, 3, at(100)), (logtime.Estimate{Anchor: logtime.Anchor{Time: 10 * second, At: at(100)}, Stamp: 10 * second, Term: 3}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if got := known.Merge(4, 5, 3, at(100)); got != known {
		t.Errorf("a node that is catching up estimates %+v", got)
	}
	if got := (logtime.Estimate{}).Merge(0, 5, 3, at(100)); got != (logtime.Estimate{}) {
		t.Errorf("an empty estimate becomes %+v", got)
	}
}

func TestNote(t *testing.T) {
	note := logtime.Note{Reading: logtime.Reading{Stamp: 5, Time: 10 * second, Term: 3}, Wall: 1000e9}
	if got := note.Read(1060e9); got != (logtime.Reading{Stamp: 5, Time: 70 * second, Term: 3}) {
		t.Errorf("a minute later it reads %+v", got)
	}
	for _, c := range []struct {
		name    string
		now     logtime.Reading
		wall    logtime.Wall
		expired bool
	}{
		{"30 s later", logtime.Reading{Stamp: 9, Time: 40 * second, Term: 3}, 1030e9, false},
		{"a minute later", logtime.Reading{Stamp: 5, Time: 70 * second, Term: 3}, 1060e9, true},
		{"another term", logtime.Reading{Stamp: 5, Time: 11 * second, Term: 4}, 1001e9, true},
		{"the wall clock was set ahead", logtime.Reading{Stamp: 5, Time: 11 * second, Term: 3}, 1002e9, true},
		{"the wall clock was set back", logtime.Reading{Stamp: 5, Time: 12 * second, Term: 3}, 1001e9, true},
		{"nothing is known", logtime.Reading{}, 9999e9, false},
	} {
		if got := note.Stale(c.now, c.wall); got != c.expired {
			t.Errorf("%s: expired is %v", c.name, got)
		}
	}
	data := note.Append(nil)
	if got, err := logtime.ReadNote(data); err != nil || got != note {
		t.Errorf("%+v is decoded as %+v, %v", note, got, err)
	}
	for i := range data {
		data[i] ^= 1
		if got, err := logtime.ReadNote(data); err == nil {
			t.Errorf("with a flipped bit in byte %d it is decoded as %+v", i, got)
		}
		data[i] ^= 1
		if _, err := logtime.ReadNote(data[:i]); err == nil {
			t.Errorf("%d bytes of it are accepted", i)
		}
	}
}

func TestChoose(t *testing.T) {
	state := logtime.State{Time: 100 * second, Term: 4}
	estimate := func(stamp, now logtime.Time) logtime.Answer {
		return logtime.Answer{Estimate: logtime.Reading{Stamp: stamp, Time: now, Term: 4}, At: at(9)}
	}
	note := func(term uint64, now logtime.Time) logtime.Answer {
		return logtime.Answer{Note: logtime.Reading{Stamp: 90 * second, Time: now, Term: term}, At: at(9)}
	}
	const never = -1
	for _, c := range []struct {
		name    string
		answers []logtime.Answer
		notes   bool
		want    logtime.Time // a second after the answers came
		changed time.Duration
	}{
		{"the largest estimate", []logtime.Answer{{}, estimate(100*second, 150*second), estimate(100*second, 160*second)}, false, 161 * second, 0},
		{"an estimate after an older stamp does not count", []logtime.Answer{estimate(99*second, 190*second), estimate(100*second, 150*second)}, true, 151 * second, 0},
		{"no estimate yet", []logtime.Answer{estimate(99*second, 190*second), {}}, false, never, 0},
		{"the median of notes", []logtime.Answer{note(4, 300*second), note(4, 301*second), note(4, 302*second)}, true, 302*second - 1e8, 2 * time.Second},
		{"one clock of three was set ahead", []logtime.Answer{note(4, 300*second), note(4, 300*second), note(4, 9000*second)}, true, 301*second - 1e8, 8700 * time.Second},
		{"one clock of two was set ahead", []logtime.Answer{note(4, 300*second), note(4, 9000*second)}, true, 301*second - 1e8, 8700 * time.Second},
		{"two clocks were set back", []logtime.Answer{note(4, 30*second), note(4, 30*second), note(4, 300*second)}, true, 100 * second, 201 * time.Second},
		{"notes of another term", []logtime.Answer{note(3, 300*second), note(3, 300*second), note(4, 300*second)}, true, 100 * second, 0},
		{"no notes", make([]logtime.Answer, 2), true, 100 * second, 0},
	} {
		got, ok := logtime.Choose(state, c.answers, 3, at(10), c.notes)
		if sure := len(c.answers) > 1 && c.answers[1].Estimate.Term != 0; got.Sure != (ok && sure) {
			t.Errorf("%s: Sure is %v", c.name, got.Sure)
		}
		if ok != (c.want != never) || ok && got.Now(at(10)) != c.want || got.Changed != c.changed {
			t.Errorf("%s: %v at 10 s, changed by %v, %v; want %v and %v", c.name, time.Duration(got.Now(at(10))), got.Changed, ok, time.Duration(c.want), c.changed)
		}
	}
	if got, _ := logtime.Choose(state, []logtime.Answer{note(4, 300*second), note(4, 300*second)}, 3, at(10), true); !got.Sure || got.Now(at(10)) != 301*second-1e8 {
		t.Errorf("two of three agree: %+v", got)
	}
	// Two of five clocks were set ahead, and only one right clock answers.
	answers := []logtime.Answer{note(4, 9000*second), note(4, 9000*second), note(4, 300*second)}
	if got, _ := logtime.Choose(state, answers, 5, at(10), true); got.Now(at(10)) > 301*second {
		t.Errorf("two wrong clocks of five move log time to %v", time.Duration(got.Now(at(10))))
	}
}

func TestTargetOffset(t *testing.T) {
	hour := logtime.Offset(time.Hour)
	for _, c := range []struct {
		name  string
		inUse logtime.Offset
		said  []logtime.Offset
		want  logtime.Offset
	}{
		{"the first", 0, []logtime.Offset{hour, -900 * hour}, -900 * hour},
		{"the middle one", hour, []logtime.Offset{9 * hour, 2 * hour, -900 * hour}, 2 * hour},
		{"silent voters count as the offset in use", hour, []logtime.Offset{hour, -900 * hour}, hour},
		{"a little off", hour, []logtime.Offset{hour + 1e8, hour + 1e8, hour + 1e8}, hour},
	} {
		if got := logtime.TargetOffset(c.inUse, c.said, 3); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, time.Duration(got), time.Duration(c.want))
		}
	}
}

// Whatever leaders aim at, the time of day never goes back and runs at half speed at least.
func TestState_Advance_TimeOfDayNeverGoesBack(t *testing.T) {
	rng := seeds.Random(t)
	var state logtime.State
	for range 10_000 {
		before := state
		stamp := state.Time.Add(time.Duration(rng.Int64N(int64(time.Hour)) - int64(time.Minute)))
		state = state.Advance(stamp, 1, logtime.Offset(rng.Int64N(1e18)))
		passed, shown := state.Time.Sub(before.Time), state.Time.Date(state.Offset).Sub(before.Time.Date(before.Offset))
		if passed < 0 || before.Time != 0 && shown < passed/2 {
			t.Fatalf("log time advanced by %v, and the time of day by %v", passed, shown)
		}
	}
}

// This tests the proof in the package comment: leaders change, clocks run at different speeds, and
// messages are late. Log time minus real time never rises from one merged stamp to the next by more
// than the clocks differ.
func TestLogTime_NeverGainsOnRealTime(t *testing.T) {
	rng := seeds.Random(t)
	const nodes, drift = 3, 100e-6
	type node struct {
		speed    float64
		estimate logtime.Estimate
	}
	var all [nodes]node
	for i := range all {
		all[i].speed = 1 + drift*(2*rng.Float64()-1)
	}
	real := time.Duration(0)
	boot := func(i int) logtime.Boot { return logtime.Boot(float64(real) * all[i].speed) }
	var state logtime.State
	ahead, stampedAt := time.Duration(math.MinInt64), time.Duration(0)
	leader, term := 0, uint64(1)
	all[0].estimate = logtime.Estimate{Anchor: logtime.Anchor{At: boot(0)}, Term: 1}
	for range 20_000 {
		real += time.Duration(rng.Int64N(int64(10 * time.Second)))
		if rng.IntN(50) == 0 {
			real += time.Duration(rng.Int64N(int64(10 * time.Hour)))
		}
		switch rng.IntN(10) {
		case 0: // an election, which the same node may win
			leader, term = rng.IntN(nodes), term+1
			var answers []logtime.Answer
			for i := range all {
				if i == leader || len(answers) == 0 || rng.IntN(2) == 0 {
					answers = append(answers, logtime.Answer{Estimate: all[i].estimate.Read(boot(i)), At: boot(leader)})
				}
			}
			choice, _ := logtime.Choose(state, answers, nodes, boot(leader), true)
			all[leader].estimate = logtime.Estimate{Anchor: choice.Anchor, Stamp: state.Time, Term: term}
		case 1, 2, 3: // the leader stamps an entry; one follower may be cut off
			before, line := state.Time, all[leader].estimate
			stamp := max(line.Now(boot(leader)), before+1)
			state = state.Advance(stamp, term, 1)
			now := time.Duration(stamp) - real
			if allowed := time.Duration(2 * drift * float64(real-stampedAt)); ahead != math.MinInt64 && now-ahead > allowed+time.Duration(2*drift*float64(time.Minute))+time.Millisecond {
				t.Fatalf("log time gained %v on real time in %v", now-ahead, real-stampedAt)
			}
			ahead, stampedAt = now, real
			all[leader].estimate.Stamp = stamp
			cut := rng.IntN(2 * nodes)
			real += time.Duration(rng.Int64N(int64(50 * time.Millisecond)))
			for i := range all {
				if i != leader && i != cut {
					all[i].estimate = all[i].estimate.Merge(before, stamp, term, boot(i))
				}
			}
		default: // the leader reports the time
			reported := all[leader].estimate.Read(boot(leader))
			real += time.Duration(rng.Int64N(int64(50 * time.Millisecond)))
			for i := range all {
				if i != leader && rng.IntN(4) > 0 {
					all[i].estimate = all[i].estimate.Update(reported, boot(i))
				}
			}
		}
	}
}
