package cli_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/respapi"
)

var (
	errBusy = quorate.Errorf(quorate.CodeUnavailable, "there is no leader")
	errLost = &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: "the leader was lost"}
)

func TestMembers_Remove_SaysTheOutcome(t *testing.T) {
	absent := quorate.Errorf(quorate.CodeNotFound, "there is no such member")
	all, without := members(leader, voter, third), members(leader, voter)
	for name, tt := range map[string]struct {
		answers []error // of two nodes in turn; the last one is repeated
		later   string  // the status after the first attempt
		exit    int
		want    string
	}{
		"never accepted":           {[]error{errBusy}, all, 4, `"not_applied"`},
		"lost at the first node":   {[]error{errLost, errBusy}, all, 4, `"unknown"`},
		"lost at the second node":  {[]error{errBusy, errLost, errBusy}, all, 4, `"unknown"`},
		"lost, then refused":       {[]error{errLost, absent}, all, 4, `"unknown"`},
		"lost, and not committed":  {[]error{errLost}, without, 4, `"unknown"`},
		"lost, and then committed": {[]error{errLost, absent}, without, 0, ""},
	} {
		inBubble(t, func(t *testing.T) {
			var asked atomic.Int64
			serve := func(c *respapi.Config) {
				c.RemoveMember = func(context.Context, string) error { return tt.answers[min(int(asked.Add(1)), len(tt.answers))-1] }
				c.Status = func(context.Context) any {
					if asked.Load() > 0 {
						return json.RawMessage(tt.later)
					}
					return json.RawMessage(all)
				}
			}
			addrs := mustServe(t, &fake{reply: done}, serve) + "," + mustServe(t, &fake{reply: done}, serve)
			got := run(t, "", "members", "remove", "n3", "-o", "json", "--timeout", "500ms", "--addr", addrs)
			if got.exit != tt.exit || !strings.Contains(got.log, tt.want) {
				t.Errorf("%s: %+v, want exit code %d and %s", name, got, tt.exit, tt.want)
			}
		})
	}
}

func TestMembers_Remove_DoesNotGuessTheMember(t *testing.T) {
	for status, want := range map[string]string{
		members(leader, voter, third, strings.Replace(standby, "n4", "n3", 1)):  "use one of the ids 3, 4",
		`{"id":"1","commit_index":8,"last_index":9,"members":[` + leader + `]}`: `"unknown"`,
	} {
		inBubble(t, func(t *testing.T) {
			node := mustServe(t, &fake{reply: done}, withStatus(status))
			if got := run(t, "", "members", "remove", "n3", "-o", "json", "--timeout", "300ms", "--addr", node); !strings.Contains(got.log, want) {
				t.Errorf("%+v, want %s", got, want)
			}
		})
	}
}

func TestRecover_SaysTheOutcome(t *testing.T) {
	for _, tt := range []struct {
		answer error
		flag   string
		exit   int
		want   string
	}{
		{quorate.Errorf(quorate.CodeFailed, "there is nothing to recover"), "--yes", 1, "nothing to recover"},
		{errLost, "--yes", 4, `"unknown"`},
		{errLost, "--yes=false", 4, `"not_applied"`},
		{nil, "--yes", 4, `"unknown"`}, // it has begun, and there is no leader yet
	} {
		inBubble(t, func(t *testing.T) {
			node := mustServe(t, &fake{reply: done}, withStatus(`{"id":"1"}`), func(c *respapi.Config) {
				c.Recover = func(context.Context, bool, []string) (any, error) { return struct{}{}, tt.answer }
			})
			if got := run(t, "", "recover", tt.flag, "-o", "json", "--timeout", "300ms", "--addr", node); got.exit != tt.exit || !strings.Contains(got.log, tt.want) {
				t.Errorf("%s after %v: %+v, want exit code %d and %s", tt.flag, tt.answer, got, tt.exit, tt.want)
			}
		})
	}
}
