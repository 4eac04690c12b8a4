package statemachine_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// repeated is a call n times.
func repeated(n int, call quorate.Call) []quorate.Call {
	calls := make([]quorate.Call, n)
	for i := range calls {
		calls[i] = call
	}
	return calls
}

// The calls of an entry are followed by those of the next, where they write too much for one.
func TestMachine_Execute_ClosesAFullEntry(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	flood := callOf("FLOOD", "1")
	x := r.execute(t, repeated(10, flood)...)
	if len(x.Replies) != 4 {
		t.Errorf("%d calls that write 1 MiB share an entry", len(x.Replies))
	}
	if replies := r.apply(t, repeated(10, flood)...); len(replies) != 10 || replies[9].Revision != 10 || r.index != 3 {
		t.Errorf("%d answers came with %d entries", len(replies), r.index)
	}
	r.mustAgree(t)
}

// mustEnd checks that the first replies are answers and all later ones, at least one, have an error
// code.
func mustEnd(t *testing.T, replies []quorate.Reply, code quorate.Code, atMost int) {
	t.Helper()
	answered := 0
	for answered < len(replies) && replies[answered].Err == nil {
		answered++
	}
	for i, reply := range replies[answered:] {
		if quorate.CodeOf(reply.Err) != code || quorate.OutcomeUnknown(reply.Err) {
			t.Fatalf("reply %d: %v, want code %s", answered+i, reply.Err, code)
		}
	}
	if answered == 0 || answered > atMost || answered == len(replies) {
		t.Errorf("%d of %d calls are answered, want at most %d", answered, len(replies), atMost)
	}
}

// Replies are in memory until their entry is merged.
func TestMachine_Execute_RepliesAreBounded(t *testing.T) {
	r := newReplica(t, kv.Service, statemachine.DefaultLimits)
	r.apply(t, callOf("PUT", "large", strings.Repeat("x", 1<<20-10)))
	get := callOf("GET", "large")
	if x := r.execute(t, repeated(200, get)...); len(x.Replies) < 70 || len(x.Replies) > 90 {
		t.Errorf("one entry answers %d calls, want at most 90", len(x.Replies))
	}
	mustEnd(t, r.machine.Read(repeated(200, get), 0), quorate.CodeOverloaded, 90)

	args := []string{"each", "0", "200"}
	for range 200 {
		args = append(args, "GET", "1", "large")
	}
	txn := r.apply(t, callOf("TXN", args...))[0]
	must(t, txn.Err)
	result, err := callargs.ReadTxn(txn.Value)
	must(t, err)
	mustEnd(t, result.Results, quorate.CodeTooLarge, 17)
	args[0] = "all"
	if reply := r.apply(t, callOf("TXN", args...))[0]; quorate.CodeOf(reply.Err) != quorate.CodeTooLarge {
		t.Errorf("all or nothing: %v", reply.Err)
	}
}

// A call that acknowledges many others deletes only some of their replies, and the calls after it
// are not delayed.
func TestSessions_AckBelow_IsBounded(t *testing.T) {
	testkit.Long(t)
	r := newPair(t, kv.Service, statemachine.DefaultLimits)
	const answers, each = 20_000, 5_000
	name := strings.Repeat("s", 80)
	for i := 0; i < answers; i += each {
		r.apply(t, inSession(name, i+1, each)...)
	}
	far := callOf("INC", "n")
	for step := 1; ; step++ {
		far.ID, bridge.Raw(&far).AckedBelow = quorate.CallID(session.ID(name, uint64(apart*(answers+step)))), uint64(apart*(answers+step))
		before := r.machine.Meta().Sessions
		replies := r.apply(t, far, callOf("INC", "other"))
		if err := errors.Join(replies[0].Err, replies[1].Err); err != nil {
			t.Fatal(err)
		}
		after := r.machine.Meta().Sessions
		if before-after > 1100 {
			t.Fatalf("one call deleted %d replies", before-after)
		}
		if after < 100 {
			t.Logf("%d replies took %d calls", answers, step)
			break
		}
		if step > 30 {
			t.Fatalf("after %d calls %d are left", step, after)
		}
	}
	late := callOf("INC", "n")
	late.ID, bridge.Raw(&late).AckedBelow = quorate.CallID(session.ID(name, 7)), 1
	if reply := r.apply(t, late)[0]; quorate.CodeOf(reply.Err) != quorate.CodeIDReused || !quorate.OutcomeUnknown(reply.Err) {
		t.Errorf("an acknowledged call runs again: %v", reply.Err)
	}
	r.mustAgree(t)
}

