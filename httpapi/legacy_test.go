package httpapi_test

import (
	"context"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
)

// follower is a node that knows a leader.
type follower struct{ quorate.Executor }

func (follower) OtherLeader() string { return "10.0.0.2:7302" }

func TestFirstRelease_LeaderInErrors(t *testing.T) {
	unavailable := quorate.Errorf(quorate.CodeUnavailable, "no")
	for _, c := range []struct {
		reply quorate.Reply
		want  string
	}{
		{quorate.Reply{Err: unavailable}, `{"error":"no","code":"unavailable","outcome":"not_applied","leader":"10.0.0.2:7302"}`},
		// The leader does not help with an answer of the command itself.
		{quorate.Reply{Err: unavailable, Revision: 3}, `{"error":"no","code":"unavailable","outcome":"not_applied"}`},
		{quorate.Reply{Err: quorate.Errorf(quorate.CodeInvalid, "no")}, `{"error":"no","code":"invalid","outcome":"not_applied"}`},
	} {
		on := follower{inmem.Func(func(context.Context, []quorate.Call) []quorate.Reply { return []quorate.Reply{c.reply} })}
		handler := httpapi.New(httpapi.Config{Service: kv.Service, Executor: on}).Handler()
		if got := post(handler, "/inc", `{"key":"k"}`).Body.String(); got != c.want+"\n" {
			t.Errorf("answered %s, want %s", got, c.want)
		}
	}
}
