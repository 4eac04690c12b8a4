package statemachine_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/kv"
)

// TestUsers_ChangeHoldsFromTheNextCall has the change in the middle of a batch, and on a full disk.
func TestUsers_ChangeHoldsFromTheNextCall(t *testing.T) {
	r := newPair(t, kv.Service, statemachine.DefaultLimits)
	set := func(rules string) quorate.Call {
		return bridge.Function(kv.Service, func(tx *quorate.Tx) error {
			state, _ := bridge.StateOf(tx)
			state.Set(acl.Key("ann"), []byte(rules))
			return nil
		})
	}
	inc := callOf("INC", "a")
	bridge.SetOrigin(&inc, acl.Origin{Login: "ann"})
	r.apply(t, set("on ~* +@all"))
	replies := r.apply(t, withID("first", inc), set("off"), inc, withID("first", inc), set("on ~* +@all of-a-newer-release"), inc)
	for i, want := range []quorate.Code{"", "", quorate.CodeUnauthenticated, "", "", quorate.CodeUnauthenticated} {
		if quorate.CodeOf(replies[i].Err) != want {
			t.Errorf("call %d: %v, want %q", i, replies[i].Err, want)
		}
	}
	// Update asks under the id of a node until the answer is decided.
	refused := r.apply(t, withID("second", inc), withID(session.NodePrefix+"a", inc))
	if retry.Decided(refused[0]) || !retry.Decided(refused[1]) {
		t.Errorf("without a valid login, the ids of a caller and of a node get %+v", refused)
	}
	r.machine.Gate().SetHeadroom(admission.Headroom{})
	must(t, r.apply(t, set("on ~* +@all -put -inc -append"))[0].Err)
	other := newReplica(t, kv.Service, statemachine.DefaultLimits)
	other.receive(t, r)
	if other.machine.Users().LoggedIn("ann") == nil {
		t.Error("the users of a snapshot are not known")
	}
}
