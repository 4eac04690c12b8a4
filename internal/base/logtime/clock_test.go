package logtime_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
)

// machine is a clock with the hardware clocks of its node.
type machine struct {
	*logtime.Clock
	t    *testing.T
	boot time.Duration
	wall time.Time
}

func newMachine(t *testing.T, note logtime.Note) *machine {
	m := &machine{t: t, wall: time.Unix(1_000_000, 0)}
	m.Clock = logtime.NewClock(func() time.Duration { return m.boot }, func() time.Time { return m.wall }, note)
	return m
}

func (m *machine) pass(d time.Duration) {
	m.boot += d
	m.wall = m.wall.Add(d)
}

// mustRead fails unless the clock has the given stamp, time and term. Times are in seconds.
func (m *machine) mustRead(stamp, seconds logtime.Time, term uint64) {
	m.t.Helper()
	if got, want := m.Reading(), (logtime.Reading{Stamp: stamp * 1e9, Time: seconds * 1e9, Term: term}); got != want {
		m.t.Errorf("log time is %+v, want %+v", got, want)
	}
}

func (m *machine) merged(before, now logtime.Time, term, index uint64) {
	m.Merged(before*1e9, logtime.State{Time: now * 1e9, Term: term}, index)
}

func TestClock_Stamp_FollowsTheAnchor(t *testing.T) {
	m := newMachine(t, logtime.Note{})
	m.StartTerm(7, logtime.Anchor{Time: 20e9}, logtime.State{Time: 10e9})
	if a, b := m.Stamp(), m.Stamp(); a.Time != 20e9 || a.Term != 7 || b != a {
		t.Errorf("the stamps are %+v and %+v", a, b)
	}
	m.pass(time.Second)
	m.Appended(5, 5)
	m.pass(time.Second)
	m.merged(10, 21, 7, 5) // its own stamp
	m.mustRead(21, 22, 7)
	m.Update(logtime.Reading{Stamp: 21e9, Time: 99e9, Term: 6}) // an earlier leader, which does not know that it was deposed
	m.mustRead(21, 22, 7)
	m.Merged(21e9, logtime.State{Time: 22e9, Term: 7}, 6)
	if got := m.Stamp(); got.Time != 22e9+1 {
		t.Errorf("the stamp does not follow the previous one: %+v", got)
	}
	m.Update(logtime.Reading{Stamp: 30e9, Time: 31e9, Term: 8})
	m.mustRead(30, 31, 8)
	if got := m.Stamp(); got.Term == 7 {
		t.Errorf("after another node took over it still stamps %+v", got)
	}
}

func TestClock_Merged_CountsFromTheAppend(t *testing.T) {
	m := newMachine(t, logtime.Note{})
	m.Update(logtime.Reading{Stamp: 10e9, Time: 15e9, Term: 3})
	m.pass(time.Second)
	m.Appended(5, 6)
	m.pass(10 * time.Second) // an election
	m.merged(10, 15, 4, 5)
	m.mustRead(15, 25, 4)
	m.merged(15, 17, 5, 6)
	m.mustRead(17, 27, 5)
	m.merged(17, 18, 5, 7) // in the log since before the process started
	m.mustRead(17, 27, 5)
	m.Appended(8, 9)
	m.merged(18, 19, 5, 8) // after a gap
	m.mustRead(17, 27, 5)
	m.Update(logtime.Reading{Stamp: 19e9, Time: 20e9, Term: 3})
	m.mustRead(19, 20, 3)
}

func TestClock_Merged_ReplayedEntries(t *testing.T) {
	note := logtime.Note{Reading: logtime.Reading{Stamp: 10e9, Time: 15e9, Term: 3}, Wall: 999_990e9}
	m := newMachine(t, note)
	for i := range logtime.Time(10) {
		m.merged(i, i+1, 3, uint64(i))
	}
	m.mustRead(0, 0, 0)
	if got := m.Answer(); got.Estimate.Term != 0 || got.Note.Time != 25e9 {
		t.Errorf("the answer is %+v", got)
	}
	if note, expired := m.StaleNote(); expired {
		t.Errorf("it wants to write %+v", note)
	}
}

func TestClock_Appended_AfterTruncation(t *testing.T) {
	m := newMachine(t, logtime.Note{})
	m.Update(logtime.Reading{Stamp: 10e9, Time: 10e9, Term: 3})
	m.Appended(5, 9)
	m.pass(time.Minute)
	m.Appended(7, 8) // raft has truncated the old entries
	m.merged(10, 11, 4, 6)
	m.mustRead(11, 71, 4)
	m.merged(11, 70, 5, 7)
	m.mustRead(70, 70, 5)
}

func TestClock_StaleNote_InANewTerm(t *testing.T) {
	m := newMachine(t, logtime.Note{})
	m.Update(logtime.Reading{Stamp: 10e9, Time: 15e9, Term: 3})
	<-m.NoteChanged()
	note, expired := m.StaleNote()
	if !expired || note.Term != 3 || note.Time != 15e9 {
		t.Fatalf("%+v, %v", note, expired)
	}
	m.NoteWritten(note)
	m.pass(time.Second)
	m.Update(logtime.Reading{Stamp: 10e9, Time: 16e9 + 1, Term: 3})
	select {
	case <-m.NoteChanged():
		t.Error("each message leads to a new note")
	default:
	}
	if _, expired := m.StaleNote(); expired {
		t.Error("the note is stale after a second")
	}
	m.wall = m.wall.Add(time.Hour)
	if _, expired := m.StaleNote(); !expired {
		t.Error("the wall clock was set, but the note is not stale")
	}
}

func TestClock_Appended_IsBounded(t *testing.T) {
	m := newMachine(t, logtime.Note{})
	m.Update(logtime.Reading{Stamp: 1e9, Time: 1e9, Term: 3})
	for i := range uint64(100_000) {
		m.Appended(i, i)
	}
	m.merged(1, 2, 3, 50_000) // appended too long ago
	m.mustRead(1, 1, 3)
	m.Update(logtime.Reading{Stamp: 3e9, Time: 3e9, Term: 3})
	m.merged(3, 4, 3, 99_999)
	m.mustRead(4, 4, 3)
}
