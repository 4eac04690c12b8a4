package raftgroup_test

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestGroup_SingleNode(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		c.mustAdd(0, 10)
		c.converge(10)
		c.nodes[0].group.TransferLeadership(t.Context(), "") // has no effect
		c.crash(0, rand.New(rand.NewPCG(1, 1)))
		c.start(0)
		c.leader()
		c.converge(10)
	})
}

func TestGroup_Restart_AppliesEntriesOnce(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](1, 5)) {
		inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
			config.SnapshotEntries, config.TrailingEntries = 40, 10
		}, func(t *testing.T, c *cluster) {
			rng := rand.New(rand.NewPCG(seed, 1))
			sum := int64(0)
			for range 6 {
				sum = c.mustAdd(c.leader(), rng.IntN(60))
				if sum == 0 {
					continue
				}
				// Crash some of the nodes, or all.
				down := rng.IntN(7) + 1
				for i := range c.nodes {
					if down&(1<<i) != 0 {
						c.crash(i, rng)
					}
				}
				for i := range c.nodes {
					if down&(1<<i) != 0 {
						c.start(i)
					}
				}
				c.converge(sum)
			}
		})
	}
}

// Nodes are disconnected, connected, crashed and started at random while all of them get proposals
// and truncate their logs early. Each acknowledged Add must be in the state once, and all states
// must be equal.
func TestGroup_RandomFaults(t *testing.T) {
	testkit.Concurrent(t)
	var applied int64
	for seed := range seeds.From(t, testkit.Size[uint64](1, 6)) {
		inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
			config.SnapshotEntries, config.TrailingEntries = 30, 5
		}, func(t *testing.T, c *cluster) {
			rng := rand.New(rand.NewPCG(seed, 6))
			var p proposals
			for range 25 {
				i := rng.IntN(3)
				switch rng.IntN(5) {
				case 0:
					c.cut(i)
				case 1:
					c.heal(i)
				case 2:
					if c.nodes[i].group == nil {
						c.start(i)
					} else {
						c.crash(i, rng)
					}
				case 3:
					if c.nodes[i].group != nil {
						c.nodes[i].group.TransferLeadership(t.Context(), "")
					}
				}
				var burst sync.WaitGroup
				for _, n := range c.nodes {
					if n.group == nil {
						continue
					}
					for range 20 {
						burst.Go(func() { p.count(c.addOn(n, n.group)) })
					}
				}
				time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
				burst.Wait()
			}
			for i := range c.nodes {
				c.heal(i)
				if c.nodes[i].group == nil {
					c.start(i)
				}
			}
			c.converge(-1)
			got := total(t, c.nodes[0].machine)
			if got < p.applied.Load() || got > p.applied.Load()+p.unknown.Load() {
				t.Errorf("seed %d: the sum is %d: %v", seed, got, &p)
			}
			applied += p.applied.Load()
			for i, n := range c.nodes {
				if err := n.group.Err(); err != nil {
					t.Errorf("seed %d: node %d failed: %v", seed, i, err)
				}
			}
		})
	}
	if applied < testkit.Size[int64](20, 200) {
		t.Errorf("only %d entries were applied: too few to prove anything", applied)
	}
}

func TestGroup_Status(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		c.mustAdd(lead, 10)
		c.converge(10)
		s := c.nodes[lead].group.Status()
		if s.Role != raftgroup.Leader || s.Leader != member(lead) || s.Term == 0 || s.Unapplied != 0 ||
			s.CommitIndex != s.LastIndex || s.FirstIndex != 1 || s.SnapshotIndex != 0 {
			t.Errorf("the status of the leader is %+v", s)
		}
		other := (lead + 1) % 3
		changed := c.nodes[other].group.Changed()
		c.stop(lead)
		<-changed
		c.until("another node leads", func() bool { return c.leader() != lead })
	})
}

// This is H9 (hashicorp/raft issue 498). raft does not answer the futures that are queued when it
// shuts down, so a caller would wait forever. Here, all calls end with the raft instance. The
// bubble fails if a goroutine is left.
func TestGroup_Close_AnswersProposals(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](1, 10)) {
		inCluster(t, 3, func(t *testing.T, c *cluster) {
			rng := rand.New(rand.NewPCG(seed, 4))
			closing := c.leader()
			n := c.nodes[closing]
			group := n.group
			var p proposals
			var done atomic.Bool
			for range testkit.Size(10, 50) {
				p.sent.Go(func() {
					for !done.Load() {
						p.count(c.addOn(n, group))
						time.Sleep(time.Duration(100) * time.Microsecond)
					}
				})
			}
			time.Sleep(time.Duration(rng.IntN(3000)) * time.Microsecond)
			c.stop(closing)
			done.Store(true)
			p.sent.Wait()
			lead := c.leader()
			c.mustAdd(lead, 1)
			c.converge(-1)
			got := total(t, c.nodes[lead].machine) - 1
			if got < p.applied.Load() || got > p.applied.Load()+p.unknown.Load() {
				t.Errorf("seed %d: the sum is %d: %v", seed, got, &p)
			}
		})
	}
}

// This is H9 without a race. After its shutdown, raft picks at random whether to refuse a transfer or to
// queue it forever (raft.go: initiateLeadershipTransfer). The bubble fails if a call never returns.
func TestGroup_Close_AnswersQueuedFutures(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		transfer := c.nodes[c.leader()].group.Transferrer()
		c.stop(0)
		for range 64 {
			if transfer() == nil {
				t.Fatal("a closed group has transferred leadership")
			}
		}
	})
}

// This is H9 on a single node, where entries are committed as soon as they are written, and are
// queued to be applied.
func TestGroup_Close_AnswersProposalsOfASingleNode(t *testing.T) {
	testkit.Concurrent(t)
	for seed := range seeds.From(t, testkit.Size[uint64](2, 20)) {
		inCluster(t, 1, func(t *testing.T, c *cluster) {
			rng := rand.New(rand.NewPCG(seed, 5))
			n := c.nodes[0]
			group := n.group
			var p proposals
			for range 40 {
				p.sent.Go(func() {
					for range 50 {
						p.count(c.addOn(n, group))
					}
				})
			}
			for range rng.IntN(200) {
				p.count(c.addOn(n, group))
			}
			c.stop(0)
			p.sent.Wait()
			c.start(0)
			c.leader()
			c.converge(-1)
			if got := total(t, c.nodes[0].machine); got < p.applied.Load() || got > p.applied.Load()+p.unknown.Load() {
				t.Errorf("seed %d: the sum is %d: %v", seed, got, &p)
			}
		})
	}
}
