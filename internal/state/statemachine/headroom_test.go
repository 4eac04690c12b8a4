package statemachine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/kv"
)

// Without headroom, only calls pass that free at least as much as they write.
func TestMachine_Execute_WithoutHeadroom(t *testing.T) {
	r := newPair(t, kv.Service, statemachine.DefaultLimits)
	large := strings.Repeat("x", 1000)
	for _, key := range []string{"a", "b", "c", "d"} {
		must(t, r.apply(t, callOf("PUT", key, large))[0].Err)
	}
	r.machine.Gate().SetHeadroom(admission.Headroom{Total: 0, Replies: 1, Sessions: 1})
	for _, tt := range []struct {
		call quorate.Call
		want quorate.Code
	}{
		{callOf("PUT", "new", "1"), quorate.CodeOverloaded},
		{callOf("PUT", "a", large), quorate.CodeOverloaded},
		{callOf("PUT", "a", large+"x"), quorate.CodeOverloaded},
		{callOf("INC", "n"), quorate.CodeOverloaded},
		{callOf("TXN", "all", "0", "2", "DELETE", "1", "b", "PUT", "2", "new", large), quorate.CodeOverloaded},
		{callOf("TXN", "all", "0", "2", "DELETE", "1", "b", "PUT", "2", "new", "small"), ""},
		{callOf("PUT", "a", "small"), ""},
		{callOf("GET", "a"), ""},
		{callOf("DELETE", "c"), ""},
		{withID("deletion", callOf("DELETE", "d")), ""},
		{callOf("DELETE", "missing"), ""},
		{callOf("FLUSH"), ""},
	} {
		reply := r.apply(t, tt.call)[0]
		if quorate.CodeOf(reply.Err) != tt.want || quorate.OutcomeUnknown(reply.Err) {
			t.Errorf("%s is answered with %v, want code %q", tt.call.Name, reply.Err, tt.want)
		}
	}
	r.mustAgree(t)
}

// The headroom shows a deletion only later. A write right after it is to be retried, and not refused for good.
func TestMachine_Execute_WithoutHeadroom_RightAfterADeletion(t *testing.T) {
	r := newPair(t, kv.Service, statemachine.DefaultLimits)
	must(t, r.apply(t, callOf("PUT", "a", strings.Repeat("x", 1000)))[0].Err)
	r.machine.Gate().SetHeadroom(admission.Headroom{Total: 0, Replies: 1, Sessions: 1})
	write := func(after string, want quorate.Code) {
		t.Helper()
		if err := r.apply(t, callOf("INC", "n"))[0].Err; quorate.CodeOf(err) != want {
			t.Errorf("after %s a write is answered with %v, want code %q", after, err, want)
		}
	}
	must(t, r.apply(t, callOf("DELETE", "missing"))[0].Err)
	write("a deletion of nothing", quorate.CodeOverloaded)
	must(t, r.apply(t, callOf("FLUSH"))[0].Err)
	write("a deletion", quorate.CodeUnavailable)
	r.pass(time.Minute)
	write("a deletion that has not made room", quorate.CodeOverloaded)
}

// A call that was refused for lack of space is not remembered, so it can be sent again.
func TestMachine_Execute_WithoutHeadroom_MayBeRepeated(t *testing.T) {
	r := newPair(t, kv.Service, statemachine.DefaultLimits)
	inc := withID("once", callOf("INC", "n"))
	for _, tt := range []struct {
		headroom admission.Headroom
		want     quorate.Code
	}{
		{admission.Headroom{Total: 0, Replies: 1}, quorate.CodeOverloaded},
		{admission.Headroom{Total: 0, Replies: 1, Reclaiming: true}, quorate.CodeUnavailable}, // nodes retry it
		{admission.Headroom{Total: 1 << 20, Replies: 0}, quorate.CodeOverloaded},
		{admission.Headroom{Total: 1 << 20, Replies: 1}, ""},
	} {
		r.machine.Gate().SetHeadroom(tt.headroom)
		if reply := r.apply(t, inc)[0]; quorate.CodeOf(reply.Err) != tt.want {
			t.Errorf("with %+v the answer is %v, want code %q", tt.headroom, reply.Err, tt.want)
		}
	}
	if got := r.apply(t, callOf("GET", "n"))[0].Value.String(); got != "1" {
		t.Errorf("the counter is %s", got)
	}
}

// The bytes of each call count towards the share of its caller in the last space, and the bytes of each entry
// towards the headroom.
func TestMachine_Execute_CountsWhatIsWritten(t *testing.T) {
	r := newReplica(t, kv.Service, statemachine.DefaultLimits)
	put := func(address string, size int) quorate.Code {
		return quorate.CodeOf(r.apply(t, from(address, callOf("PUT", address, strings.Repeat("x", size)))...)[0].Err)
	}
	r.machine.Gate().SetHeadroom(admission.Headroom{Total: 15_000})
	if first, second := put("a", 10_000), put("b", 10_000); first != "" || second != quorate.CodeUnavailable {
		t.Errorf("with room for one, two writes are answered with %q and %q", first, second)
	}
	r.machine.Gate().SetHeadroom(admission.Headroom{Total: -1, Reserve: 16 * 10_000})
	if large, small := put("c", 10_000), put("d", 100); large != quorate.CodeOverloaded || small != "" {
		t.Errorf("on a full disk a large write is answered with %q, and a small one with %q", large, small)
	}
}
