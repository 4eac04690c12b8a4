package statemachine_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/kv"
)

// Without headroom, only calls pass that free at least as much as they write.
func TestMachine_Execute_WithoutHeadroom(t *testing.T) {
	r := newPair(t, kv.Service, statemachine.DefaultLimits)
	large := strings.Repeat("x", 1000)
	for _, key := range []string{"a", "b", "c", "d"} {
		must(t, r.apply(t, callOf("PUT", key, large))[0].Err)
	}
	full := storage.Headroom{Total: 0, Replies: 1, Sessions: 1}
	r.machine.SetHeadroom(statemachine.Headroom{Headroom: full})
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
	r.machine.SetHeadroom(statemachine.Headroom{Headroom: storage.Headroom{Total: 0, Replies: 1, Sessions: 1}})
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
		headroom storage.Headroom
		want     quorate.Code
	}{
		{storage.Headroom{Total: 0, Replies: 1}, quorate.CodeOverloaded},
		{storage.Headroom{Total: 0, Replies: 1, Reclaiming: true}, quorate.CodeUnavailable}, // nodes retry it
		{storage.Headroom{Total: 1 << 20, Replies: 0}, quorate.CodeOverloaded},
		{storage.Headroom{Total: 1 << 20, Replies: 1}, ""},
	} {
		r.machine.SetHeadroom(statemachine.Headroom{Headroom: tt.headroom})
		if reply := r.apply(t, inc)[0]; quorate.CodeOf(reply.Err) != tt.want {
			t.Errorf("with %+v the answer is %v, want code %q", tt.headroom, reply.Err, tt.want)
		}
	}
	if got := r.apply(t, callOf("GET", "n"))[0].Value.String(); got != "1" {
		t.Errorf("the counter is %s", got)
	}
}

// On a full disk the address that writes much is refused, and one that writes little is not.
func TestMachine_Execute_WithoutHeadroom_SharesTheLastSpace(t *testing.T) {
	const reserve = 16 << 20
	r := newReplica(t, kv.Service, statemachine.DefaultLimits)
	r.machine.SetHeadroom(statemachine.Headroom{Headroom: storage.Headroom{Total: -1, Reserve: reserve}})
	keys, stored := 0, 0
	put := func(address string, size int) error {
		keys++
		err := r.apply(t, from(address, callOf("PUT", strconv.Itoa(keys), strings.Repeat("x", size)))...)[0].Err
		if err == nil {
			stored += size
		}
		return err
	}
	for put("greedy", 50_000) == nil {
	}
	for put("greedy", 1000) == nil {
	}
	for range 100 {
		must(t, put("polite", 100))
	}
	for i := range 100 {
		_ = put(strconv.Itoa(i), 20_000) // most are refused
	}
	if stored > reserve/16 {
		t.Errorf("many addresses have stored %d bytes", stored)
	}
	r.pass(2 * time.Hour)
	must(t, put("polite", 100))
	r.machine.SetHeadroom(statemachine.Headroom{Headroom: storage.Headroom{Total: -reserve / 2, Reserve: reserve}})
	if err := put("polite", 100); quorate.CodeOf(err) != quorate.CodeOverloaded {
		t.Errorf("without much of the reserve a write is answered with %v", err)
	}
}
