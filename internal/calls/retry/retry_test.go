package retry_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/test/seeds"
)

func reply(code quorate.Code, unknown bool, revision uint64) quorate.Reply {
	return quorate.Reply{Revision: revision, Err: &quorate.Error{Code: code, OutcomeUnknown: unknown, Message: string(code)}}
}

var (
	client = retry.Policy{Nodes: 3}
	node   = retry.Policy{Writes: func(c *quorate.Call) bool { return c.Name != "GET" }}
)

func TestAttempts_Record_RetriesWhatIsSafeAndMayHelp(t *testing.T) {
	withID, without, query := quorate.Call{Name: "INC", ID: "a"}, quorate.Call{Name: "INC"}, quorate.Call{Name: "GET"}
	for _, tt := range []struct {
		name         string
		reply        quorate.Reply
		call         quorate.Call
		client, node bool
	}{
		{"served", quorate.Reply{Revision: 7}, withID, false, false},
		{"no leader", reply(quorate.CodeUnavailable, false, 0), without, true, true},
		{"reply lost, with an id", reply(quorate.CodeUnavailable, true, 0), withID, true, true},
		{"reply lost, without an id", reply(quorate.CodeUnavailable, true, 0), without, false, false},
		{"reply to a query lost", reply(quorate.CodeUnavailable, true, 0), query, false, true},
		{"a command that says unavailable", reply(quorate.CodeUnavailable, false, 7), withID, false, false},
		{"full queue", reply(quorate.CodeOverloaded, false, 0), withID, true, false},
		{"too many cached replies", reply(quorate.CodeOverloaded, false, 7), withID, true, false},
		{"fault of the node", reply(quorate.CodeInternal, true, 0), withID, true, false},
		{"stale copy", reply(quorate.CodeTooStale, false, 0), query, true, true},
		{"invalid", reply(quorate.CodeInvalid, false, 0), withID, false, false},
		{"too slow", reply(quorate.CodeTooSlow, false, 0), withID, false, false},
	} {
		for _, policy := range []struct {
			name string
			*retry.Policy
			want bool
		}{{"client", &client, tt.client}, {"node", &node, tt.node}} {
			attempts := policy.Start([]quorate.Call{tt.call})
			if again := attempts.Record([]quorate.Reply{tt.reply}); again != policy.want {
				t.Errorf("%s: a %s retries: %v, want %v", tt.name, policy.name, again, policy.want)
			}
		}
	}
}

func TestAttempts_Record_StopsAfterACallOfUnknownOutcome(t *testing.T) {
	attempts := node.Start([]quorate.Call{{Name: "INC"}, {Name: "INC", ID: "b"}, {Name: "INC", ID: "c"}})
	if attempts.Record([]quorate.Reply{reply(quorate.CodeUnavailable, true, 0), reply(quorate.CodeUnavailable, true, 0)}) {
		t.Error("a call is retried although the one before it may still take effect")
	}
	replies := attempts.Replies()
	if len(replies) != 3 || len(attempts.Pending()) != 0 {
		t.Fatalf("%d replies to 3 calls, %d pending", len(replies), len(attempts.Pending()))
	}
	for i, unknown := range []bool{true, true, false} {
		if quorate.OutcomeUnknown(replies[i].Err) != unknown {
			t.Errorf("call %d: %v, outcome unknown: %v", i, replies[i].Err, !unknown)
		}
	}
}

// The leader was deposed after it had executed the first call and abandoned the second one.
func TestAttempts_Record_StopsAfterAnEarlierUnknownOutcome(t *testing.T) {
	attempts := node.Start([]quorate.Call{{Name: "INC"}, {Name: "INC"}, {Name: "INC"}})
	if attempts.Record([]quorate.Reply{
		reply(quorate.CodeUnavailable, true, 0), reply(quorate.CodeTooSlow, false, 0), reply(quorate.CodeUnavailable, false, 0),
	}) {
		t.Error("the third call is retried although the first may still take effect")
	}
	if replies := attempts.Replies(); len(replies) != 3 || quorate.OutcomeUnknown(replies[2].Err) {
		t.Errorf("replies %v, want the third call not applied", replies)
	}
}

