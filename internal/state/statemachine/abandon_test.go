package statemachine_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// callTimeout is how long a call may take in these tests.
const callTimeout = time.Second

// newImpatientReplica starts a pair whose leader abandons slow calls.
func newImpatientReplica(t *testing.T) *replica {
	t.Helper()
	r := newPair(t, service, statemachine.DefaultLimits)
	r.close(t)
	r.config.Timeout = callTimeout
	r.start(t)
	return r
}

// set returns a function that sets a key.
func set(key string) quorate.Call {
	return function(func(tx *quorate.Tx) error {
		rows.Put(tx, key, "was here")
		return nil
	})
}

// A command does not return until the test lets it. It gets an error, and its writes are rolled
// back. The calls around it are not affected, and what it does later changes nothing.
func TestMachine_Execute_AbandonsASlowCall(t *testing.T) {
	for name, hang := range map[string]func(tx *quorate.Tx, wake <-chan struct{}){
		"away from the state": func(_ *quorate.Tx, wake <-chan struct{}) { <-wake },
		"while it reads": func(tx *quorate.Tx, wake <-chan struct{}) {
			for {
				rows.Get(tx, "before")
				select {
				case <-wake:
				case <-time.After(callTimeout / 100):
				}
			}
		},
		"inside a scan": func(tx *quorate.Tx, wake <-chan struct{}) {
			for range rows.Range(tx) {
				<-wake
			}
		},
		"and catches the panic": func(tx *quorate.Tx, wake <-chan struct{}) {
			defer func() { _ = recover() }()
			<-wake
			rows.Get(tx, "before")
		},
		"inside of another command": func(tx *quorate.Tx, wake <-chan struct{}) {
			_, _ = put{"inner", "was here"}.Apply(tx)
			<-wake
			_, _ = put{"inner", "is here"}.Apply(tx)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newImpatientReplica(t)
				r.apply(t, set("old"))
				wake := make(chan struct{})
				hanging := withID("id", function(func(tx *quorate.Tx) error {
					rows.Put(tx, "old", "overwritten")
					rows.Put(tx, "new", "was here")
					hang(tx, wake)
					rows.Put(tx, "new", "is here")
					return nil
				}))
				began := time.Now()
				x := r.execute(t, set("before"), hanging, set("after"))
				if took := time.Since(began); took < callTimeout || took > callTimeout*11/10 {
					t.Errorf("the call was abandoned after %v", took)
				}
				if len(x.Replies) != 2 || x.Replies[0].Err != nil {
					t.Fatalf("the replies are %+v", x.Replies)
				}
				late := x.Replies[1]
				if quorate.CodeOf(late.Err) != quorate.CodeTooSlow || quorate.OutcomeUnknown(late.Err) || late.Revision != 0 {
					t.Errorf("the reply to the call is %+v", late)
				}
				r.merge(t, x.Entry)
				r.mustAgree(t)
				if got := fmt.Sprint(r.data("old"), r.data("new"), r.data("before"), r.data("inner")); got != "was here"+"was here" {
					t.Errorf("the state has %q", got)
				}

				// It wakes up during the next entry.
				before := r.machine.Abandoned()
				next := r.execute(t, function(func(tx *quorate.Tx) error {
					rows.Put(tx, "next", "1")
					close(wake)
					time.Sleep(callTimeout / 2) // let it do what it can
					return nil
				}))
				r.merge(t, next.Entry)
				if after := r.machine.Abandoned(); before != 1 && name != "while it reads" || after != 0 {
					t.Errorf("%d calls were abandoned, and %d are left after it ended", before, after)
				}
				if r.mustAgree(t); r.data("new")+r.data("inner") != "" || r.data("next") != "1" {
					t.Errorf("it wrote %q and %q later", r.data("new"), r.data("inner"))
				}
				// No reply is kept for its id.
				if again := r.apply(t, withID("id", set("again"))); again[0].Err != nil || r.data("again") == "" {
					t.Errorf("another call with its id gets %+v", again[0])
				}
			})
		})
	}
}

// A snapshot replaces the state during a call that is then abandoned. Execute fails, and the call
// must not touch what is executed next.
func TestMachine_Execute_AbandonsACallAfterReplaceStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		r.apply(t, set("old"))
		wake := make(chan struct{})
		go func() {
			time.Sleep(callTimeout / 2)
			r.receive(t, r.followers[0])
		}()
		_, err := r.machine.Execute(r.stamp, []quorate.Call{function(func(tx *quorate.Tx) error {
			<-wake
			rows.Put(tx, "zombie", "was here")
			return nil
		})})
		if quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
			t.Fatalf("Execute = %v", err)
		}
		r.apply(t, function(func(tx *quorate.Tx) error {
			close(wake)
			time.Sleep(callTimeout / 2)
			rows.Put(tx, "next", "1")
			return nil
		}))
		if r.data("zombie") != "" || r.data("next") != "1" || r.machine.Abandoned() != 0 {
			t.Errorf("the state has %q and %q, and %d abandoned calls are left", r.data("zombie"), r.data("next"), r.machine.Abandoned())
		}
		r.mustAgree(t)
	})
}

