package node_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// megabit is 1 Mbit/s in bytes a second.
const megabit = 125_000

// putRandom writes some values that cannot be compressed, in one transaction.
func (c *cluster) putRandom(through, count, bytes int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Minute)
	defer cancel()
	err := c.nodes[through].Update(ctx, func(tx *quorate.Tx) (err error) {
		for k := 0; k < count && err == nil; k++ {
			value := make([]byte, bytes)
			rand.Read(value)
			_, err = kv.Put{Key: kv.Key(rand.Text()), Value: values.Bytes(value)}.Apply(tx)
		}
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

func TestReplication_LargeWriteOnSlowLinks(t *testing.T) {
	cases := []struct{ nodes, megabits, megabytes int }{{3, 4, 2}, {3, 2, 15}, {5, 100, 15}}
	for _, given := range cases[:testkit.Size(1, 3)] {
		t.Run(fmt.Sprintf("%+v", given), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startCluster(t, given.nodes)
				defer c.close()
				leader := c.leader()
				term := c.nodes[leader].Status(t.Context()).Term
				for i := range c.nodes {
					c.net.LimitBandwidth(host(i), int64(given.megabits*megabit))
				}
				defer time.AfterFunc(7*time.Second, func() {
					for i, n := range c.nodes {
						if err := n.Health(); err != nil {
							t.Errorf("node %d is not ready during the write: %v", i, err)
						}
					}
				}).Stop()
				c.putRandom(leader, given.megabytes, 1e6)
				elections := c.nodes[leader].Status(t.Context()).Term - term
				needed := int64(given.megabytes * 1e6 * (given.nodes - 1))
				if sent, _ := c.net.Traffic(host(leader)); elections > 0 || sent > needed*5/4 {
					t.Errorf("%d elections, and %d bytes were sent for %d", elections, sent, needed)
				}
			})
		})
	}
}

func TestReplication_FollowerCatchesUpAtTheRateOfItsLink(t *testing.T) {
	testkit.Long(t)
	for _, newLeader := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			const writes, bytes, rate = 24, 250_000, megabit
			c := startCluster(t, 3)
			defer c.close()
			away := c.follower()
			c.stop(away)
			for range writes {
				c.putRandom(c.leader(), 1, bytes)
			}
			if newLeader {
				c.nodes[c.leader()].TransferLeadership(t.Context())
			}
			c.net.LimitBandwidth(host(away), rate)
			c.start(away)
			time.Sleep(writes * bytes * time.Second / rate * 5 / 4)
			if err := c.same(); err != nil {
				t.Errorf("new leader %v: the follower has used less than 80 %% of its link: %v", newLeader, err)
			}
		})
	}
}

func TestReplication_DeposedLeaderStopsSending(t *testing.T) {
	testkit.Long(t)
	for name, snapshotEntries := range map[string]uint64{"appends": 1000, "a snapshot": 4} {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 3)
			defer c.close()
			c.change = func(_ int, config *node.Config) {
				config.SnapshotEntries, config.TrailingEntries, config.LogRetention = snapshotEntries, 1, time.Nanosecond
			}
			for i := range c.nodes {
				c.start(i)
			}
			c.ready()
			leader, away := c.leader(), c.follower()
			c.stop(away)
			for range 16 {
				time.Sleep(time.Second / 4)
				c.putRandom(leader, 1, 250_000)
			}
			c.net.LimitBandwidth(host(away), megabit)
			c.start(away)
			time.Sleep(5 * time.Second)
			c.nodes[leader].TransferLeadership(t.Context())
			time.Sleep(time.Second)
			before, _ := c.net.Traffic(host(leader))
			time.Sleep(10 * time.Second)
			if after, _ := c.net.Traffic(host(leader)); after-before > 200_000 {
				t.Errorf("%s: the former leader has sent another %d bytes", name, after-before)
			}
		})
	}
}

func TestReplication_SaturatedLeaderHandsOverOnlyToAFasterLink(t *testing.T) {
	testkit.Long(t)
	for othersMegabits, want := range map[int64]uint64{4: 0, 8: 0, 100: 1} {
		inBubble(t, func(t *testing.T) {
			c := startCluster(t, 3)
			defer c.close()
			leader := c.leader()
			term := c.nodes[leader].Status(t.Context()).Term
			for i := range c.nodes {
				c.net.LimitBandwidth(host(i), othersMegabits*megabit)
			}
			c.net.LimitBandwidth(host(leader), 4*megabit)
			for range 20 {
				c.putRandom(leader, 1, 250_000)
			}
			if s := c.nodes[leader].Status(t.Context()); s.Term-term != want {
				t.Errorf("4 against %d Mbit/s: %d elections (%s), want %d", othersMegabits, s.Term-term, s.LeaderReason, want)
			}
		})
	}
}
