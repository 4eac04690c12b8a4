package respapi_test

import (
	"context"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/respapi"
)

// member is a node of a cluster.
type member struct {
	*inmem.Executor
	cluster string
}

func (m member) Cluster() string   { return m.cluster }
func (member) RESPAddrs() []string { return []string{"n1:7301", "n2:7301"} }
func (member) Ended() []string     { return []string{"c0"} }

func TestQuorate_Members(t *testing.T) {
	// The timeout of a change lies between two times, however slow the machine is.
	type call struct {
		member      string
		least, most time.Duration
	}
	var got []call
	began := time.Now()
	change := func(ctx context.Context, member string) error {
		deadline, _ := ctx.Deadline()
		got = append(got, call{member, time.Until(deadline), deadline.Sub(began)})
		if member == "n9" {
			return quorate.Errorf(quorate.CodeUnavailable, "n5 is catching up; nothing was removed")
		}
		return nil
	}
	find := func(_ context.Context, confirmed bool, lost []string) (any, error) {
		if len(lost) == 0 {
			return nil, quorate.Errorf(quorate.CodeFailed, "there is nothing to recover")
		}
		return map[string]any{"confirmed": confirmed, "lost": lost}, nil
	}
	_, address := mustServe(t, respapi.Config{Executor: member{inmem.New(notes), "c1"}, RemoveMember: change, MakeLeader: change, Recover: find,
		FinishUpgrade: func(ctx context.Context) error { return change(ctx, "all") }, Timeout: -1}) // the default of the server
	c := mustDial(t, address)
	for _, tt := range []struct{ command, answer string }{
		{"QUORATE CLUSTER", "*4 $2 c1 $7 n1:7301 $7 n2:7301 $2 c0"},
		{"QUORATE BELONGS-TO c1", "$2 c1"},
		{"QUORATE BELONGS-TO c0", "$2 c0"},
		{"QUORATE BELONGS-TO c2", "_"},
		{"QUORATE REMOVE-MEMBER n3", "+OK"},
		{"QUORATE MAKE-LEADER n2 60000", "+OK"},
		{"QUORATE REMOVE-MEMBER n9", "-TRYAGAIN n5 is catching up; nothing was removed"},
		{"QUORATE REMOVE-MEMBER n3 60001", "-ERR the timeout must be a number of milliseconds from 1 to 60000"},
		{"QUORATE FINISH-UPGRADE 9000", "+OK"},
		{"QUORATE FINISH-UPGRADE 9000 dry-run", "-ERR usage: QUORATE FINISH-UPGRADE [<timeout in milliseconds>]"},
		{"QUORATE STOPPING n2", "-ERR this server cannot mark its node as stopping"},
		{"QUORATE STOPPING", "-ERR wrong number of arguments for 'quorate|stopping' command"},
		{"QUORATE RECOVER plan", "-ERR there is nothing to recover"},
		{"QUORATE RECOVER plan n2 n3", `$38 {"confirmed":false,"lost":["n2","n3"]}`},
		{"QUORATE RECOVER YES n2", `$32 {"confirmed":true,"lost":["n2"]}`},
		{"QUORATE RECOVER n2", "-ERR use QUORATE RECOVER PLAN or YES, on a node of a cluster"},
		{"QUORATE REMOVE-MEMBER", "-ERR wrong number of arguments for 'quorate|remove-member' command"},
	} {
		c.mustAnswer(tt.command, tt.answer)
	}
	want := []struct {
		member  string
		timeout time.Duration
	}{{"n3", 5 * time.Second}, {"n2", time.Minute}, {"n9", 5 * time.Second}, {"all", 9 * time.Second}}
	for i, w := range want {
		// A shared deadline may be early by a 64th.
		if len(got) != len(want) || got[i].member != w.member || got[i].least > w.timeout || got[i].most < w.timeout-w.timeout/64 {
			t.Fatalf("the changes are %v, want %v", got, want)
		}
	}
	_, forming := mustServe(t, respapi.Config{Executor: member{inmem.New(notes), ""}})
	c = mustDial(t, forming)
	c.mustAnswer("QUORATE CLUSTER", "-TRYAGAIN the node has not joined a cluster yet")
	c.mustAnswer("QUORATE FINISH-UPGRADE", "-ERR this server cannot finish an upgrade")
	c.mustAnswer("QUORATE MAKE-LEADER n2", "-ERR this server cannot change the members")
}
