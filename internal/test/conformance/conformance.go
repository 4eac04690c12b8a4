// Package conformance tests that an implementation of quorate.Executor keeps its contract. Its test
// runs the suite against every implementation in this module.
package conformance

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/kv"
)

// Target is an executor of kv.Service on an empty state.
type Target struct {
	quorate.Executor
	// Close closes the executor; nil if it cannot be closed.
	Close func()
	// Stateless is set for an executor that caches no replies and ignores the context of a call.
	Stateless bool
}

// Run tests the executors that open returns, one for each test, on virtual time.
func Run(t *testing.T, open func(t *testing.T) Target) {
	for _, tt := range []struct {
		name string
		test func(t *testing.T, on Target)
	}{
		{"Service", testService},
		{"Replies_InOrder", testReplies},
		{"Errors_ApplyNothing", testErrors},
		{"Queries_SeeEarlierCommands", testQueries},
		{"Revisions_Rise", testRevisions},
		{"Calls_StayUnchanged", testUnchanged},
		{"Callers_Concurrent", testConcurrent},
		{"ID_RunsOnce", testID},
		{"Context_Ended", testContext},
		{"Closed", testClosed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { tt.test(t, open(t)) })
		})
	}
}

func mustCall(t *testing.T, operation any) quorate.Call {
	t.Helper()
	call, err := kv.Service.Call(operation)
	if err != nil {
		t.Fatal(err)
	}
	return call
}

// execute runs calls and checks that each has a reply.
func execute(t *testing.T, on Target, calls ...quorate.Call) []quorate.Reply {
	t.Helper()
	replies := on.Execute(t.Context(), calls)
	if len(replies) != len(calls) {
		t.Fatalf("%d replies to %d calls", len(replies), len(calls))
	}
	return replies
}

func wantInt(t *testing.T, what string, got quorate.Reply, want int64) {
	t.Helper()
	if got.Err != nil || got.Value.Int() != want {
		t.Errorf("%s: got %v, %v; want %d", what, got.Value, got.Err, want)
	}
}

func wantRefused(t *testing.T, what string, got quorate.Reply, want quorate.Code) {
	t.Helper()
	if quorate.CodeOf(got.Err) != want || quorate.OutcomeUnknown(got.Err) {
		t.Errorf("%s: got error %v, outcome unknown %v; want code %s, not applied", what, got.Err, quorate.OutcomeUnknown(got.Err), want)
	}
}

func testService(t *testing.T, on Target) {
	if on.Service() != kv.Service {
		t.Errorf("Service returns %v, want %v", on.Service(), kv.Service)
	}
}

func testReplies(t *testing.T, on Target) {
	if replies := on.Execute(t.Context(), nil); len(replies) != 0 {
		t.Errorf("%d replies to no call", len(replies))
	}
	calls := make([]quorate.Call, 100)
	for i := range calls {
		calls[i] = mustCall(t, kv.Inc{Key: "n"})
	}
	for i, r := range execute(t, on, calls...) {
		wantInt(t, "increment", r, int64(i)+1)
	}
}

// A refused or failed call changes nothing, and does not affect the calls around it.
func testErrors(t *testing.T, on Target) {
	replies := execute(t, on,
		mustCall(t, kv.Inc{Key: "n"}),
		bridge.Wire{Name: "NOPE"}.Call(),
		bridge.Wire{Name: "INC"}.Call(),
		mustCall(t, kv.Get{Key: "missing"}),
		mustCall(t, kv.Inc{Key: "n"}),
		mustCall(t, kv.Inc{Key: "n", By: new(int64(1<<63 - 1))}),
		mustCall(t, kv.Get{Key: "n"}),
	)
	wantInt(t, "first increment", replies[0], 1)
	wantRefused(t, "unknown operation", replies[1], quorate.CodeUnknownOperation)
	wantRefused(t, "missing argument", replies[2], quorate.CodeInvalid)
	wantRefused(t, "missing key", replies[3], quorate.CodeNotFound)
	wantInt(t, "second increment", replies[4], 2)
	wantRefused(t, "overflow", replies[5], quorate.CodeOverflow)
	wantInt(t, "value at the end", replies[6], 2)
}