func TestMachine_Execute_CallExitsItsGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		began := time.Now()
		x := r.execute(t, set("before"), withID("id", function(func(tx *quorate.Tx) error {
			rows.Put(tx, "new", "was here")
			runtime.Goexit()
			return nil
		})), set("after"))
		if len(x.Replies) != 2 || x.Replies[0].Err != nil || quorate.CodeOf(x.Replies[1].Err) != quorate.CodePanicked || time.Since(began) != 0 {
			t.Errorf("after %v the replies are %+v", time.Since(began), x.Replies)
		}
		r.merge(t, x.Entry)
		r.mustAgree(t)
		if r.data("before") == "" || r.data("new") != "" || r.machine.Abandoned() != 0 || r.machine.Meta().CachedReplies != 0 {
			t.Errorf("the state has %q and %q, and %d abandoned calls are left", r.data("before"), r.data("new"), r.machine.Abandoned())
		}
	})
}

// Calls that are slow, but within the timeout, close an entry, so that the calls after them need
// not wait for all of them.
func TestMachine_Execute_SlowCallsCloseTheEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		slow := function(func(*quorate.Tx) error {
			time.Sleep(callTimeout / 2)
			return nil
		})
		if x := r.execute(t, slow, slow); len(x.Replies) != 1 || x.Replies[0].Err != nil {
			t.Errorf("the replies are %+v", x.Replies)
		}
		if log := r.messages.String(); strings.Count(log, "slow call") != 1 {
			t.Errorf("the log says %q", log)
		}
	})
}

// Each query has the whole timeout. All queries of a slice together have little more.
func TestMachine_Read_AbandonsASlowQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		r.apply(t, set("a"))
		nap := func(d time.Duration) quorate.Call { return callOf("NAP", fmt.Sprint(d.Milliseconds())) }
		replies := r.machine.Read([]quorate.Call{nap(callTimeout * 2 / 3), nap(callTimeout * 2 / 3), nap(0)}, 0)
		if replies[0].Err != nil || replies[1].Err != nil || quorate.CodeOf(replies[2].Err) != quorate.CodeOverloaded {
			t.Errorf("slow queries get %+v", replies)
		}
		replies = r.machine.Read([]quorate.Call{nap(2 * callTimeout), nap(0)}, 0)
		if quorate.CodeOf(replies[0].Err) != quorate.CodeTooSlow || quorate.CodeOf(replies[1].Err) != quorate.CodeOverloaded {
			t.Errorf("a query that takes too long gets %+v", replies)
		}
		time.Sleep(callTimeout) // the abandoned query ends at its next read
	})
}

func TestMachine_RunTransaction_AbandonsASlowFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		view := r.machine.View()
		defer view.Release()
		_, err := r.machine.RunTransaction(view, 0, statemachine.Actor{}, func(tx *quorate.Tx) error {
			for {
				time.Sleep(time.Millisecond)
				rows.Get(tx, "a")
			}
		})
		if quorate.CodeOf(err) != quorate.CodeTooSlow {
			t.Errorf("RunTransaction = %v", err)
		}
	})
}

func TestMachine_RunView_TimeoutAndReplaceStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		r.apply(t, set("a"))
		read := func(v *quorate.View) error {
			for range 1000 {
				time.Sleep(time.Millisecond)
				if _, found := rows.Get(v, "a"); !found {
					t.Error("a closed state looks empty")
				}
			}
			return nil
		}
		if err := r.machine.RunView(t.Context(), 0, statemachine.Actor{}, time.Minute, read); err != nil {
			t.Error(err)
		}
		if err := r.machine.RunView(t.Context(), 0, statemachine.Actor{}, time.Second/2, read); quorate.CodeOf(err) != quorate.CodeTooSlow {
			t.Errorf("for half the time: %v", err)
		}
		go func() {
			time.Sleep(time.Second / 2)
			r.receive(t, r.followers[0])
		}()
		if err := r.machine.RunView(t.Context(), 0, statemachine.Actor{}, time.Minute, read); quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("during ReplaceStore: %v", err)
		}
	})
}
