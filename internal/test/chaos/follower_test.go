//go:build long

package chaos

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// TestFollowerRead_AfterWriteElsewhere writes through one node and then reads through a follower
// other than that.
func TestFollowerRead_AfterWriteElsewhere(t *testing.T) {
	torture(t)
	total := int64(count(3_000, 100_000))
	c := newCluster(t, settings{})
	seed := seeds.First(t)
	leader := c.leader()
	start := time.Now()
	var begun, throughLeader, throughFollower atomic.Int64
	var pairs sync.WaitGroup
	for worker := range 16 {
		pairs.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(worker)))
			client := newClient(testkit.Timeout)
			defer client.CloseIdleConnections()
			key := fmt.Sprintf("key-%d", worker)
			for value := int64(1); begun.Add(1) <= total && !t.Failed(); value++ {
				reader := (leader + 1 + random.IntN(2)) % clusterSize
				writer := (reader + 1 + random.IntN(2)) % clusterSize
				body := fmt.Sprintf(`{"key":%q,"value":%d}`, key, value)
				if a, out := c.postUntilAnswered(client, writer, call{path: "/put", body: body}); out != acknowledged {
					t.Errorf("put through node %d: %v", writer, a)
					return
				}
				a, out := c.postUntilAnswered(client, reader, call{path: "/get", body: keyBody(key)})
				if n, _, err := a.integer(); out != acknowledged || err != nil || n != value {
					t.Errorf("node %d acknowledged %s = %d, and then node %d answered %v", writer, key, value, reader, a)
					return
				}
				if writer == leader {
					throughLeader.Add(1)
				} else {
					throughFollower.Add(1)
				}
			}
		})
	}
	pairs.Wait()
	if now := c.leader(); now != leader {
		t.Logf("the leader changed from node %d to node %d: some reads were on a leader", leader, now)
	}
	t.Logf("%d reads on a follower, each directly after a write: %d written through the leader, %d through the other follower; %v",
		throughLeader.Load()+throughFollower.Load(), throughLeader.Load(), throughFollower.Load(), time.Since(start).Round(time.Millisecond))
}