func testQueries(t *testing.T, on Target) {
	inc, get := mustCall(t, kv.Inc{Key: "n"}), mustCall(t, kv.Get{Key: "n"})
	for i, r := range execute(t, on, inc, get, inc, get) {
		wantInt(t, "a slice of commands and queries", r, int64(i/2)+1)
	}
	wantInt(t, "a query alone", execute(t, on, get)[0], 2)
}

// The revision of a command is higher than all before, and that of a query is not lower.
func testRevisions(t *testing.T, on Target) {
	inc, get := mustCall(t, kv.Inc{Key: "n"}), mustCall(t, kv.Get{Key: "n"})
	var last uint64
	for range 3 {
		for _, r := range execute(t, on, inc, inc) {
			if r.Revision <= last {
				t.Errorf("a command after revision %d is at %d", last, r.Revision)
			}
			last = r.Revision
		}
		if r := execute(t, on, get)[0]; r.Revision < last {
			t.Errorf("a query after revision %d is at %d", last, r.Revision)
		}
	}
}

func testUnchanged(t *testing.T, on Target) {
	calls := []quorate.Call{mustCall(t, kv.Inc{Key: "n"}), mustCall(t, kv.Get{Key: "n"})}
	execute(t, on, calls...)
	for i, r := range execute(t, on, calls...) {
		if calls[i].ID != "" {
			t.Errorf("call %d got the id %q", i, calls[i].ID)
		}
		wantInt(t, "the same slice again", r, 2)
	}
}

func testConcurrent(t *testing.T, on Target) {
	const callers, each = 8, 25
	inc := mustCall(t, kv.Inc{Key: "n"})
	var group sync.WaitGroup
	for range callers {
		group.Go(func() {
			for range each {
				if r := on.Execute(t.Context(), []quorate.Call{inc}); r[0].Err != nil {
					t.Error(r[0].Err)
				}
			}
		})
	}
	group.Wait()
	wantInt(t, "all increments", execute(t, on, mustCall(t, kv.Get{Key: "n"}))[0], callers*each)
}

// A second call with the id of the first gets its reply, and another call under that id is refused.
func testID(t *testing.T, on Target) {
	if on.Stateless {
		t.Skip("it caches no replies")
	}
	inc, other := mustCall(t, kv.Inc{Key: "n"}), mustCall(t, kv.Inc{Key: "m"})
	inc.ID, other.ID = "order-4711", "order-4711"
	first := execute(t, on, inc)[0]
	wantInt(t, "first call", first, 1)
	for _, r := range execute(t, on, inc, inc) {
		wantInt(t, "repeated call", r, 1)
		if r.Revision != first.Revision {
			t.Errorf("repeated call: revision %d, want %d", r.Revision, first.Revision)
		}
	}
	wantRefused(t, "other call", execute(t, on, other)[0], quorate.CodeIDReused)
	wantRefused(t, "other key", execute(t, on, mustCall(t, kv.Get{Key: "m"}))[0], quorate.CodeNotFound)
}

func testContext(t *testing.T, on Target) {
	if on.Stateless {
		t.Skip("it ignores the context")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, r := range on.Execute(ctx, []quorate.Call{mustCall(t, kv.Inc{Key: "n"}), mustCall(t, kv.Get{Key: "n"})}) {
		wantRefused(t, "after the context ended", r, quorate.CodeUnavailable)
		if !errors.Is(r.Err, context.Canceled) {
			t.Errorf("after the context ended: %v is not context.Canceled", r.Err)
		}
	}
	wantRefused(t, "the key", execute(t, on, mustCall(t, kv.Get{Key: "n"}))[0], quorate.CodeNotFound)
}

func testClosed(t *testing.T, on Target) {
	if on.Close == nil {
		t.Skip("it cannot be closed")
	}
	on.Close()
	for _, r := range execute(t, on, mustCall(t, kv.Inc{Key: "n"}), mustCall(t, kv.Get{Key: "n"})) {
		wantRefused(t, "after Close", r, quorate.CodeUnavailable)
	}
}
