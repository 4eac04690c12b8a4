package cli_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
)

func TestInit_SaysTheOutcome(t *testing.T) {
	missing := quorate.Errorf(quorate.CodeUnavailable, "n3 does not answer")
	lost := &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: "the founder was lost"}
	trace := quorate.Errorf(quorate.CodeFailed, "n2 has data")
	for _, tt := range []struct {
		answers []error // the last one is repeated
		founds  bool
		exit    int
		want    string
	}{
		{[]error{missing, missing, nil}, true, 0, "founded cluster c1; n1 leads"},
		{[]error{nil}, false, 0, "nothing was changed"},
		{[]error{lost, nil}, false, 0, "cluster c1 has formed"},
		{[]error{missing}, false, 4, "n3 does not answer"},
		{[]error{missing, trace}, false, 1, "n2 has data"},
	} {
		inBubble(t, func(t *testing.T) {
			var asked atomic.Int64
			addr := mustServe(t, &fake{reply: done}, func(c *respapi.Config) {
				c.Init = func(_ context.Context, voters int) (any, error) {
					if voters != 5 {
						t.Errorf("the node got %d voters", voters)
					}
					return node.InitResult{Founded: tt.founds, Cluster: "c1", Leader: "n1"}, tt.answers[min(int(asked.Add(1)), len(tt.answers))-1]
				}
			})
			got := run(t, "", "init", "--voters", "5", "--timeout", "2s", "--addr", nobody(t)+","+addr)
			if got.exit != tt.exit || !strings.Contains(got.out+got.log, tt.want) {
				t.Errorf("after %v: %+v, want exit code %d and %s", tt.answers, got, tt.exit, tt.want)
			}
		})
	}
}

// Init is an operation with the name of the built-in command.
type Init struct{}

func (Init) Apply(*quorate.Tx) (int, error) { return 1, nil }

func TestInit_YieldsToAnOperation(t *testing.T) {
	service := quorate.Define("app", quorate.Write[Init]("INIT", "Prepare the data"))
	inBubble(t, func(t *testing.T) {
		executor := &fake{service: service, reply: done}
		addr := mustServe(t, executor, func(c *respapi.Config) {
			c.Init = func(context.Context, int) (any, error) { return node.InitResult{Founded: true}, nil }
		})
		if got := runService(t.Context(), t, service, "", "quorate-init", "--addr", addr); !strings.HasPrefix(got.out, "founded") || len(executor.seen()) != 0 {
			t.Errorf("quorate-init: %+v", got)
		}
		if got := runService(t.Context(), t, service, "", "init", "--addr", addr); got.exit != 0 || len(executor.seen()) != 1 {
			t.Errorf("init: %+v", got)
		}
	})
}
