package statemachine_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMachine_Execute_PanicIsLoggedNotReplicated(t *testing.T) {
	for name, call := range map[string]quorate.Call{
		"alone":            callOf("BOOM", "a"),
		"inside of a call": callOf("TXN", "all", "0", "1", "BOOM", "1", "a"),
	} {
		r := newReplica(t, service, statemachine.DefaultLimits)
		x := r.execute(t, withID("x", call))
		if log := r.messages.String(); !strings.Contains(log, "service_test.go") || !strings.Contains(log, "panicked") {
			t.Errorf("%s: the log says %q", name, log)
		}
		sent := append(entry.AppendReply(nil, x.Replies[0]), x.Entry...)
		if bytes.Contains(sent, []byte("service_test.go")) {
			t.Errorf("%s: the answer says %q", name, sent)
		}
	}
}

// The call took effect, but its reply is in a format that this release does not know.
func TestMachine_Execute_UnreadableCachedReply(t *testing.T) {
	for name, record := range map[string][]byte{
		"version": append([]byte{2}, make([]byte, 20)...),
		"short":   {1, 2, 3},
	} {
		r := newReplica(t, service, statemachine.DefaultLimits)
		call := withID("x", callOf("INC", "a"))
		r.apply(t, call)
		r.replace(t, storage.Replies, "x", record)
		reply := r.apply(t, call)[0]
		if quorate.CodeOf(reply.Err) != quorate.CodeInternal || !quorate.OutcomeUnknown(reply.Err) || r.data("a") != "1" {
			t.Errorf("%s: the reply is %+v, and a is %s", name, reply, r.data("a"))
		}
	}
}

// The next leader runs an older release, which does not know the operation. A retry must still get
// its first reply.
func TestMachine_Execute_RetryOnAnOlderRelease(t *testing.T) {
	r := newReplica(t, service, statemachine.DefaultLimits)
	call := withID("x", callOf("INC", "a"))
	r.apply(t, call)
	r.config.Service = quorate.Define("test", quorate.Read[get]("GET", ""))
	r.restart(t)
	if reply := r.apply(t, call)[0]; reply.Err != nil || reply.Revision != 1 {
		t.Errorf("a retry gets %+v", reply)
	}
	call.ID = "y"
	if reply := r.apply(t, call)[0]; quorate.CodeOf(reply.Err) != quorate.CodeUnknownOperation {
		t.Errorf("another call gets %+v", reply)
	}
}

// Queries and views read the state while it is replaced and flushed. Each must see one state or the
// other.
func TestMachine_ReplaceStore_WhileReading(t *testing.T) {
	r := newReplica(t, service, statemachine.DefaultLimits)
	set := func(value string) { r.apply(t, callOf("PUT", "a", value), callOf("PUT", "b", value)) }
	set("0")
	m := r.machine
	stop := make(chan struct{})
	var readers sync.WaitGroup
	reader := func(read func()) {
		readers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					read()
				}
			}
		})
	}
	reader(func() {
		replies := m.Read([]quorate.Call{callOf("GET", "a"), callOf("GET", "b")}, 0)
		if replies[0].Err != nil || replies[0].Revision != replies[1].Revision || !replies[0].Value.Equal(replies[1].Value) {
			t.Errorf("queries of one slice are answered %+v", replies)
		}
	})
	reader(func() {
		view := m.View()
		defer view.Release()
		a, foundA := rows.Get(unfiltered(view), "a")
		b, foundB := rows.Get(unfiltered(view), "b")
		if view.Err() == nil && (!foundA || !foundB || a != b) {
			t.Errorf("a view shows %q and %q", a, b)
		}
	})
	reader(func() { _ = m.Flush() }) // which fails where the state is closed meanwhile
	for i := range testkit.Size(3, 30) {
		r.receive(t, r)
		set(fmt.Sprint(i))
	}
	close(stop)
	readers.Wait()
}

func TestMachine_ReplaceStore_RefusesAnOlderState(t *testing.T) {
	r := newReplica(t, service, statemachine.DefaultLimits)
	r.apply(t)
	s, err := storage.Open(r.options("older"))
	must(t, err)
	defer func() {
		if recover() == nil {
			t.Error("ReplaceStore did not panic")
		}
		must(t, s.Close())
	}()
	_ = r.machine.ReplaceStore(s)
}

// A receiver learns that a key expires earlier than the next one so far.
func TestMachine_ExpiryChanged(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	notified := func(of *replica, calls ...quorate.Call) bool {
		sooner := of.machine.ExpiryChanged()
		r.apply(t, calls...)
		select {
		case <-sooner:
			return true
		default:
			return false
		}
	}
	for name, of := range map[string]*replica{"leader": r, "follower": r.followers[0]} {
		if !notified(of, callOf("HOLD", "a", "1", "100")) || !notified(of, callOf("HOLD", "b", "1", "50")) {
			t.Errorf("the %s is not notified of a key that expires earlier", name)
		}
		if notified(of, callOf("HOLD", "c", "1", "200"), callOf("PUT", "d", "1")) {
			t.Errorf("the %s is notified of a key that expires later", name)
		}
		if end := of.machine.NextExpiry(); end != r.stamp.Time.Add(50e9) {
			t.Errorf("the %s says that the next key expires at %v", name, end)
		}
		r.apply(t, callOf("CLEAR"))
	}
}

