//go:build long && soak

package e2e

import (
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// Mixed(v0.7.0): that release neither accepts the names of scripts nor tells its clients.
func TestQueues_BesideThePreviousRelease(t *testing.T) {
	c := startClusterOf(t, testkit.PreviousRelease(t).Program(t), directly, patientCalls...)
	const upgraded, old = 0, 1
	c.nodes[upgraded].MustStopCleanly()
	c.nodes[upgraded] = procs.Start(t, binary, c.nodes[upgraded].Args...)
	c.waitReady(upgraded)
	c.makeLeader(old)
	ctx, client, oldClient := t.Context(), newGoRedis(t, c.resp[upgraded]), newGoRedis(t, c.resp[old])

	script := "return redis.call('INCR', KEYS[1]) -- " + strings.Repeat("x", 26<<10)
	once := func(when string) {
		t.Helper()
		for _, through := range []*goredis.Client{client, oldClient} {
			if n, err := through.Do(ctx, "ONCE", "id", "EVAL", script, 1, "n").Int(); err != nil || n != 1 {
				t.Errorf("%s, through %s: %d, %v", when, through, n, err)
			}
		}
	}
	once("with an old leader")
	if leader := c.leader(); leader != old {
		t.Errorf("a script has moved the leadership to node %d", leader)
	}

	if err := client.PubSubNumSub(ctx, "news").Err(); err == nil || !strings.Contains(err.Error(), "runs an older release") {
		t.Errorf("PUBSUB NUMSUB: %v", err)
	}
	must(t, client.Publish(ctx, "news", "hello").Err())

	// The old leader cannot decode these transactions, and hands over.
	wantOutput(t, nodesApp(t, "bulk", "ioredis", c.resp...), bulkOutput)
	once("with a new leader")
}
