package e2e

import (
	"strconv"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// unlock releases a lock as client libraries do.
var unlock = goredis.NewScript(`if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end return 0`)

// TestGoRedis_ClusterClient_AnyNodeKilled takes and releases locks with the settings of the manual, while each node is killed in
// turn. A client asks a random node for the others, so it takes many clients for one to ask the dead node first.
func TestGoRedis_ClusterClient_AnyNodeKilled(t *testing.T) {
	c := startCluster(t)
	clients := make([]*goredis.ClusterClient, 30)
	for i := range clients {
		clients[i] = goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: c.resp, ClusterStateReloadInterval: 100 * time.Millisecond, MaxRedirects: 8})
		t.Cleanup(func() { clients[i].Close() })
	}
	rounds := func(count int) {
		for round := range count {
			var all sync.WaitGroup
			for i, client := range clients {
				all.Go(func() { lockAndUnlock(t, client, "lock"+strconv.Itoa(i), round) })
			}
			if all.Wait(); t.Failed() {
				t.FailNow()
			}
		}
	}
	for i := range c.nodes {
		rounds(10)
		c.nodes[i].MustKill()
		rounds(50)
		c.nodes[i].MustStart()
		c.waitReady(i)
	}
}

func lockAndUnlock(t *testing.T, client *goredis.ClusterClient, key string, value int) {
	if taken, err := client.SetNX(t.Context(), key, value, time.Minute).Result(); err != nil || !taken {
		t.Errorf("%s in round %d: taken %v, %v", key, value, taken, err)
	} else if freed, err := unlock.Run(t.Context(), client, []string{key}, value).Int(); err != nil || freed != 1 {
		t.Errorf("%s in round %d: freed %v, %v", key, value, freed, err)
	}
}
