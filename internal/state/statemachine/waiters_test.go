package statemachine_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/state/waiting"
	"github.com/quorate/quorate/internal/test/sample/pile"
)

var piles = quorate.Define("piles", pile.Service, rows)

func pileCall(t *testing.T, operation any) quorate.Call {
	t.Helper()
	call, err := piles.Call(operation)
	must(t, err)
	return call
}

func pushCall(t *testing.T, items ...string) quorate.Call {
	return pileCall(t, pile.Push{Pile: "p", Items: items})
}

// join adds a waiter, which runs first in the next entry.
func (r *replica) join(t *testing.T, call quorate.Call) *waiting.Waiter {
	t.Helper()
	w, err := r.machine.Room().Join(call, 0, 0, func() error { return nil })
	must(t, err)
	return w
}

// runEntry executes and merges one entry, and answers its waiters. It returns how many calls the entry has taken.
func (r *replica) runEntry(t *testing.T, calls ...quorate.Call) int {
	t.Helper()
	x := r.execute(t, calls...)
	r.merge(t, x.Entry)
	r.machine.AnswerWaiters(x, nil)
	return len(x.Replies)
}

// answersOf returns for each waiter its item, the code of its error, or "waits".
func answersOf(t *testing.T, waiters ...*waiting.Waiter) string {
	t.Helper()
	answers := make([]string, len(waiters))
	for i, w := range waiters {
		select {
		case reply := <-w.Reply():
			answers[i] = string(quorate.CodeOf(reply.Err))
			if reply.Err == nil {
				must(t, reply.Value.Into(&answers[i]))
			}
		default:
			answers[i] = "waits"
		}
	}
	return strings.Join(answers, " ")
}

// An attempt that was left behind on the leader may be served while its retry waits further back in the line.
func TestWaiters_AnswerUnderTheirIDWakesThem(t *testing.T) {
	r := newPair(t, piles, statemachine.DefaultLimits)
	take := pileCall(t, pile.Take{Pile: "p"})
	left, other, retry := r.join(t, withID("a", take)), r.join(t, take), r.join(t, withID("a", take))
	r.runEntry(t)
	r.runEntry(t, pushCall(t, "1"))
	if got := answersOf(t, left, other, retry); got != "1 waits 1" {
		t.Errorf("after a waiter with the id was served: %s", got)
	}
	late := r.join(t, withID("b", take))
	r.runEntry(t)
	r.runEntry(t, pushCall(t, "2"), withID("b", take))
	if got := answersOf(t, other, late); got != "waits 2" {
		t.Errorf("after a call with the id that did not wait: %s", got)
	}
}

// Callers who fill each entry neither starve the waiters nor change their order.
func TestWaiters_RunAfterAFullEntry(t *testing.T) {
	r := newPair(t, piles, statemachine.DefaultLimits)
	fill := bridge.Function(piles, func(tx *quorate.Tx) error {
		for i := range 5 {
			rows.Put(tx, fmt.Sprint(tx.Revision(), i), strings.Repeat("x", 1<<20))
		}
		return nil
	})
	take := pileCall(t, pile.Take{Pile: "p"})
	older := r.join(t, take)
	r.runEntry(t)
	newer := r.join(t, take)
	for calls, entries := []quorate.Call{fill, pushCall(t, "1"), fill, fill}, 0; len(calls) > 0; entries++ {
		if entries == 8 {
			t.Fatalf("%d calls are left", len(calls))
		}
		calls = calls[r.runEntry(t, calls...):]
	}
	if got := answersOf(t, older, newer); got != "1 waits" {
		t.Errorf("got %s", got)
	}
}

func TestWaiters_ChangeOfUsersHoldsFromTheNextOne(t *testing.T) {
	r := newPair(t, piles, statemachine.DefaultLimits)
	set := func(rules string) quorate.Call {
		return bridge.Function(piles, func(tx *quorate.Tx) error {
			state, _ := bridge.StateOf(tx)
			state.Set(acl.Key("ann"), []byte(rules))
			return nil
		})
	}
	r.apply(t, set("on ~* +@all"), pushCall(t, "1"))
	take := pileCall(t, pile.Take{Pile: "p"})
	bridge.SetOrigin(&take, acl.Origin{Login: "ann"})
	r.join(t, set("off"))
	revoked := r.join(t, take)
	r.runEntry(t)
	r.runEntry(t)
	if got := answersOf(t, revoked); got != string(quorate.CodeUnauthenticated) {
		t.Errorf("the user who was disabled got %s", got)
	}
}

// A waiter names a time of day, and sleeps by log time.
func TestWaiters_TimeOfDayIsSetForward(t *testing.T) {
	r := newPair(t, piles, statemachine.DefaultLimits)
	r.runEntry(t, pushCall(t, "1"))
	w := r.join(t, pileCall(t, pile.Take{Pile: "p", NotBefore: r.stamp.Time.Date(0).Add(time.Hour)}))
	r.runEntry(t)
	r.pass(time.Second)
	r.stamp.Offset += logtime.Offset(time.Hour)
	r.runEntry(t)
	if got := answersOf(t, w); got != "1" {
		t.Errorf("got %s", got)
	}
}

// The goroutine that asks is awaited when a node closes.
func TestTriggersHaveWork_TriggerDoesNotReturn(t *testing.T) {
	for name, fail := range map[string]func(){"hangs": func() { time.Sleep(10 * time.Hour) }, "exits": runtime.Goexit} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReplica(t, quorate.Define("broken", quorate.Trigger("broken", func(*quorate.Tx) error { fail(); return nil })), statemachine.DefaultLimits)
				haveWork := make(chan bool, 1)
				go func() { haveWork <- r.machine.TriggersHaveWork(r.stamp.Time) }()
				time.Sleep(2 * r.config.Timeout)
				if len(haveWork) == 0 || !<-haveWork {
					t.Error("the trigger is not left to an entry, in which it can be abandoned")
				}
				time.Sleep(10 * time.Hour)
			})
		})
	}
}
