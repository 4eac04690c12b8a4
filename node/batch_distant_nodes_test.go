package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// writers is a load of callers that each put one value after the other.
type writers struct {
	callers, bytes int
	follower       bool
	// pause is the mean time between two calls of a caller, and length that of the load, both in round trips.
	pause, length int
}

// run returns the calls a second and their median latency in round trips.
func (w writers) run(c *cluster, roundTrip time.Duration) (rate, median float64) {
	through := c.leader()
	if w.follower {
		through = (through + 1) % len(c.nodes)
	}
	value, began := values.Bytes(strings.Repeat("x", w.bytes)), time.Now()
	took := make([][]time.Duration, w.callers)
	var callers sync.WaitGroup
	for i := range took {
		callers.Go(func() {
			random := rand.New(rand.NewPCG(uint64(i), 0))
			for {
				time.Sleep(time.Duration(random.ExpFloat64() * float64(w.pause) * float64(roundTrip)))
				sent := time.Now()
				if sent.Sub(began) >= time.Duration(w.length)*roundTrip {
					return
				}
				if _, err := quorate.Do(context.Background(), c.nodes[through], kv.Put{Key: kv.Key(fmt.Sprint(i)), Value: value}); err != nil {
					c.t.Error(err)
					return
				}
				took[i] = append(took[i], time.Since(sent))
			}
		})
	}
	callers.Wait()
	all := slices.Concat(took...)
	slices.Sort(all)
	return float64(len(all)) / time.Since(began).Seconds(), float64(all[len(all)/2]) / float64(roundTrip)
}

// The time is virtual and the disks take none, so the figures show only what a call waits for.
func TestCluster_DistantNodes(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		const roundTrip = 40 * time.Millisecond
		c := startCluster(t, 3)
		defer c.close()
		for i := range c.nodes {
			for j := range c.nodes {
				c.net.Delay(host(i), host(j), func() time.Duration { return roundTrip / 2 })
			}
		}
		c.inc(0, "hits")
		for _, load := range []struct {
			writers
			rateMin, medianMax float64
		}{
			{writers{callers: 1, bytes: 8, length: 25}, 24, 1.001},
			{writers{callers: 64, bytes: 8, pause: 4, length: 15}, 0, 1.12},
			{writers{callers: 64, bytes: 8, pause: 4, length: 15, follower: true}, 0, 2.15},
			{writers{callers: 256, bytes: 4 << 10, length: 4}, 3500, 1.5},
			{writers{callers: 32, bytes: 64 << 10, length: 3}, 400, 1.5},
		} {
			rate, median := load.run(c, roundTrip)
			t.Logf("%+v: %.0f a second, median %.2f round trips", load.writers, rate, median)
			if rate < load.rateMin || median > load.medianMax {
				t.Errorf("want at least %.0f a second, and a median of at most %.2f", load.rateMin, load.medianMax)
			}
		}
	})
}
