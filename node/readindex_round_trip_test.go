package node_test

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// readTrip is the round trip between the nodes in the tests of read latency.
const readTrip = 40 * time.Millisecond

// readLatency returns the median and the 99th percentile of reads through a node, in round trips. They come from 64
// callers that each pause for a random time. Further callers write through the leader meanwhile.
func (c *cluster) readLatency(through, writers int) (p50, p99 float64) {
	const warmUp, length = 5 * readTrip, 20 * readTrip
	var mu sync.Mutex
	var took []float64
	var calling sync.WaitGroup
	leader := c.leader() // takes a round trip for each follower that it asks, which must not shorten the warm-up
	start := time.Now()
	for i := range 64 + writers {
		random := rand.New(rand.NewPCG(uint64(i), 0))
		calling.Go(func() {
			for {
				time.Sleep(time.Duration(random.ExpFloat64() * float64(4*readTrip+20*time.Millisecond)))
				began := time.Now()
				if began.Sub(start) > length {
					return
				}
				var err error
				if i < writers {
					_, err = quorate.Do(c.t.Context(), c.nodes[leader], kv.Inc{Key: "hits"})
				} else {
					_, err = quorate.Ask(c.t.Context(), c.nodes[through], kv.Get{Key: "hits"})
				}
				if err != nil {
					c.t.Error(err)
				}
				if i >= writers && began.Sub(start) > warmUp {
					mu.Lock()
					took = append(took, float64(time.Since(began))/float64(readTrip))
					mu.Unlock()
				}
			}
		})
	}
	calling.Wait()
	slices.Sort(took)
	return took[len(took)/2], took[len(took)*99/100]
}

func TestRead_BetweenZones_TakesOneRoundTrip(t *testing.T) {
	testkit.Long(t)
	for _, size := range []struct {
		voters           int
		leader, follower float64 // the highest medians
	}{{3, 1.08, 1.15}, {5, 1.08, 2.2}} {
		inBubble(t, func(t *testing.T) {
			c := startCluster(t, size.voters)
			defer c.close()
			for i := range c.nodes {
				for j := range c.nodes {
					c.net.Delay(host(i), host(j), func() time.Duration { return readTrip / 2 })
				}
			}
			c.inc(0, "hits")
			time.Sleep(time.Second) // the round trip that the nodes measured without the delay is forgotten
			for _, load := range []struct {
				name             string
				through, writers int
				want             float64
			}{
				{"the leader", c.leader(), 0, size.leader},
				{"a follower", c.follower(), 0, size.follower},
				{"a follower beside writes", c.follower(), 64, size.follower},
			} {
				if load.writers > 0 && size.voters > 3 {
					continue
				}
				p50, p99 := c.readLatency(load.through, load.writers)
				t.Logf("%d voters, reads on %s: p50 %.2f round trips, p99 %.2f", size.voters, load.name, p50, p99)
				if p50 > load.want || p99 > load.want+0.2 {
					t.Errorf("want a p50 of at most %.2f, and a p99 of at most 0.2 more", load.want)
				}
			}
		})
	}
}
