package statemachine_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// Two entries are executed on one revision. The second one would undo the first.
func TestMachine_Merge_SkipsAnotherBase(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	r.apply(t, callOf("INC", "n"))
	first, second := r.execute(t, callOf("INC", "n")), r.execute(t, callOf("INC", "n", "10"))
	if outcome := r.merge(t, first.Entry); outcome != statemachine.Merged {
		t.Fatalf("the outcome of the first is %d", outcome)
	}
	before := r.content(t)
	if outcome := r.merge(t, second.Entry); outcome != statemachine.Skipped {
		t.Errorf("the outcome of the second is %d", outcome)
	}
	after := r.content(t)
	if before.meta.Index++; after != before || r.machine.Applied().Index() != before.meta.Index {
		t.Errorf("it left %+v, want %+v", after, before)
	}
	r.mustAgree(t)
}

// A leader lost its term and won another while its entry waited. The stamp of the entry comes from
// an anchor that is no longer valid.
func TestMachine_Merge_SkipsAnEarlierTerm(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	x := r.execute(t, callOf("INC", "n"))
	r.stamp.Term = 2
	if outcome := r.merge(t, x.Entry); outcome != statemachine.Skipped || r.data("n") != "" {
		t.Errorf("the outcome is %d and n is %q", outcome, r.data("n"))
	}
	if outcome := r.merge(t, noOp(1)); outcome != statemachine.Skipped {
		t.Errorf("the outcome of a no-op entry of an earlier term is %d", outcome)
	}
	r.mustAgree(t)
}

func TestMachine_Merge_NoOpInvalidatesEarlierEntries(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	r.apply(t, callOf("INC", "n"))
	x := r.execute(t, callOf("INC", "n"))
	before := r.content(t)
	if outcome := r.merge(t, noOp(1)); outcome != statemachine.Merged {
		t.Fatalf("the outcome of the no-op entry is %d", outcome)
	}
	if outcome := r.merge(t, x.Entry); outcome != statemachine.Skipped {
		t.Errorf("the outcome of an earlier execution is %d", outcome)
	}
	after := r.content(t)
	if after.hash != before.hash || after.meta.Revision != before.meta.Revision+1 || after.meta.Clock != before.meta.Clock {
		t.Errorf("it left %+v of %+v", after, before)
	}
	r.apply(t, callOf("INC", "n"))
	if r.mustAgree(t); r.data("n") != "2" {
		t.Errorf("n is %s", r.data("n"))
	}
}

func TestMachine_Merge_IgnoresAppliedEntries(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	r.apply(t, callOf("INC", "n"))
	x := r.execute(t, callOf("INC", "n"))
	before := r.content(t)
	// It would fit the state.
	if outcome := r.mergeAt(t, statemachine.Entry{Index: r.index, Term: 1, Data: x.Entry}); outcome != statemachine.Unknown {
		t.Errorf("the outcome is %d", outcome)
	}
	if after := r.content(t); after != before {
		t.Errorf("it left %+v, want %+v", after, before)
	}
}

// A snapshot of the same revision has replaced the state on which the leader executed. Its batch
// belongs to the closed store.
func TestMachine_Merge_AfterReplaceStore(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	r.apply(t, callOf("INC", "n"))
	x := r.execute(t, callOf("INC", "n"))
	r.receive(t, r.followers[0])
	if outcome := r.merge(t, x.Entry); outcome != statemachine.Merged || r.data("n") != "2" {
		t.Errorf("the outcome is %d and n is %q", outcome, r.data("n"))
	}
	r.mustAgree(t)
}

// Raft does not tell a deposed leader what became of its entry. The state does.
func TestExecution_Wait(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(r *replica, x *statemachine.Execution)
		want    statemachine.Outcome
	}{
		"it is merged":  {func(r *replica, x *statemachine.Execution) { r.merge(t, bytes.Clone(x.Entry)) }, statemachine.Merged},
		"a term begins": {func(r *replica, _ *statemachine.Execution) { r.merge(t, noOp(1)) }, statemachine.Skipped},
		"another entry is merged": {func(r *replica, _ *statemachine.Execution) {
			r.merge(t, r.followers[0].execute(t, callOf("INC", "n", "2")).Entry)
		}, statemachine.Skipped},
		"a snapshot comes": {func(r *replica, x *statemachine.Execution) {
			r.followers[0].merge(t, x.Entry)
			r.receive(t, r.followers[0])
		}, statemachine.Unknown},
		"nothing until ctx ends": {func(*replica, *statemachine.Execution) {}, statemachine.Unknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newPair(t, service, statemachine.DefaultLimits)
			call := callOf("INC", "n")
			bridge.Raw(&call).Once = false
			x := r.execute(t, call)
			c.happens(r, x)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if got := x.Wait(ctx); got != c.want {
				t.Errorf("%s: the outcome is %d, want %d", name, got, c.want)
			}
		})
	}
}

// Two states have one revision but a different history.
func TestMachine_Merge_DivergedHistory(t *testing.T) {
	leader, other := newReplica(t, service, statemachine.DefaultLimits), newReplica(t, service, statemachine.DefaultLimits)
	leader.apply(t, callOf("PUT", "a", "1"))
	other.apply(t, callOf("PUT", "a", "2"))
	other.mustDiverge(t, leader.execute(t, callOf("PUT", "b", "1")))
}

