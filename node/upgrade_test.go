package node_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
)

// newerCalls are calls of laterShop, by the part that olderShop does not know.
var newerCalls = map[string]string{"operation": "GIFT book", "argument": "SELL book 1 ann"}

// The leader runs an older release, which does not know the operation or one of its arguments. The
// call waits until a node that knows it is the leader.
func TestUpgrade_NewerCall_TransfersLeadership(t *testing.T) {
	for name, line := range newerCalls {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startShop(t, olderShop, olderShop, laterShop)
				defer c.close()
				c.lead(0)
				c.mustAnswerSoon(2, line, 1)
				time.Sleep(time.Millisecond) // the old leader learns of the new one
				if leader := c.leader(); leader != 2 {
					t.Errorf("node %d is the leader, want node 2", leader)
				}
			})
		})
	}
}

// startWithUpgradedStandby starts voters with olderShop, and a standby with laterShop.
func startWithUpgradedStandby(t *testing.T, voters int) (c *cluster, standby int) {
	t.Helper()
	c = startShop(t, slices.Repeat([]*quorate.Service{olderShop}, voters+1)...)
	c.voters(voters, 1)
	for _, m := range c.nodes[0].Status(t.Context()).Members {
		for i := range c.nodes {
			if m.Peer == addr(i) && !m.Voter {
				standby = i
			}
		}
	}
	c.upgrade(standby, laterShop)
	return c, standby
}

// followersExcept returns the nodes other than the leader and one more.
func (c *cluster) followersExcept(other int) (followers []int) {
	leader := c.leader()
	for i := range c.nodes {
		if i != leader && i != other {
			followers = append(followers, i)
		}
	}
	return followers
}

// A rollout begins with the standbys. No handover can help then, and each one would double the cooldown for which the first
// upgraded voter has to wait.
func TestUpgrade_NewerCall_OnlyAStandbyKnowsIt(t *testing.T) {
	for name, line := range newerCalls {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c, standby := startWithUpgradedStandby(t, 3)
				defer c.close()
				term := c.nodes[standby].Status(t.Context()).Term
				for began := time.Now(); time.Since(began) < 40*time.Second; {
					if reply := c.call(standby, line)[0]; !retry.Unserved(reply) {
						t.Fatalf("%s = %v, %v; want unavailable and not applied", line, reply.Value, reply.Err)
					}
				}
				if elections := c.nodes[standby].Status(t.Context()).Term - term; elections != 0 {
					t.Errorf("there were %d elections, although no voter knows the call", elections)
				}
				c.upgrade(c.followersExcept(standby)[0], laterShop)
				c.mustAnswerSoon(standby, line, 1)
			})
		})
	}
}

// The leader finds the one voter with the release of the standby, although another voter is silent.
func TestUpgrade_NewerCall_ThroughAStandby(t *testing.T) {
	for position := range 3 {
		inBubble(t, func(t *testing.T) {
			c, standby := startWithUpgradedStandby(t, 5)
			defer c.close()
			followers := c.followersExcept(standby)
			c.upgrade(followers[position], laterShop)
			c.isolate(followers[3])
			term := c.nodes[standby].Status(t.Context()).Term
			if reply := c.call(standby, "GIFT book")[0]; reply.Err != nil {
				t.Errorf("with follower %d upgraded: %v", position, reply.Err)
			}
			if elections := c.nodes[standby].Status(t.Context()).Term - term; elections != 1 {
				t.Errorf("with follower %d upgraded, there were %d elections, want 1", position, elections)
			}
		})
	}
}
