package server_test

import (
	"bytes"
	"context"
	"crypto/sha1"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/calls/nodeinfo"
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

// numSub returns the count of a channel, or the text of the error.
func numSub(on member, subcommand, channel string) string {
	reply := on.redis("PUBSUB", subcommand, channel)
	if len(reply.List()) != 2 {
		return reply.Text()
	}
	return fmt.Sprint(reply.List()[1].Int())
}

func TestRedis_CountsAfterReadOnly(t *testing.T) {
	for _, subcommand := range []string{"NUMSUB", "SHARDNUMSUB"} {
		synctest.Test(t, func(t *testing.T) {
			primary, replica := startThree(t, redis.Service, func(*server.Config) {})
			replica.redis("HELLO", "3")
			replica.redis("SUBSCRIBE", "news")
			replica.redis("SSUBSCRIBE", "news")
			replica.redis("READONLY")
			want := func(on member, want string) {
				t.Helper()
				if got := numSub(on, subcommand, "news"); got != want {
					t.Errorf("%s: got %q, want %q", subcommand, got, want)
				}
			}

			want(primary, "1")
			want(replica, "0")
			time.AfterFunc(time.Second, func() { want(primary, "1") })
			want(replica, "0")
			time.Sleep(time.Second)

			// No library adds up the other replies.
			if list := replica.redis("CLIENT", "LIST").Text(); strings.Count(list, "\n") < 2 {
				t.Errorf("the replica lists the clients %q", list)
			}
			if names := replica.redis("PUBSUB", "CHANNELS").List(); len(names) != 1 {
				t.Errorf("the replica lists the channels %v", names)
			}
			replica.redis("READWRITE")
			want(replica, "1")
		})
	}
}

func TestRedis_CountsAfterReadOnly_NeedThePrimary(t *testing.T) {
	for name, before := range map[string]func(t *testing.T, primary, replica member){
		"nobody has asked": func(*testing.T, member, member) {},
		"another channel":  func(_ *testing.T, primary, _ member) { numSub(primary, "NUMSUB", "other") },
		"another command":  func(_ *testing.T, primary, _ member) { numSub(primary, "SHARDNUMSUB", "news") },
		"another user": func(t *testing.T, primary, _ member) {
			primary.redis("ACL", "SETUSER", "ann", "on", ">a-long-password", "+@pubsub", "&*")
			primary.redis("AUTH", "ann", "a-long-password")
			if got := numSub(primary, "NUMSUB", "news"); got != "0" {
				t.Errorf("ann counts %q", got)
			}
		},
		"long ago": func(_ *testing.T, primary, _ member) {
			numSub(primary, "NUMSUB", "news")
			time.Sleep(time.Minute)
		},
		"the report is used up": func(_ *testing.T, primary, replica member) {
			numSub(primary, "NUMSUB", "news")
			numSub(replica, "NUMSUB", "news")
		},
		"another replica has asked": func(_ *testing.T, primary, _ member) {
			primary.redis("READONLY")
			numSub(primary, "NUMSUB", "news")
		},
		"the primary has failed to count": func(_ *testing.T, primary, _ member) {
			failing := nodeinfo.JoinCensus(primary.node, func(context.Context, json.RawMessage) (json.RawMessage, error) {
				return nil, errors.New("it fails")
			})
			numSub(primary, "NUMSUB", "news")
			failing.Leave()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				primary, replica := startThree(t, redis.Service, func(*server.Config) {})
				replica.redis("READONLY")
				before(t, primary, replica)
				if got := numSub(replica, "NUMSUB", "news"); !strings.Contains(got, "ask the primary") {
					t.Errorf("got %q", got)
				}
			})
		})
	}
}
