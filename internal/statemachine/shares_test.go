package statemachine_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/session"
	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// sleepy returns a call from an address that takes some time on the leader.
func sleepy(address string, took time.Duration) quorate.Call {
	call := function(func(tx *quorate.Tx) error {
		time.Sleep(took)
		rows.Put(tx, address, "slept")
		return nil
	})
	internal.Raw(&call).Address = address
	return call
}

// applySlow applies a call, and lets the time that it takes pass in the log.
func (r *replica) applySlow(t *testing.T, call quorate.Call) error {
	t.Helper()
	began := time.Now()
	reply := r.apply(t, call)[0]
	r.pass(time.Since(began) + time.Millisecond)
	return reply.Err
}

// A client whose slow calls block others is refused until it has taken less than its share.
func TestMachine_SlowCallsOfOneClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		for range 100 {
			if err := r.applySlow(t, sleepy("greedy", 100*time.Millisecond)); err != nil {
				t.Fatalf("a client alone: %v", err)
			}
		}
		if err := r.applySlow(t, sleepy("polite", 0)); err != nil {
			t.Fatal(err)
		}
		err := r.applySlow(t, sleepy("greedy", 100*time.Millisecond))
		if quorate.CodeOf(err) != quorate.CodeOverloaded || quorate.OutcomeUnknown(err) {
			t.Errorf("the slow client beside another one: %v", err)
		}
		if err := r.applySlow(t, sleepy("polite", 20*time.Millisecond)); err != nil {
			t.Errorf("the other client: %v", err)
		}
		fast := callOf("PUT", "key", "value")
		internal.Raw(&fast).Address = "greedy"
		if err := r.applySlow(t, fast); err != nil {
			t.Errorf("another operation of the slow client: %v", err)
		}
		if err := r.applySlow(t, sleepy("", 20*time.Millisecond)); err != nil {
			t.Errorf("a call of this process: %v", err)
		}
		accepted := 0
		for range 1000 {
			if r.applySlow(t, sleepy("greedy", 50*time.Millisecond)) == nil {
				accepted++
			}
			r.pass(50 * time.Millisecond)
			if err := r.applySlow(t, sleepy("polite", 0)); err != nil {
				t.Fatal(err)
			}
		}
		if accepted < 50 || accepted > 200 {
			t.Errorf("in a minute %d of 1000 slow calls were accepted", accepted)
		}
		r.mustAgree(t)
	})
}

// A call that has run into its time limit is not run again for a minute while others write. Other calls of its
// client are, until three have done so.
func TestMachine_RunawayCall_IsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		script := func(text string, endless bool) quorate.Code {
			call := function(func(*quorate.Tx) error {
				if endless {
					return quorate.Errorf(quorate.CodeTooSlow, "it does not end")
				}
				return nil
			})
			internal.Raw(&call).Address, internal.Raw(&call).Args = "greedy", [][]byte{[]byte(text)}
			if err := r.applySlow(t, sleepy("polite", 0)); err != nil {
				t.Fatal(err)
			}
			return quorate.CodeOf(r.applySlow(t, call))
		}
		for i, step := range []struct {
			after   time.Duration
			text    string
			endless bool
			want    quorate.Code
		}{
			{0, "a", true, quorate.CodeTooSlow},
			{50 * time.Second, "a", true, quorate.CodeOverloaded},
			{0, "fast", false, ""},
			{0, "b", true, quorate.CodeTooSlow},
			{0, "c", true, quorate.CodeTooSlow},
			{0, "d", true, quorate.CodeOverloaded},
			{2 * time.Minute, "a", true, quorate.CodeTooSlow},
		} {
			r.pass(step.after)
			if got := script(step.text, step.endless); got != step.want {
				t.Errorf("step %d: got %q, want %q", i, got, step.want)
			}
		}
	})
}

// fromPort returns a call with an id that comes from a port of an address.
func fromPort(address string, port uint16, id string, call quorate.Call) quorate.Call {
	call.ID, internal.Raw(&call).Address, internal.Raw(&call).Port = quorate.CallID(id), address, port
	return call
}

// One connection takes the whole share of its address. Others there still get ids, but cannot use up what other
// addresses need, however many connections they open.
func TestDedup_AddressAtItsShare(t *testing.T) {
	testkit.Long(t)
	const limit = 40_000
	r := newReplica(t, kv.Service, statemachine.Limits{Window: time.Hour, CachedRepliesMax: limit})
	ids := 0
	accepted := func(address string, count int, port func() uint16) (n int) {
		calls := make([]quorate.Call, count)
		for i := range calls {
			ids++
			calls[i] = fromPort(address, port(), strconv.Itoa(ids), callOf("INC", "n"))
		}
		for _, reply := range r.apply(t, calls...) {
			if reply.Err == nil {
				n++
			} else if quorate.CodeOf(reply.Err) != quorate.CodeOverloaded || quorate.OutcomeUnknown(reply.Err) {
				t.Fatal(reply.Err)
			}
		}
		return n
	}
	first, second, changing := func() uint16 { return 1 }, func() uint16 { return 2 }, func() uint16 { return uint16(ids) }
	for accepted("a", 100, first) > 0 {
	}
	if got := r.machine.Meta().CachedReplies; got != limit*3/4 {
		t.Fatalf("one connection got %d of %d ids", got, limit)
	}
	if got := accepted("a", 3, second); got != 3 {
		t.Errorf("another connection of the address got %d of 3 ids", got)
	}
	for range 50 {
		r.pass(30 * time.Second)
		accepted("a", 50, changing)
	}
	if got := accepted("b", limit/8, first); got != limit/8 {
		t.Errorf("another address got %d of %d ids", got, limit/8)
	}
}

// A few large replies that a session never acknowledges count as much as many small ones.
func TestSessions_LargeRepliesHaveAShare(t *testing.T) {
	r := newReplica(t, kv.Service, statemachine.DefaultLimits)
	const size = 100_000
	must(t, r.apply(t, callOf("PUT", "large", strings.Repeat("x", size)))[0].Err)
	get := func(address string, number, ackedBelow uint64) error {
		// What the disk has left for sessions.
		room := storage.Headroom{Total: 1 << 30, Sessions: (20 - int64(r.machine.Meta().Sessions)) * size}
		r.machine.SetHeadroom(statemachine.Headroom{Headroom: room})
		call := fromPort(address, 1, session.ID(address, number), callOf("GET", "large"))
		internal.Raw(&call).AckedBelow = ackedBelow
		return r.apply(t, call)[0].Err
	}
	for number := uint64(1); get("greedy", number, 1) == nil; number++ {
	}
	if err := get("polite", 1, 1); err != nil {
		t.Errorf("another address: %v", err)
	}
}
