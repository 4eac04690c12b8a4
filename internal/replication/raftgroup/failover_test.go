package raftgroup_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/wal"
)

// mustLeadWithin checks that a node other than old leads within a time, and returns it.
func (c *cluster) mustLeadWithin(limit time.Duration, old int) int {
	c.t.Helper()
	began := time.Now()
	next := c.leader(old)
	if took := time.Since(began); took > limit {
		c.t.Errorf("node %d leads after %v, want at most %v", next, took, limit)
	}
	return next
}

func TestSuccession_ProcessOfTheLeaderEnds_ElectsAtOnce(t *testing.T) {
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			inCluster(t, size, func(t *testing.T, c *cluster) {
				for range 5 {
					old := c.leader()
					sum := c.mustAdd(old, 5)
					c.stop(old)
					next := c.mustLeadWithin(electionTimeout/4, old)
					if got := c.mustAdd(next, 1); got != sum+1 {
						t.Errorf("the sum is %d, want %d", got, sum+1)
					}
					c.start(old)
					c.converge(-1)
				}
			})
		})
	}
}

// The node without the newest entries must not campaign: it would only take time.
func TestSuccession_FollowerWithTheNewestLogLeads(t *testing.T) {
	for behind := range 3 {
		inCluster(t, 3, func(t *testing.T, c *cluster) {
			old := c.leader()
			if behind == old {
				return
			}
			c.converge(-1)
			c.net.Cut(host(old), host(behind))
			c.mustAdd(old, 5)
			c.stop(old)
			c.net.Break(host(old), host(behind))
			c.net.Heal(host(old), host(behind))
			if next := c.mustLeadWithin(electionTimeout/4, old); next == behind {
				t.Errorf("node %d leads without the newest entries", next)
			}
		})
	}
}

// Connections to a living leader break, one after the other and all at once.
func TestSuccession_ConnectionsBreak_LeaderStays(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		c.converge(-1)
		term := c.nodes[lead].group.Status().Term
		for round := range 30 {
			for i := range c.nodes {
				if i != lead && round%3 != i {
					c.net.Break(host(lead), host(i))
				}
			}
			time.Sleep(electionTimeout / 3)
		}
		if s := c.nodes[lead].group.Status(); !c.nodes[lead].group.IsLeader() || s.Term != term {
			t.Errorf("node %d led term %d, and now it is term %d", lead, term, s.Term)
		}
	})
}

// The followers look for the leader at a wrong address, where nothing listens. One of them loses its
// connection to the leader, and the other one still hears it.
func TestSuccession_WrongAddressRefuses_LeaderStays(t *testing.T) {
	var misplaced atomic.Value // the id of the leader
	misplaced.Store(transport.NodeID(""))
	change := func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.Locate = func(id transport.NodeID) string {
			if id == misplaced.Load() {
				return "nowhere:7302"
			}
			return locate(id)
		}
	}
	inClusterOf(t, 3, change, func(t *testing.T, c *cluster) {
		lead := c.leader()
		c.converge(-1)
		term := c.nodes[lead].group.Status().Term
		misplaced.Store(member(lead).ID)
		for i := range c.nodes {
			if i != lead {
				c.net.Break(host(lead), host(i))
				time.Sleep(electionTimeout / 2)
			}
		}
		if s := c.nodes[lead].group.Status(); !c.nodes[lead].group.IsLeader() || s.Term != term {
			t.Errorf("node %d led term %d, and now it is term %d", lead, term, s.Term)
		}
	})
}

// An idle leader replaces its broken connections, so the followers still notice when it exits.
func TestSuccession_AfterBrokenConnections(t *testing.T) {
	for idle := time.Second; idle < 1500*time.Millisecond; idle += 170 * time.Millisecond {
		inCluster(t, 3, func(t *testing.T, c *cluster) {
			lead := c.leader()
			c.converge(-1)
			time.Sleep(idle)
			c.eachLink(lead, c.net.Break)
			time.Sleep(electionTimeout / 4)
			c.stop(lead)
			stopped := time.Now()
			c.leader()
			if took := time.Since(stopped); took > electionTimeout/2 {
				t.Errorf("after %v without calls, the failover took %v", idle, took)
			}
		})
	}
}

func TestSuccession_LearnerNeverCampaigns(t *testing.T) {
	const learner = 3
	change := func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.InitialMembers = config.InitialMembers[:min(len(config.InitialMembers), learner)]
	}
	inClusterOf(t, 4, change, func(t *testing.T, c *cluster) {
		old := c.leader()
		if _, err := c.nodes[old].group.Configurations.AddLearner(t.Context(), member(learner).ID); err != nil {
			t.Fatal(err)
		}
		c.converge(-1)
		term := c.nodes[old].group.Status().Term
		c.stop(old)
		next := c.mustLeadWithin(electionTimeout/4, old)
		if s := c.nodes[next].group.Status(); next == learner || s.Term != term+1 {
			t.Errorf("node %d leads term %d, want a voter in term %d", next, s.Term, term+1)
		}
	})
}

func TestSuccession_OnlyVoterLeadsAtOnce(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		for range 3 {
			c.stop(0)
			began := time.Now()
			c.start(0)
			synctest.Wait()
			if _, err := c.nodes[0].group.LeaderTerm(); err != nil || time.Since(began) > 0 {
				t.Errorf("the only voter does not lead after %v: %v", time.Since(began), err)
			}
		}
	})
}
