package cli_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

// finishDue is the status of a cluster of one node whose upgrade can be finished.
const finishDue = `{"id":"1","cluster":"c1","leader":"1","level":1,"members":[{"id":"1","name":"n1","voter":true,"reached":true,"level":1,"level_max":2}]}`

// The step cannot be undone, so the command never says that it was not applied if it may have been.
func TestUpgrade_Finish_SaysTheOutcome(t *testing.T) {
	testkit.Long(t)
	silent := quorate.Errorf(quorate.CodeUnavailable, "n3 is silent")
	lost := &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: "the leader was lost"}
	old := quorate.Errorf(quorate.CodeFailed, "n2 is too old")
	for _, tt := range []struct {
		answers []error // the last one is repeated
		exit    int
		want    string
	}{
		{[]error{silent, lost, nil}, 0, `"level":2`},
		{[]error{silent}, 4, `"outcome":"not_applied"`},
		{[]error{lost, silent}, 4, `"outcome":"unknown"`},
		{[]error{lost, old}, 4, `"outcome":"unknown"`},
		{[]error{old}, 1, "n2 is too old"},
	} {
		inBubble(t, func(t *testing.T) {
			var asked atomic.Int64
			node := mustServe(t, &fake{reply: done}, func(c *respapi.Config) {
				c.FinishUpgrade = func(context.Context) error { return tt.answers[min(int(asked.Add(1)), len(tt.answers))-1] }
				c.Status = func(context.Context) any {
					if asked.Load() > 0 {
						return json.RawMessage(`"the status can no longer be read"`)
					}
					return json.RawMessage(finishDue)
				}
			})
			if got := run(t, "", "upgrade", "finish", "-o", "json", "--addr", node); got.exit != tt.exit || !strings.Contains(got.out+got.log, tt.want) {
				t.Errorf("after %v: %+v, want exit code %d and %s", tt.answers, got, tt.exit, tt.want)
			}
		})
	}
}

func TestUpgrade_Finish_NamesAMemberThatDiedMeanwhile(t *testing.T) {
	const finished = `{"id":"1","cluster":"c1","leader":"1","level":2,"members":[` +
		`{"id":"1","name":"n1","voter":true,"reached":true,"level":2,"level_max":2},{"id":"2","name":"n2","voter":true}]}`
	inBubble(t, func(t *testing.T) {
		node := mustServe(t, &fake{reply: done}, func(c *respapi.Config) {
			c.FinishUpgrade = func(context.Context) error { return nil }
			c.Status = func(context.Context) any { return json.RawMessage(finished) }
		})
		for command, named := range map[string]bool{"finish": true, "status": false} {
			got := run(t, "", "upgrade", command, "--addr", node)
			if got.exit != 0 || strings.Contains(got.out, "\nn2 may not have recorded the level") != named {
				t.Errorf("upgrade %s: %+v", command, got)
			}
		}
	})
}

func TestUpgrade_Check(t *testing.T) {
	testkit.Long(t)
	for rows, want := range map[string]string{
		`{"table":"kv","key":"a","row":{"value":1}}`:             "",
		`{"table":"orders","key":"a","row":1}`:                   `there is no table "orders"`,
		`{"table":"kv","version":2,"key":"a","row":{"value":1}}`: "has version 2",
	} {
		got := run(t, rows, "upgrade", "check", "-")
		if passed := got.exit == 0 && strings.Contains(got.out, "can run"); passed != (want == "") || !strings.Contains(got.log, want) {
			t.Errorf("for %s: %+v, want the error %q", rows, got, want)
		}
	}
}
