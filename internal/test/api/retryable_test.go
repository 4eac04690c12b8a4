package api_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
)

func TestRetryable_AgreesWithTheClient(t *testing.T) {
	client := retry.Policy{Nodes: 3, Writes: func(c *quorate.Call) bool { return c.Name != "GET" }}
	calls := []struct {
		quorate.Call
		idempotent bool
	}{{quorate.Call{Name: "INC"}, false}, {quorate.Call{Name: "INC", ID: "a"}, true}, {quorate.Call{Name: "GET"}, true}}
	for _, code := range declaredCodes(t) {
		for _, unknown := range []bool{false, true} {
			for _, call := range calls {
				err := &quorate.Error{Code: quorate.Code(code), OutcomeUnknown: unknown}
				attempts := client.Start([]quorate.Call{call.Call})
				want := attempts.Record([]quorate.Reply{{Err: err}})
				if got := quorate.Retryable(err, call.idempotent); got != want {
					t.Errorf("%s with the id %q, %s, unknown %v: Retryable is %v, and the client retries: %v", call.Name, call.ID, code, unknown, got, want)
				}
			}
		}
	}
}
