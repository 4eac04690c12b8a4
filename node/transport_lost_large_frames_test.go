package node_test

import (
	"context"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// These tests use paths with too small an MTU. Heartbeats and check-ins pass, and a large message blocks its connection.

const mtuBytes = 1400

// inLossyCluster runs a test on three ready nodes, of which node 0 leads. change may be nil.
func inLossyCluster(t *testing.T, change func(c *cluster, i int, config *node.Config), test func(t *testing.T, c *cluster)) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.change = func(i int, config *node.Config) {
			config.Name = host(i)
			if change != nil {
				change(c, i, config)
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		defer c.close()
		c.ready()
		c.makeLeader(0)
		c.ready()
		test(t, c)
	})
}

// putLarge writes a value that exceeds the MTU through a node.
func (c *cluster) putLarge(ctx context.Context, through int) error {
	value := make([]byte, 2*mtuBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // it cannot be compressed
	_, err := quorate.Do(ctx, c.nodes[through], kv.Put{Key: "large", Value: values.Bytes(value)})
	return err
}

// keepPuttingLarge calls putLarge through some nodes until stop is called.
func (c *cluster) keepPuttingLarge(nodes ...int) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var writers sync.WaitGroup
	for _, i := range nodes {
		writers.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				_ = c.putLarge(ctx, i) // it fails during the fault
			}
		})
	}
	return func() {
		cancel()
		writers.Wait()
	}
}

// readyWithin returns for how much of the coming period a node reports that it is ready.
func (c *cluster) readyWithin(i int, period time.Duration) (ready time.Duration) {
	const step = 20 * time.Millisecond
	for range period / step {
		if c.nodes[i].Health() == nil {
			ready += step
		}
		time.Sleep(step)
	}
	return ready
}

// The followers receive all entries, and their check-ins are answered. As leaders, they would commit nothing.
func TestFollowers_WhoseForwardedCallsAreLost_AreNotReady(t *testing.T) {
	// A TLS handshake is larger than the MTU too.
	for name, losesHandshakes := range map[string]bool{"calls": false, "calls and handshakes": true} {
		t.Run(name, func(t *testing.T) {
			var dialsHang atomic.Bool
			change := func(c *cluster, i int, config *node.Config) {
				config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
					for i != 0 && dialsHang.Load() && ctx.Err() == nil {
						time.Sleep(10 * time.Millisecond)
					}
					return c.net.Host(host(i)).Dial(ctx, to)
				}
			}
			inLossyCluster(t, change, func(t *testing.T, c *cluster) {
				limit := func(bytes int) {
					c.net.LimitWrites(host(1), host(0), bytes)
					c.net.LimitWrites(host(2), host(0), bytes)
					dialsHang.Store(losesHandshakes && bytes > 0)
				}
				limit(mtuBytes)
				defer c.keepPuttingLarge(1, 2)()
				time.Sleep(2500 * time.Millisecond)
				if err := c.nodes[1].Health(); err == nil || !strings.Contains(err.Error(), "forwards") {
					t.Errorf("the health of a follower whose calls are lost is %v", err)
				}
				// The connection is replaced at least twice meanwhile.
				if ready := c.readyWithin(1, 25*time.Second); ready > 0 {
					t.Errorf("the follower was ready for %v while its calls were lost", ready)
				}
				if err := c.putLarge(t.Context(), 0); err != nil || c.leader() != 0 {
					t.Errorf("node %d leads, and a write through node 0 returns %v", c.leader(), err)
				}
				limit(0)
				time.Sleep(5 * time.Second)
				if err := c.nodes[1].Health(); err != nil {
					t.Errorf("after the fault: %v", err)
				}
			})
		})
	}
}

// The calls of the follower may have waited for the previous leader too, so the two delays must not add up.
func TestFollower_ThatGetsNoEntriesFromANewLeader_IsSoonNotReady(t *testing.T) {
	inLossyCluster(t, nil, func(t *testing.T, c *cluster) {
		c.net.LimitWrites(host(1), host(2), mtuBytes)
		c.makeLeader(1)
		c.ready()
		defer c.keepPuttingLarge(1)()
		if ready := c.readyWithin(2, 10*time.Second); ready > 3500*time.Millisecond {
			t.Errorf("the follower was ready for %v without entries", ready)
		}
	})
}

func TestPriority_IsNotPostponedByFailingSnapshots(t *testing.T) {
	var priorities [3]int
	change := func(_ *cluster, i int, config *node.Config) {
		config.SnapshotEntries, config.TrailingEntries, config.LeaderPriority = 10, 5, priorities[i]
	}
	inLossyCluster(t, change, func(t *testing.T, c *cluster) {
		c.net.LimitWrites(host(0), host(2), mtuBytes)
		defer c.keepPuttingLarge(0)()
		time.Sleep(40 * time.Second) // the first snapshot for node 2 fails
		priorities[1] = 1
		c.stop(1)
		c.start(1)
		time.Sleep(15 * time.Second)
		if leader := c.leader(); leader != 1 {
			t.Errorf("node %d leads, want node 1", leader)
		}
	})
}
