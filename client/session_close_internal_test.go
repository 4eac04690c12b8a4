package client

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/logtime"
	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// state is a state machine, as in a node, that runs admitted calls.
type state struct {
	t       *testing.T
	machine *statemachine.Machine
	index   uint64
}

// startState returns a state machine that caches a limited number of replies.
func startState(t *testing.T, cachedMax uint64) *state {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	opened, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "s", Log: log})
	if err != nil {
		t.Fatal(err)
	}
	limits := statemachine.Limits{Window: time.Hour, CachedRepliesMax: cachedMax}
	s := &state{t: t, machine: statemachine.New(statemachine.Config{Service: kv.Service, Store: opened, Limits: limits, Log: log, Timeout: testkit.Timeout})}
	t.Cleanup(func() { _ = s.machine.Close() })
	return s
}

// run executes calls at 50,000 a second. None may fail.
func (s *state) run(calls []quorate.Call) {
	s.t.Helper()
	s.index++
	at := logtime.Time(s.index) * logtime.Time(80*time.Millisecond)
	executed, err := s.machine.Execute(logtime.Stamp{Time: at, Term: 1}, calls)
	if err == nil {
		_, err = s.machine.Merge([]statemachine.Entry{{Index: s.index, Term: 1, Data: executed.Entry}})
	}
	if err != nil {
		s.t.Fatal(err)
	}
	if n := len(executed.Replies); n < len(calls) {
		defer s.run(calls[n:]) // the next entry holds the others
	}
	for i, r := range executed.Replies {
		if r.Err != nil {
			s.t.Fatalf("%s %s with %d cached replies: %v", calls[i].ID, calls[i].Name, s.machine.Meta().Sessions, r.Err)
		}
	}
}

// mustAdmit returns a reservation for n calls, and the calls with their ids.
func mustAdmit(t *testing.T, l *sessionTracker, name string, n int) (reservation, []quorate.Call) {
	t.Helper()
	calls := make([]quorate.Call, n)
	for i := range calls {
		calls[i] = internal.Wire{Name: name, Args: [][]byte{[]byte("n")}}.Call()
	}
	p, err := l.admit(calls)
	if err != nil {
		t.Fatal(err)
	}
	return p, calls
}

// closingCalls returns the calls that close all retired sessions.
func closingCalls(l *sessionTracker) (calls []quorate.Call) {
	for {
		finished := l.takeRetired()
		if len(finished) == 0 {
			return calls
		}
		for _, s := range finished {
			call, times := internal.CloseSession(s.name, s.next, s.announced)
			calls = append(calls, slices.Repeat([]quorate.Call{call}, int(times))...)
		}
	}
}

// With one slow call in each session and all others answered, the nodes cache the replies to the
// last slice only.
func TestSessionTracker_SlowCalls_DoNotFillTheReplyCache(t *testing.T) {
	testkit.Long(t)
	const slice = 4096
	var l sessionTracker
	s := startState(t, 2*sessionSpan)
	for range 2 {
		slow, _ := mustAdmit(t, &l, "SIZE", 1)
		for l.current == slow.session {
			p, calls := mustAdmit(t, &l, "INC", slice)
			s.run(calls)
			l.release(p)
		}
		if !l.release(slow) {
			t.Fatal("the session is not closed")
		}
		s.run(closingCalls(&l))
		if keys := s.machine.Meta().Sessions; keys > 2*slice/16 { // sixteen replies share a key
			t.Fatalf("%d keys of replies are cached although all callers have theirs", keys)
		}
	}
}

// A client that becomes idle after a large slice closes the session, as no later call lets the
// replies go.
func TestSessionTracker_LargeSlice_ClosesItsSession(t *testing.T) {
	testkit.Long(t)
	var l sessionTracker
	s := startState(t, 4*sessionSpan)
	p, calls := mustAdmit(t, &l, "INC", 2*sessionSpan) // more keys than one closing call drops
	s.run(calls)
	if !l.release(p) {
		t.Fatal("the session is not closed")
	}
	s.run(closingCalls(&l))
	// The session itself and the call that closed it.
	if known := s.machine.Meta().Sessions; known != 2 {
		t.Errorf("%d replies are cached, want 2", known)
	}
	if p, _ := mustAdmit(t, &l, "INC", 1); p.first != 1 {
		t.Errorf("the next call has number %d, want 1 of a new session", p.first)
	}
}

// The next call lets a few replies go. Closing the session each time would double the writes of a
// single caller.
func TestSessionTracker_FewCalls_KeepTheSessionOpen(t *testing.T) {
	var l sessionTracker
	for range 3 * sessionSpan / 64 {
		p, _ := mustAdmit(t, &l, "INC", 64)
		if l.release(p) {
			t.Fatalf("the session is closed at %d", p.last)
		}
	}
}

func TestSessionTracker_Release_StartsOneCloser(t *testing.T) {
	var l sessionTracker
	retire := func() bool {
		p, _ := mustAdmit(t, &l, "INC", sessionSpan)
		return l.release(p)
	}
	if first, second := retire(), retire(); !first || second {
		t.Errorf("closers start: first session %v, second session %v; want only the first", first, second)
	}
	if n := len(l.takeRetired()); n != 2 {
		t.Errorf("%d retired sessions, want 2", n)
	}
	if retire() {
		t.Error("a second closer starts before the first has ended")
	}
	if n := len(l.takeRetired()); n != 1 {
		t.Errorf("%d retired sessions, want 1", n)
	}
	if n := len(l.takeRetired()); n != 0 {
		t.Errorf("%d sessions are closed twice", n)
	}
	if !retire() {
		t.Error("no closer starts")
	}
}

func TestSessionTracker_RetiredSessions_AreBounded(t *testing.T) {
	var l sessionTracker
	for i := range retiredMax + 3 {
		l.retire(&session{name: fmt.Sprint("s", i), next: 2, announced: 1})
	}
	kept := l.takeRetired()
	if len(kept) != retiredMax || kept[0].name != "s3" {
		t.Errorf("%d sessions, the oldest %s; want %d from s3 on", len(kept), kept[0].name, retiredMax)
	}
}
