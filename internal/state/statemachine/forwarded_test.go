package statemachine_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// forwarded returns the call as another node forwarded it to the leader of a term.
func forwarded(term, tag uint64, call quorate.Call) quorate.Call {
	bridge.Raw(&call).Term, bridge.Raw(&call).Tag = term, tag
	return call
}

// A call was on its way to a paused leader for so long that its node has retried it. Then that
// leader leads again.
func TestMachine_Execute_RefusesACallForAnEarlierLeader(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	r.stamp.Term = 3
	replies := r.apply(t, forwarded(1, 7, callOf("INC", "n")), forwarded(3, 8, callOf("INC", "n")))
	if !retry.Unserved(replies[0]) || replies[1].Err != nil || r.data("n") != "1" {
		t.Errorf("got %+v, and n is %q; want 1", replies, r.data("n"))
	}
	r.mustAgree(t)
}

// The log tells which forwarded calls took effect. An entry that was skipped has no effect on any
// node.
func TestForwarded_TellsWhatTookEffect(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	r.apply(t, callOf("INC", "n"))
	revision := r.machine.Meta().Revision
	first := r.execute(t, callOf("INC", "n"), forwarded(1, 7, callOf("INC", "n")))
	second := r.execute(t, forwarded(1, 8, callOf("INC", "n")))
	r.merge(t, first.Entry)
	r.merge(t, second.Entry)
	r.merge(t, noOp(1))
	r.apply(t, forwarded(1, 9, callOf("INC", "n")))
	found := make([]quorate.Reply, 3)
	for _, e := range r.log[1:] {
		data, after, err := statemachine.Forwarded(e, revision)
		must(t, err)
		must(t, entry.ReadForwarded(data, 7, make([]quorate.Call, len(found)), found))
		revision = after
	}
	if found[0].Value.Int() != 3 || found[1].Revision != 0 || found[2].Value.Int() != 4 || revision != r.machine.Meta().Revision {
		t.Errorf("found %+v up to revision %d, want 3, nothing and 4 up to %d", found, revision, r.machine.Meta().Revision)
	}
}
