package e2e

import (
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// unlock releases a lock as client libraries do.
var unlock = goredis.NewScript(`if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end return 0`)

// TestGoRedis_ClusterClient_AnyNodeKilled takes and releases a lock with a cluster client of Redis
// while each node is killed in turn, the leader among them.
func TestGoRedis_ClusterClient_AnyNodeKilled(t *testing.T) {
	c := startCluster(t)
	client := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: c.resp, ClusterStateReloadInterval: 100 * time.Millisecond})
	t.Cleanup(func() { client.Close() })
	for i := range c.nodes {
		for round, end := 0, time.Now().Add(2*time.Second); time.Now().Before(end); round++ {
			if round == 10 {
				c.nodes[i].MustKill()
			}
			if taken, err := client.SetNX(t.Context(), "lock", round, time.Minute).Result(); err != nil || !taken {
				t.Fatalf("node %d, round %d: taken %v, %v", i, round, taken, err)
			}
			if freed, err := unlock.Run(t.Context(), client, []string{"lock"}, round).Int(); err != nil || freed != 1 {
				t.Fatalf("node %d, round %d: freed %v, %v", i, round, freed, err)
			}
		}
		c.nodes[i].MustStart()
		c.waitReady(i)
	}
}