// An entry patches a value that differs on a node with a damaged disk.
func TestMachine_Merge_PatchOfADamagedValue(t *testing.T) {
	for name, damaged := range map[string][]byte{"changed": bytes.Repeat([]byte("y"), 6000), "missing": nil} {
		t.Run(name, func(t *testing.T) {
			r := newPair(t, service, statemachine.DefaultLimits)
			r.apply(t, callOf("PUT", "a", strings.Repeat("x", 5000)))
			other := r.followers[0]
			other.replace(t, storage.Data, rowsPrefix+"a", damaged)
			other.mustDiverge(t, r.execute(t, callOf("APPEND", "a", "z")))
		})
	}
}

// mustDiverge checks that an entry stops a replica without any visible effect. A reader that waits
// for the index must not see a state without it.
func (r *replica) mustDiverge(t *testing.T, x *statemachine.Execution) {
	t.Helper()
	before := r.content(t)
	_, err := r.machine.Merge([]statemachine.Entry{{Index: 2, Term: 1, Data: x.Entry}})
	if !errors.Is(err, statemachine.ErrDiverged) {
		t.Errorf("Merge says %v", err)
	}
	if after := r.content(t); after != before || r.machine.Applied().Index() != before.meta.Index {
		t.Errorf("the state is %+v and the mark at %d, want %+v", after, r.machine.Applied().Index(), before)
	}
}

// The entry of another leader is merged during a call, which must not see it.
func TestMachine_Merge_DuringExecute(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	r.apply(t, callOf("PUT", "n", "1"))
	other := r.execute(t, callOf("PUT", "n", "2"))
	x := r.execute(t, function(func(tx *quorate.Tx) error {
		r.merge(t, other.Entry)
		value, _ := rows.Get(tx, "n")
		rows.Put(tx, "n", value+"0")
		return nil
	}))
	if outcome := r.merge(t, x.Entry); outcome != statemachine.Skipped || r.data("n") != "2" {
		t.Errorf("the outcome is %d and n is %q", outcome, r.data("n"))
	}
	r.mustAgree(t)
}

func TestMachine_Merge_EntryOfANewerRelease(t *testing.T) {
	r := newReplica(t, service, statemachine.DefaultLimits)
	data := r.execute(t, callOf("INC", "n")).Entry
	data[0]++
	if _, err := r.machine.Merge([]statemachine.Entry{{Index: 1, Term: 1, Data: data}}); !errors.Is(err, entry.ErrNewer) {
		t.Errorf("Merge says %v", err)
	}
}

// The leader stores the same bytes that followers merge, even if a caller that gave up reuses the
// memory of a value.
func TestMachine_Merge_StoresTheProposedBytes(t *testing.T) {
	r := newPair(t, service, statemachine.DefaultLimits)
	large := strings.Repeat("large ", 1000)
	write := func(fn func(state core.State)) quorate.Call {
		return function(func(tx *quorate.Tx) error {
			state, _ := bridge.StateOf(tx) // it keeps the slices, whereas a table copies them
			fn(state)
			return nil
		})
	}
	r.apply(t, write(func(state core.State) { state.Set([]byte("large"), []byte(large)) }))
	values := [][]byte{[]byte("small"), []byte("key 2"), []byte("+" + large)}
	x := r.execute(t, write(func(state core.State) {
		state.Get([]byte("large")) // so that the log gets a patch
		state.Set([]byte("key 1"), values[0])
		state.Set([]byte("key 2"), nil)
		state.Set([]byte("key 3"), values[1]) // the value is the previous key
		state.Set([]byte("large"), values[2])
	}))
	for _, value := range values {
		clear(value)
	}
	r.merge(t, x.Entry)
	r.mustAgree(t)
	view := r.machine.View()
	defer view.Release()
	for key, want := range map[string]string{"key 1": "small", "key 3": "key 2", "large": "+" + large} {
		if got, _ := view.Get([]byte(key)); string(got) != want {
			t.Errorf("under %s is %.30q, want %.30q", key, got, want)
		}
	}
}

// With a receipt, a deposed leader learns the outcome of its entry even from a snapshot.
func TestExecution_Wait_WithAReceipt(t *testing.T) {
	inc := callOf("INC", "n")
	bridge.Raw(&inc).Once = true
	for name, c := range map[string]struct {
		// happens is what the other node does before it sends its snapshot.
		happens func(other *replica, x *statemachine.Execution)
		want    statemachine.Outcome
	}{
		"it is merged": {func(other *replica, x *statemachine.Execution) {
			other.merge(t, x.Entry)
			other.apply(t, inc)
		}, statemachine.Merged},
		"the same call of another leader is merged": {func(other *replica, _ *statemachine.Execution) {
			other.apply(t, inc)
			other.apply(t, inc)
		}, statemachine.Skipped},
		"its receipt is evicted": {func(other *replica, x *statemachine.Execution) {
			other.merge(t, x.Entry)
			other.pass(2 * time.Hour)
			if other.apply(t); other.machine.Meta().Sessions != 0 {
				t.Error("the receipt is kept")
			}
		}, statemachine.Unknown},
	} {
		for earlier := range 2 { // entries with a receipt
			synctest.Test(t, func(t *testing.T) {
				r := newPair(t, service, statemachine.DefaultLimits)
				for range earlier {
					r.apply(t, inc)
				}
				other := r.followers[0]
				other.index, other.stamp = r.index, r.stamp
				x := r.execute(t, inc)
				r.receive(t, other) // it decides nothing
				c.happens(other, x)
				r.receive(t, other)
				if got := x.Wait(t.Context()); got != c.want {
					t.Errorf("%s: the outcome is %d, want %d", name, got, c.want)
				}
			})
		}
	}
}
