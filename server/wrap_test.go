package server_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/server"
)

// gate acts on the key of an INC. It has no method Unwrap.
type gate struct {
	quorate.Executor
	passed *atomic.Int64
}

func (g gate) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	inc, _ := calls[0].Args().(kv.Inc)
	switch inc.Key {
	case "refuse":
		return []quorate.Reply{{Err: quorate.Errorf(quorate.CodeForbidden, "the gate is shut")}}
	case "panic":
		panic("a mistake")
	case "drop":
		return nil
	case "pass":
		g.passed.Add(1)
	}
	return g.Executor.Execute(ctx, calls)
}

func TestWrap_AllAPIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var passed atomic.Int64
		_, follower := startThree(t, redis.Service, func(config *server.Config) {
			config.Wrap = func(next quorate.Executor) quorate.Executor { return gate{next, &passed} }
		})
		for _, c := range []struct {
			key, want string
			status    int
		}{{"refuse", "the gate is shut", 403}, {"panic", "panicked", 500}, {"drop", "0 replies to 1 calls", 500}, {"pass", "", 200}} {
			expect(t, follower, request("POST", "/v1/inc", `{"key":"`+c.key+`"}`), c.status, "")
			_, err := quorate.Do(t.Context(), follower.client, kv.Inc{Key: kv.Key(c.key)})
			wantError(t, err, c.want)
			if reply := follower.redis("INCR", c.key); reply.IsError() != (c.want != "") {
				t.Errorf("INCR %s: %v", c.key, reply)
			}
		}
		if passed.Load() != 3 {
			t.Errorf("the wrappers have seen three calls %d times", passed.Load())
		}
		wantText(t, "the cluster", follower.redis("QUORATE", "CLUSTER").List()[0].Text(), follower.node.Cluster())
	})
}

func TestWrap_WithoutAnExecutor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := inMemory(1)[0]
		config.Wrap = func(quorate.Executor) quorate.Executor { return nil }
		wantError(t, server.Run(t.Context(), kv.Service, config), "no Executor")
	})
}
