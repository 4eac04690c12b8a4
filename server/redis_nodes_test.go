package server_test

import (
	"bytes"
	"context"
	"crypto/sha1"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/redis/lua"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/server"
)

// watchedConn shows what is written to it.
type watchedConn struct {
	net.Conn
	tap func([]byte)
}

func (c watchedConn) Write(data []byte) (int, error) {
	c.tap(data)
	return c.Conn.Write(data)
}

// The nodes of one process share their scripts, so the test empties the cache while a request is on its way.
func TestRedis_ScriptTravelsOnlyIfTheLeaderLacksIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		text := "return redis.call('INCR', KEYS[1]) -- " + strings.Repeat("x", 200)
		sha := fmt.Sprintf("%x", sha1.Sum([]byte(text)))
		var texts atomic.Int64
		var forgets atomic.Bool
		tap := func(data []byte) {
			texts.Add(int64(bytes.Count(data, []byte(text))))
			if forgets.Load() && bytes.Contains(data, []byte(sha)) {
				lua.Flush()
			}
		}
		_, follower := startThree(t, redis.Service, func(config *server.Config) {
			dial := config.Node.Dial
			config.Node.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := dial(ctx, addr)
				if err != nil || addr == config.RESP {
					return conn, err
				}
				return &watchedConn{conn, tap}, nil
			}
		})
		check := func(got resp.Value, wantCount, wantTexts int64) {
			t.Helper()
			if sent := texts.Swap(0); got.Int() != wantCount || sent != wantTexts {
				t.Fatalf("got %d %q after %d texts between the nodes, want %d after %d", got.Int(), got.Text(), sent, wantCount, wantTexts)
			}
		}
		check(follower.redis("EVAL", text, "1", "n"), 1, 0)
		check(follower.redis("ONCE", "a", "EVALSHA", sha, "1", "n"), 2, 0)
		forgets.Store(true)
		check(follower.redis("ONCE", "a", "EVALSHA", sha, "1", "n"), 2, 1)
		check(follower.redis("EVALSHA", sha, "1", "n"), 3, 1)
		follower.redis("MULTI")
		for range 5 {
			follower.redis("EVALSHA", sha, "1", "n")
		}
		check(follower.redis("EXEC").List()[4], 8, 1)
	})
}

func TestRedis_CountsAfterReadOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, replica := startThree(t, redis.Service, func(*server.Config) {})
		replica.redis("HELLO", "3")
		replica.redis("SUBSCRIBE", "news")
		replica.redis("SSUBSCRIBE", "shard")
		replica.redis("READONLY")
		want := func(on member, want int64) {
			t.Helper()
			if got := on.redis("PUBSUB", "NUMSUB", "news"); len(got.List()) != 2 || got.List()[1].Int() != want {
				t.Fatalf("got %v %q, want %d", got.List(), got.Text(), want)
			}
		}

		replica.redis("CLIENT", "SETINFO", "LIB-NAME", "go-redis(,go1.27)") // it asks one node
		want(replica, 1)

		replica.redis("CLIENT", "SETINFO", "LIB-NAME", "ioredis(app)") // it adds up all nodes, in any order
		want(primary, 1)
		want(replica, 0)
		time.AfterFunc(time.Second, func() { primary.redis("PUBSUB", "NUMSUB", "news") })
		want(replica, 0)
		time.Sleep(time.Second)
		if all, part := primary.redis("CLIENT", "LIST"), replica.redis("CLIENT", "LIST"); !strings.Contains(all.Text(), "ioredis") || part.Text() != "" {
			t.Errorf("the primary lists %q, and the replica %q", all.Text(), part.Text())
		}

		replica.redis("READWRITE")
		want(replica, 1)

		replica.redis("READONLY")
		want(primary, 1)
		time.Sleep(time.Minute) // that was another client
		want(replica, 1)

		primary.redis("READONLY") // the client has lost its primary, and asks two replicas
		var sum atomic.Int64
		var asking sync.WaitGroup
		for _, m := range []member{primary, replica} {
			asking.Go(func() { sum.Add(m.redis("PUBSUB", "SHARDNUMSUB", "shard").List()[1].Int()) })
		}
		asking.Wait()
		if sum.Load() != 1 {
			t.Errorf("the replicas count %d subscribers together", sum.Load())
		}
	})
}
