package redis_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
)

// pushScript returns a script that is as long as that of BullMQ for adding a job.
func pushScript(comment string) string {
	return "return redis.call('RPUSH', KEYS[1], ARGV[1]) -- " + strings.Repeat(comment, 26<<10)
}

// flow sends a transaction of calls of scripts, which take turns, and returns the reply to its last command.
func (c *client) flow(calls int, command string, scripts []string, exec ...string) resp.Value {
	c.t.Helper()
	c.must("MULTI", "OK")
	for i := range calls {
		if reply := c.do(command, scripts[i%len(scripts)], "1", "jobs", fmt.Sprint(i)); reply.Text() != "QUEUED" {
			c.t.Fatalf("call %d: %s", i, shown(reply))
		}
	}
	return c.do(exec...)
}

func TestScripts_TextCountsOnceInATransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		texts := []string{pushScript("a"), pushScript("b")}
		for database, n := range []*quoratetest.Node{cluster.Leader(), cluster.Follower()} {
			c := dial(t, n.Node())
			c.must(fmt.Sprint("SELECT ", database), "OK")
			hashes := []string{c.do("SCRIPT", "LOAD", texts[0]).Text(), c.do("SCRIPT", "LOAD", texts[1]).Text()}
			for command, scripts := range map[string][]string{"EVALSHA": hashes, "EVAL": texts} {
				c.must("DEL jobs", ":")
				reply := c.flow(400, command, scripts, "EXEC")
				if results := reply.List(); len(results) != 400 || results[399].Int() != 400 {
					t.Fatalf("%s through %s: %.200s", command, n.Name(), shown(reply))
				}
				c.must("LINDEX jobs 399", "399")
			}
		}
	})
}

// Below the size limit a transaction has the text in each call, and above it only once. The limit may differ for a retry.
func TestScripts_RetriedTransaction_TakesEffectOnce(t *testing.T) {
	for _, calls := range []int{10, 100, 400} {
		synctest.Test(t, func(t *testing.T) {
			cluster := quoratetest.NewCluster(t, redis.Service, 3)
			text := pushScript("a")
			c := dial(t, cluster.Follower().Node())
			first := c.flow(calls, "EVALSHA", []string{c.do("SCRIPT", "LOAD", text).Text()}, "ONCE", "flow", "EXEC")
			raised := quorate.Define(redis.Service.Name(), redis.Service, quorate.SizeLimit(quorate.SizeLimitMax))
			for _, n := range cluster.All() {
				cluster.Upgrade(n, raised)
			}
			c = dial(t, cluster.Follower().Node())
			if again := c.flow(calls, "EVAL", []string{text}, "ONCE", "flow", "EXEC"); len(first.List()) != calls || !again.Equal(first) {
				t.Fatalf("%d calls got %.100s, and then %.100s", calls, shown(first), shown(again))
			}
			c.must("LLEN jobs", fmt.Sprint(":", calls))
		})
	}
}

// Cached replies of earlier releases are recognized by these arguments.
func TestEval_SharedText_IsTheCallOfTheOperation(t *testing.T) {
	table := redis.Table()
	for _, command := range table.Commands {
		if command.Name != "EVAL" {
			continue
		}
		for _, text := range []string{"", " ", "return 1", "return 1", "return (", "\x00"} {
			got, gotErr := command.Call([][]byte{[]byte(text), []byte("1"), []byte("k"), []byte("a")})
			want, wantErr := redis.Service.Call(redis.Eval{Script: text, Keys: []string{"k"}, Args: []string{"a"}})
			if !slices.EqualFunc(bridge.Raw(&got).Args, bridge.Raw(&want).Args, bytes.Equal) || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
				t.Errorf("%q: got %q, %v; want %q, %v", text, bridge.Raw(&got).Args, gotErr, bridge.Raw(&want).Args, wantErr)
			}
		}
	}
}

func TestTransaction_RepeatsOnlyScripts(t *testing.T) {
	call := bridge.NewCall("TXN", bytes.Fields([]byte("repeats 0 2 GET 1 k GET 0=0")))
	if _, err := bridge.Check(redis.Service, call); err == nil || !strings.Contains(err.Error(), "only a script") {
		t.Error(err)
	}
}