func TestAttempts_Record_KeepsTheLastErrorAfterAnUnknownOutcome(t *testing.T) {
	cause := errors.New("the cause")
	refusal := quorate.Errorf(quorate.CodeInvalid, "%w, in other words", cause)
	refusal.Field = "key"
	attempts := client.Start([]quorate.Call{{Name: "INC", ID: "id"}})
	attempts.Record([]quorate.Reply{reply(quorate.CodeUnavailable, true, 0)})
	attempts.Record([]quorate.Reply{{Err: refusal}})
	got := attempts.Replies()[0].Err.(*quorate.Error)
	if !got.OutcomeUnknown || got.Code != refusal.Code || got.Field != refusal.Field || !errors.Is(got, cause) {
		t.Errorf("the reply is %#v", got)
	}
}

// In each run a call is applied or not by each attempt, and its reply may be lost. A reply that
// says not_applied must be true, and no call may be applied twice or out of order.
func TestAttempts_Replies_NeverConfuseOutcomes(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		policy := rapid.SampledFrom([]*retry.Policy{&client, &node}).Draw(t, "policy")
		calls := make([]quorate.Call, rapid.IntRange(1, 5).Draw(t, "calls"))
		for i := range calls {
			calls[i].Name = "INC"
			if policy == &client || rapid.Bool().Draw(t, "has an id") {
				calls[i].ID = quorate.CallID(fmt.Sprint(i))
			}
		}
		var applied []int // calls in the order in which they were applied
		attempts := policy.Start(calls)
		for tries := 0; len(attempts.Pending()) > 0; tries++ {
			pending := attempts.Pending()
			first := len(calls) - len(pending)
			replies := make([]quorate.Reply, rapid.IntRange(1, len(pending)).Draw(t, "attempted"))
			// The calls of one attempt take effect up to one of them. Its reply and those after it,
			// or all of them, may be lost.
			effective := rapid.IntRange(0, len(replies)).Draw(t, "effective")
			answered := rapid.SampledFrom([]int{0, effective}).Draw(t, "answered")
			unsent := effective == 0 && rapid.Bool().Draw(t, "unsent")
			for i := range replies {
				if i < effective && (pending[i].ID == "" || !slices.Contains(applied, first+i)) {
					applied = append(applied, first+i)
				}
				replies[i] = reply(quorate.CodeUnavailable, !unsent, 0)
				if i < answered {
					replies[i] = quorate.Reply{Revision: 1}
				}
			}
			if attempts.Record(replies) && (tries == 5 || rapid.Bool().Draw(t, "out of time")) {
				attempts.GiveUp()
			}
		}
		if len(attempts.Replies()) != len(calls) {
			t.Fatalf("%d replies to %d calls", len(attempts.Replies()), len(calls))
		}
		for i, r := range attempts.Replies() {
			was := slices.Contains(applied, i)
			if r.Err == nil && !was || r.Err != nil && was && !quorate.OutcomeUnknown(r.Err) {
				t.Errorf("call %d: applied %v, and its reply is %v", i, was, r.Err)
			}
		}
		if !slices.IsSorted(applied) || len(slices.Compact(applied)) != len(applied) {
			t.Errorf("the calls were applied in the order %v", applied)
		}
	})
}

func TestReason_HasNoOutcome(t *testing.T) {
	if got := retry.Reason(retry.Unknown("no majority")); got != "no majority" {
		t.Errorf("reason %q", got)
	}
	attempts := client.Start([]quorate.Call{{ID: "a"}})
	attempts.Record([]quorate.Reply{reply(quorate.CodeUnavailable, true, 0)})
	attempts.Record([]quorate.Reply{reply(quorate.CodeInvalid, false, 0)})
	attempts.GiveUp()
	err := attempts.Replies()[0].Err
	if got := retry.Reason(err); got != "invalid" || !quorate.OutcomeUnknown(err) || strings.HasPrefix(err.Error(), got) {
		t.Errorf("error %q, reason %q", err, got)
	}
}