// apart is a distance between numbers at which each reply has a key of its own.
const apart = 16

// inSession returns calls of a session, whose numbers are apart.
func inSession(name string, first, count int) []quorate.Call {
	calls := repeated(count, callOf("INC", "n"))
	for i := range calls {
		calls[i].ID, bridge.Raw(&calls[i]).AckedBelow = quorate.CallID(session.ID(name, uint64(apart*(first+i)))), 1
	}
	return calls
}

// Many replies become too old at once. Each entry evicts some of them, and still executes its
// calls.
func TestDedup_EvictReplies_IsBounded(t *testing.T) {
	testkit.Long(t)
	r := newPair(t, kv.Service, statemachine.Limits{Window: time.Minute, CachedRepliesMax: 1 << 20})
	const answers, each = 40_000, 10_000
	for i := 0; i < answers; i += each {
		r.apply(t, inSession(strings.Repeat("s", 80), i+1, each)...)
		r.apply(t, withID(fmt.Sprint(i), callOf("INC", "n")))
	}
	r.pass(time.Hour)
	known := func() uint64 { return r.machine.Meta().Sessions + r.machine.Meta().CachedReplies }
	before := known()
	x := r.execute(t, repeated(20_000, callOf("GET", "n"))...)
	if len(x.Replies) != 20_000 {
		t.Errorf("an entry that evicts replies executes only %d calls", len(x.Replies))
	}
	r.merge(t, x.Entry)
	if forgotten := before - known(); forgotten < 5000 {
		t.Errorf("an entry with many calls evicted %d replies", forgotten)
	}
	for known() > 0 {
		before := known()
		if r.apply(t); known() == before {
			t.Fatalf("an entry evicted none of %d replies", before)
		}
	}
	r.mustAgree(t)
}

func TestSessions_RefusedCallLeavesNoTrace(t *testing.T) {
	r := newReplica(t, kv.Service, statemachine.Limits{Window: time.Hour, CachedRepliesMax: 10})
	for i := range 100 {
		r.apply(t, inSession(fmt.Sprint("s", i), 1, 1)...)
	}
	if left := r.machine.Meta().Sessions; left > 11 {
		t.Errorf("refused calls left %d keys", left-10)
	}
}

// A reply that is too large to keep is returned once if the call changed nothing. A retry gets an
// error.
func TestDedup_LargeReplyOfAQuery(t *testing.T) {
	r := newReplica(t, kv.Service, statemachine.DefaultLimits)
	r.apply(t, callOf("PUT", "a", strings.Repeat("x", 1<<20-10)))
	get, err := kv.Service.Call(kv.MGet{Keys: []kv.Key{"a", "a"}})
	must(t, err)
	both := []quorate.Call{withID("q", get), withID("p", callOf("PUT", "a", "1"))}
	first := r.apply(t, both...)
	if err := errors.Join(first[0].Err, first[1].Err); err != nil || len(first[0].Value.List()) != 2 {
		t.Fatal(err)
	}
	again := r.apply(t, both...)
	if quorate.CodeOf(again[0].Err) != quorate.CodeTooLarge || again[1].Err != nil {
		t.Errorf("again: %v and %v", again[0].Err, again[1].Err)
	}
}

// The same holds for a command in a session, which only the node itself repeats. With an id that
// its caller chose, the command is refused.
func TestDedup_LargeReplyOfACommand(t *testing.T) {
	r := newReplica(t, kv.Service, statemachine.DefaultLimits)
	r.apply(t, callOf("PUT", "a", strings.Repeat("x", 1<<20-10)))
	large := callOf("TXN", "each", "0", "3", "GET", "1", "a", "GET", "1", "a", "INC", "1", "n")
	if reply := r.apply(t, withID("chosen", large))[0]; quorate.CodeOf(reply.Err) != quorate.CodeTooLarge || quorate.OutcomeUnknown(reply.Err) {
		t.Errorf("under an id of its own: %v", reply.Err)
	}
	large.ID, bridge.Raw(&large).AckedBelow = quorate.CallID(session.ID("s", 1)), 1
	if reply := r.apply(t, large)[0]; reply.Err != nil {
		t.Errorf("in a session: %v", reply.Err)
	}
	if reply := r.apply(t, large)[0]; quorate.CodeOf(reply.Err) != quorate.CodeTooLarge || !quorate.OutcomeUnknown(reply.Err) {
		t.Errorf("again: %v", reply.Err)
	}
	if n := r.apply(t, callOf("INC", "n"))[0].Value.Int(); n != 2 {
		t.Errorf("it took effect %d times", n-1)
	}
}

