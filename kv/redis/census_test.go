package redis_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
)

// want sends a command, and fails unless the texts and numbers of the reply are exactly the given words.
func (c *client) want(line, want string) {
	c.t.Helper()
	if got := strings.Join(leaves(c.do(words(c.t, line)...)), " "); got != want {
		c.t.Errorf("%s: got %q, want %q", line, got, want)
	}
}

// subscribeEverywhere gives each member a subscriber of each kind.
func subscribeEverywhere(t *testing.T, cluster *quoratetest.Cluster) {
	for _, n := range cluster.All() {
		c := dial(t, n.Node())
		c.must("CLIENT SETNAME worker-"+n.Name(), "OK")
		c.must("SUBSCRIBE news", "subscribe")
		dial(t, n.Node()).must("SSUBSCRIBE shard-"+n.Name(), "subscribe")
		dial(t, n.Node()).must("PSUBSCRIBE ne*", "subscribe")
	}
}

func TestCounts_CoverAllMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		observer := cluster.AddObserver()
		subscribeEverywhere(t, cluster)
		dial(t, observer.Node()).do("SUBSCRIBE", "\xff")
		for _, n := range cluster.All() {
			c := dial(t, n.Node())
			c.want("PUBSUB NUMSUB news none news", "news :4 none :0 news :4")
			c.want("PUBSUB SHARDNUMSUB news shard-n1 shard-n4", "news :0 shard-n1 :1 shard-n4 :1")
			c.want("PUBSUB CHANNELS n*", "news")
			c.want("PUBSUB SHARDCHANNELS", "shard-n1 shard-n2 shard-n3 shard-n4")
			c.want("PUBSUB NUMPAT", ":1")
			c.want("PUBLISH news hello", ":8")
			c.want("PUBLISH new hello", ":4")
			c.want("ONCE "+n.Name()+" SPUBLISH shard-n2 hello", ":1")
			if got := c.do("PUBLISH", "\xff", "hello"); got.Int() != 1 || c.do("PUBSUB", "CHANNELS").List()[1].Text() != "\xff" {
				t.Errorf("a channel that is not UTF-8 has %s receivers, or is not listed", shown(got))
			}
			for _, line := range []string{"MULTI", "PUBLISH news 1", "SPUBLISH news 2", "PUBSUB NUMSUB news"} {
				c.do(words(t, line)...)
			}
			c.want("EXEC", ":8 :0 news :4")
			for line, want := range map[string]int{"CLIENT LIST": 4, "CLIENT LIST TYPE pubsub": 4, "CLIENT LIST TYPE normal": 0} {
				if got := strings.Count(c.do(words(t, line)...).Text(), " name=worker-"); got != want {
					t.Errorf("%s on %s has %d workers, want %d", line, n.Name(), got, want)
				}
			}
		}
	})
}

func TestCounts_ShowOnlyTheChannelsOfTheUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		subscribeEverywhere(t, cluster)
		c := dial(t, cluster.Follower().Node())
		c.must("ACL SETUSER ann on >a-long-password +@pubsub &shard-n2", "OK")
		c.must("AUTH ann a-long-password", "OK")
		c.want("PUBSUB SHARDCHANNELS", "shard-n2")
		c.want("PUBSUB SHARDNUMSUB shard-n2 shard-n3", "shard-n2 :1 shard-n3 :0")
		c.must("CLIENT LIST", "NOPERM")
		c.must("CLIENT KILL TYPE pubsub", "NOPERM")
		c.must("PUBLISH news hello", "NOPERM")
	})
}

func TestCounts_MemberThatDoesNotAnswer_IsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		observer := cluster.AddObserver()
		c := dial(t, cluster.Leader().Node())
		for _, lost := range []*quoratetest.Node{cluster.Follower(), observer} {
			channel := "of-" + lost.Name()
			dial(t, cluster.Leader().Node()).must("SUBSCRIBE "+channel, "subscribe")
			cluster.Cut(lost)
			for _, line := range []string{"PUBSUB NUMSUB news", "PUBSUB SHARDNUMSUB news", "PUBSUB CHANNELS", "PUBSUB NUMPAT", "CLIENT LIST"} {
				c.must(line, "-ERR the reply must cover the clients of all nodes, but member "+lost.Name())
			}
			c.must("CLIENT KILL LADDR nowhere", "-UNKNOWN 0 clients were killed, and others may be left, because member "+lost.Name())
			c.must(fmt.Sprint("CLIENT LIST ID ", c.do("CLIENT", "ID").Int()), "cmd=client|list")

			began := time.Now() // virtual
			for range 10 {
				c.want("PUBLISH "+channel+" hello", ":1")
			}
			if took := time.Since(began); took >= 2*time.Second {
				t.Errorf("messages waited %v for a silent member, which is more than once", took)
			}

			cluster.Heal()
			time.Sleep(10 * time.Second)
			dial(t, lost.Node()).must("SUBSCRIBE "+channel, "subscribe")
			c.want("PUBSUB NUMSUB "+channel, channel+" :2")
			c.want("PUBLISH "+channel+" hello", ":2")
		}
	})
}

// The member answers pings immediately.
func TestPublish_WaitsOnceForASlowMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		var isQuick atomic.Bool
		nodeinfo.JoinCensus(cluster.Follower().Node(), func(ctx context.Context, _ json.RawMessage) (json.RawMessage, error) {
			if !isQuick.Load() {
				backoff.Sleep(ctx, 1500*time.Millisecond)
			}
			return json.RawMessage(`{"counts":[1]}`), nil
		})
		c := dial(t, cluster.Leader().Node())
		c.want("PUBLISH news hello", ":0")
		for range 10 {
			time.Sleep(700 * time.Millisecond) // virtual
			began := time.Now()
			c.want("PUBLISH news hello", ":0")
			if took := time.Since(began); took >= time.Second {
				t.Fatalf("another message waited %v", took)
			}
		}
		isQuick.Store(true)
		time.Sleep(2 * time.Second)
		c.want("PUBLISH news hello", ":1")
	})
}

func TestClientKill_ReachesAllMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		subscribeEverywhere(t, cluster)
		admin, victim := dial(t, cluster.Leader().Node()), dial(t, cluster.Follower().Node())
		id := victim.do("CLIENT", "ID").Int()
		admin.must(fmt.Sprint("CLIENT TRACKING ON REDIRECT ", id), "does not exist") // and is not the id of a client of this node
		admin.want(fmt.Sprint("CLIENT KILL ID ", id), ":1")
		if reply, err := victim.reply.Read(); err == nil {
			t.Errorf("the killed client got %s", shown(reply))
		}
		admin.must(`CLIENT KILL ""`, "No such client")
		admin.want("CLIENT KILL TYPE pubsub", ":9")
		admin.want("PUBSUB NUMSUB news", "news :0")
	})
}
