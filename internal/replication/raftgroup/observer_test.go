package raftgroup_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/wal"
)

// A leader promotes only members with which it has contact. The last of four initial members has no vote.
func TestObserver_RefusesALeaderThatDoesNotKnowItsSetting(t *testing.T) {
	var known atomic.Bool
	observer := member(3).ID
	change := func(i int, config *raftgroup.Config, _ *wal.Options) {
		config.NeverVote = i == 3
		config.NeverVotes = func(id transport.NodeID) bool { return id == observer && known.Load() }
	}
	inClusterOf(t, 4, change, func(t *testing.T, c *cluster) {
		leader := c.leader()
		time.Sleep(5 * electionTimeout)
		sum := c.mustAdd(leader, 3)
		time.Sleep(5 * electionTimeout)
		if last := c.nodes[leader].group.Configurations.LastContact(observer); !last.IsZero() {
			t.Errorf("the observer has accepted a heartbeat at %v", last)
		}
		if err := c.nodes[3].group.Health(); err == nil || !strings.Contains(err.Error(), "has not yet learned") || total(t, c.nodes[3].machine) == sum {
			t.Errorf("the observer follows the leader, and its health is %v", err)
		}
		known.Store(true)
		c.converge(sum)
		c.until("the observer serves", func() bool { return c.nodes[3].group.Health() == nil })
	})
}

// The majority may need a voter that has restarted with the setting, whether or not the leader knows of it.
func TestObserver_WithAVote_FollowsAnyLeader(t *testing.T) {
	change := func(i int, config *raftgroup.Config, _ *wal.Options) { config.NeverVote = i == 2 }
	inClusterOf(t, 3, change, func(t *testing.T, c *cluster) {
		c.stop(1)
		time.Sleep(time.Minute)
		if leader := c.leader(); leader != 0 {
			t.Fatalf("node %d leads, although another voter could", leader)
		}
		c.mustAdd(0, 3)
	})
}

// The leader reaches only the member whose vote it takes, and is then lost. The three others are a majority of the four voters.
func TestDemoteOrRemove_LeaderIsLost_TheOthersElect(t *testing.T) {
	for name, change := range map[string]func(*raftgroup.Configurations, context.Context, transport.NodeID) error{
		"demote": (*raftgroup.Configurations).Demote, "remove": (*raftgroup.Configurations).Remove,
	} {
		for _, lag := range []int{0, 1100} { // the append to a member that lags has more entries than raft has put in it
			t.Run(fmt.Sprint(name, " with a lag of ", lag), func(t *testing.T) {
				inCluster(t, 4, func(t *testing.T, c *cluster) {
					c.lead(0)
					members := &c.nodes[0].group.Configurations
					if err := members.Promote(t.Context(), member(3).ID); err != nil {
						t.Fatal(err)
					}
					c.converge(c.mustAdd(0, 1))
					if lag > 0 {
						c.net.Cut(host(0), host(3))
						c.mustAdd(0, lag)
						defer time.AfterFunc(time.Millisecond, func() { c.net.Heal(host(0), host(3)) }).Stop()
					}
					c.net.Cut(host(0), host(1))
					c.net.Cut(host(0), host(2))
					if err := change(members, t.Context(), member(3).ID); err == nil {
						t.Fatal("the change is committed without a majority")
					}
					c.stop(0)
					c.mustAdd(c.leader(), 1)
				})
			})
		}
	}
}