// largeError fails with an error that is too large to keep.
type largeError struct{}

func (largeError) Apply(*quorate.Tx) (int64, error) {
	return 0, quorate.Errorf("sold_out", "%s", strings.Repeat("x", quorate.RowBytesMax))
}

// A retry of a failed call must not report success.
func TestDedup_LargeErrorOfACommand(t *testing.T) {
	r := newReplica(t, quorate.Define("talk", quorate.Write[largeError]("TALK", "")), statemachine.DefaultLimits)
	call := callOf("TALK")
	call.ID, bridge.Raw(&call).AckedBelow = quorate.CallID(session.ID("s", 1)), 1
	for range 2 {
		if reply := r.apply(t, call)[0]; quorate.CodeOf(reply.Err) != "sold_out" || quorate.OutcomeUnknown(reply.Err) {
			t.Errorf("it ends with %.200v", reply.Err)
		}
	}
}

// Clients that open sessions without end do not block the calls of nodes.
func TestSessions_ClientsDoNotCrowdOutNodes(t *testing.T) {
	r := newReplica(t, kv.Service, statemachine.Limits{Window: time.Hour, CachedRepliesMax: 10})
	for i := range 20 {
		r.apply(t, inSession(fmt.Sprint("s", i), 1, 1)...)
	}
	if reply := r.apply(t, inSession("another", 1, 1)...)[0]; quorate.CodeOf(reply.Err) != quorate.CodeOverloaded {
		t.Errorf("a client gets %v", reply.Err)
	}
	for _, reply := range r.apply(t, inSession(session.NodePrefix+"n", 1, 5)...) {
		if reply.Err != nil {
			t.Errorf("a node gets %v", reply.Err)
		}
	}
}

// from returns calls that a client at an address sent. It names another user in each.
func from(address string, calls ...quorate.Call) []quorate.Call {
	for i := range calls {
		bridge.Raw(&calls[i]).Address, calls[i].Caller = address, "user of "+string(calls[i].ID)
	}
	return calls
}

// A client that uses up ids or sessions is refused before others are. Its retries get their replies.
func TestDedup_GreedyCaller_LeavesRoomForOthers(t *testing.T) {
	testkit.Long(t)
	chosen := func(name string, i int) []quorate.Call {
		return []quorate.Call{withID(fmt.Sprint(name, i), callOf("INC", name))}
	}
	session := func(name string, i int) []quorate.Call { return inSession(fmt.Sprint(name, i), 1, 1) }
	for name, call := range map[string]func(name string, i int) []quorate.Call{"ids": chosen, "sessions": session} {
		t.Run(name, func(t *testing.T) {
			r := newReplica(t, kv.Service, statemachine.Limits{Window: time.Hour, CachedRepliesMax: 1000})
			greedy := func(first int) (accepted int) {
				for i := range 1000 {
					if r.apply(t, from("10.0.0.1", call("greedy", first+i)...)...)[0].Err == nil {
						accepted++
					}
				}
				return accepted
			}
			polite := func(first int) {
				t.Helper()
				for i := range 10 {
					if reply := r.apply(t, from("10.0.0.2", call("polite", first+i)...)...)[0]; reply.Err != nil {
						t.Fatalf("polite call %d: %v", i, reply.Err)
					}
				}
			}
			if n := greedy(0); n < 300 || n > 800 {
				t.Errorf("a greedy client had %d calls accepted of 1000", n)
			}
			polite(0)
			if reply := r.apply(t, from("10.0.0.1", call("greedy", 0)...)...)[0]; reply.Err != nil {
				t.Errorf("a retry of the greedy client: %v", reply.Err)
			}
			r.restart(t) // another leader does not know whose the replies are
			greedy(1000)
			polite(1000)
			r.pass(2 * time.Hour)
			for r.machine.Meta().CachedReplies+r.machine.Meta().Sessions > 0 {
				r.apply(t)
			}
			if n := greedy(2000); n < 300 {
				t.Errorf("after the window a greedy client had %d calls accepted", n)
			}
		})
	}
}
