package waiting

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

var errLeft = errors.New("the caller has left")

func present() error { return nil }

func mustJoin(t *testing.T, r *Room, call quorate.Call) *Waiter {
	t.Helper()
	w, err := r.Join(call, 0, 0, present)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// blockAll runs an entry in which each waiter is blocked with the same run.
func blockAll(r *Room, run Run) {
	r.Begin(1, true)
	for w, _ := r.Next(); w != nil; w, _ = r.Next() {
		r.Block(w, run)
	}
	r.End()
}

func mustBeEmpty(t *testing.T, r *Room) {
	t.Helper()
	if r.count != 0 || r.memory.Used() != 0 || len(r.arrivals)+len(r.lines)+len(r.ready)+len(r.byID) != 0 || !r.index.IsEmpty() {
		t.Errorf("the room keeps %d waiters, %d bytes, %d arrivals, %d lines of which %d are ready, %d ids, and reads: %t",
			r.count, r.memory.Used(), len(r.arrivals), len(r.lines), len(r.ready), len(r.byID), !r.index.IsEmpty())
	}
}

// No entry begins, as on a leader whose disk hangs.
func TestRoom_Limits(t *testing.T) {
	for name, c := range map[string]struct{ argBytes, first, most int }{
		"number": {0, 24576, 32768},
		"bytes":  {1<<20 - 100, 48, 64},
	} {
		t.Run(name, func(t *testing.T) {
			r := NewRoom(nil)
			var all []*Waiter
			for caller := range 10 {
				call := quorate.Call{Name: "TAKE", Caller: fmt.Sprint(caller)}
				bridge.Raw(&call).Args = [][]byte{make([]byte, c.argBytes)}
				w, err := r.Join(call, 0, 0, present)
				for ; err == nil && len(all) <= c.most; w, err = r.Join(call, 0, 0, present) {
					all = append(all, w)
				}
				if quorate.CodeOf(err) != quorate.CodeOverloaded || quorate.OutcomeUnknown(err) || caller == 0 && len(all) != c.first {
					t.Fatalf("with %d waiters, caller %d gets %v", len(all), caller, err)
				}
			}
			if len(all) < c.most-1 || r.Count() != len(all) {
				t.Errorf("%d waiters have joined and %d are counted, want %d", len(all), r.Count(), c.most)
			}
			for _, w := range all {
				r.Withdraw(w, errLeft)
			}
			mustBeEmpty(t, r)
		})
	}
}

func readsOf(bytes int) Run {
	return Run{Reads: []Range{{Start: "a", End: strings.Repeat("z", bytes)}}}
}

func TestRoom_ReadsOverTheLimit(t *testing.T) {
	r := NewRoom(nil)
	w := mustJoin(t, r, quorate.Call{Name: "TAKE"})
	blockAll(r, readsOf(bytesMax*3/4))
	if len(w.reply) == 0 || quorate.CodeOf((<-w.reply).Err) != quorate.CodeOverloaded {
		t.Error("the waiter was not refused")
	}
	mustBeEmpty(t, r)
}

// The reads of a line are those of its newest run, and stay when the waiter of that run leaves.
func TestRoom_ReadsOfALineStayCharged(t *testing.T) {
	r := NewRoom(nil)
	first, second := mustJoin(t, r, quorate.Call{Name: "TAKE"}), mustJoin(t, r, quorate.Call{Name: "TAKE"})
	blockAll(r, readsOf(1))
	r.Wake(slices.Values([][]byte{[]byte("b")}))
	blockAll(r, readsOf(1<<20))
	r.Withdraw(first, errLeft)
	if used := r.memory.Used(); used < 1<<20 {
		t.Errorf("%d bytes are charged for reads of 1 MiB", used)
	}
	r.Withdraw(second, errLeft)
	mustBeEmpty(t, r)
}

func TestRoom_TriggerThatWakesItself(t *testing.T) {
	r := NewRoom([]quorate.Call{{Name: "trigger"}})
	mustJoin(t, r, quorate.Call{Name: "TAKE"})
	for entry, want := range []string{"trigger trigger trigger trigger TAKE", "trigger trigger trigger trigger"} {
		r.Begin(1, entry > 0)
		var ran []string
		for w, _ := r.Next(); w != nil && len(ran) < 10; w, _ = r.Next() {
			ran = append(ran, w.Call.Name)
			if w.IsTrigger {
				r.Block(w, readsOf(1))
				r.Wake(slices.Values([][]byte{[]byte("b")}))
			}
		}
		if got := strings.Join(ran, " "); got != want || r.Due() == 0 {
			t.Errorf("entry %d runs %s, and the next one is due at %d", entry, got, r.Due())
		}
	}
}