func TestMachine_AfterItsStoreFailed(t *testing.T) {
	r := newReplica(t, service, statemachine.DefaultLimits)
	r.apply(t, callOf("INC", "a"))
	x := r.execute(t, callOf("INC", "a"))
	r.close(t)
	if _, err := r.machine.Merge([]statemachine.Entry{{Index: 2, Term: 1, Data: x.Entry}}); err == nil || r.machine.Applied().Index() != 1 {
		t.Errorf("Merge = %v, and the applied index is %d", err, r.machine.Applied().Index())
	}
	if _, err := r.machine.Execute(r.stamp, []quorate.Call{callOf("INC", "a")}); quorate.CodeOf(err) != quorate.CodeUnavailable {
		t.Errorf("Execute = %v", err)
	}
	if reply := r.machine.Read([]quorate.Call{callOf("GET", "a")}, 0)[0]; quorate.CodeOf(reply.Err) != quorate.CodeInternal {
		t.Errorf("Read = %v", errors.Join(reply.Err))
	}
}

// Each kind of call sees its own caller, and a retry must come from the same one.
func TestMachine_Caller_SeenByEachCall(t *testing.T) {
	r := newReplica(t, service, statemachine.DefaultLimits)
	by := func(name string, call quorate.Call) quorate.Call {
		call.Caller = name
		return call
	}
	calls := []quorate.Call{by("eve", callOf("CALLER")), callOf("CALLER"), by("bob", callOf("CALLER"))}
	for _, replies := range [][]quorate.Reply{r.apply(t, calls...), r.machine.Read(calls, 0)} {
		for i, call := range calls {
			if got := replies[i].Value.Text(); got != call.Caller || replies[i].Err != nil {
				t.Errorf("a call by %q sees %q (%v)", call.Caller, got, replies[i].Err)
			}
		}
	}
	check := func(v *quorate.View) error {
		if v.Caller() != "eve" {
			t.Errorf("a function by eve sees %q", v.Caller())
		}
		return nil
	}
	must(t, r.machine.RunView(t.Context(), 0, statemachine.Actor{Caller: "eve"}, time.Minute, check))
	view := r.machine.View()
	defer view.Release()
	_, err := r.machine.RunTransaction(view, r.stamp.Time, statemachine.Actor{Caller: "eve"}, func(tx *quorate.Tx) error { return check(&tx.View) })
	must(t, err)

	r.apply(t, by("eve", withID("x", callOf("INC", "a"))))
	if reply := r.apply(t, by("bob", withID("x", callOf("INC", "a"))))[0]; quorate.CodeOf(reply.Err) != quorate.CodeIDReused {
		t.Errorf("under the id of another caller a call is answered %+v", reply)
	}
}

// OnMerge is called for each entry that changes the state, before it does.
func TestConfig_OnMerge(t *testing.T) {
	r := newReplica(t, service, statemachine.DefaultLimits)
	var merges []storage.Meta
	r.close(t)
	r.config.OnMerge = func(before, after storage.Meta) {
		if now := r.machine.Meta(); now != before {
			t.Errorf("before is %+v, and the state is at %+v", before, now)
		}
		merges = append(merges, after)
	}
	r.start(t)
	late := r.execute(t, callOf("INC", "a"))
	for name, merge := range map[string]func() statemachine.Outcome{
		"an entry":      func() statemachine.Outcome { return r.merge(t, r.execute(t, callOf("INC", "a")).Entry) },
		"a no-op entry": func() statemachine.Outcome { return r.merge(t, noOp(r.stamp.Term)) },
	} {
		merges = nil
		if outcome := merge(); outcome != statemachine.Merged || len(merges) != 1 || merges[0] != r.machine.Meta() {
			t.Errorf("%s: outcome %d, OnMerge got %+v", name, outcome, merges)
		}
	}
	merges = nil
	if outcome := r.merge(t, late.Entry); outcome != statemachine.Skipped || len(merges) != 0 {
		t.Errorf("an earlier execution: outcome %d, OnMerge got %+v", outcome, merges)
	}
}

// A savepoint undoes part of a transaction, on the leader as well as on a follower.
func TestTx_Savepoint(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	r.apply(t, callOf("HOLD", "held", "1", "10"), callOf("PUT", "a", "1"))
	change := func(tx *quorate.Tx) {
		rows.Put(tx, "before", "1")
		if err := tx.Savepoint(func() error {
			rows.Put(tx, "before", "undone")
			rows.Put(tx, "held", "undone")
			rows.Delete(tx, "a")
			rows.Put(tx, "new", "undone")
			return errors.New("no")
		}); err == nil {
			t.Error("Savepoint did not return the error of its function")
		}
		must(t, tx.Savepoint(func() error {
			rows.Put(tx, "after", "1")
			return nil
		}))
	}
	for name, run := range map[string]func(){
		"leader": func() {
			must(t, r.apply(t, function(func(tx *quorate.Tx) error {
				change(tx)
				return nil
			}))[0].Err)
		},
		"follower": func() { r.commit(t, "id", r.followers[0].attemptNow(t, change)) },
	} {
		run()
		if got := fmt.Sprint(r.data("before"), r.data("held"), r.data("a"), r.data("new"), r.data("after")); got != "1111" {
			t.Errorf("%s: the rows are %q", name, got)
		}
		if left := answers(r.machine.Read([]quorate.Call{callOf("LEFT", "held")}, 0), 0); !strings.Contains(left, "in 10s") {
			t.Errorf("%s: what expires is %s", name, left)
		}
		r.apply(t, function(func(tx *quorate.Tx) error {
			rows.Delete(tx, "before")
			rows.Delete(tx, "after")
			return nil
		}))
	}
	r.mustAgree(t)
}
