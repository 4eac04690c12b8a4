package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/quorate/quorate"
)

// removeWithin removes a member through a node.
func (c *cluster) removeWithin(through, member int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	return c.nodes[through].RemoveMember(ctx, addr(member))
}

// The leader loses its majority while a removal is in its log.
func TestRemoveMember_WithoutAMajority_IsUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, other := c.routed()
		leaving := 3 - leader - other
		c.stop(leaving)
		time.Sleep(2 * time.Second)
		c.isolate(leader)
		// The first attempt ends while the node leads, the second one begins then, and the third one later.
		// Before the change, the leader waits 300 ms for the status of the others.
		for _, timeout := range []time.Duration{500 * time.Millisecond, 3 * time.Second, time.Second} {
			if err := c.removeWithin(leader, leaving, timeout); !quorate.OutcomeUnknown(err) {
				t.Errorf("within %v: %v, want an unknown outcome", timeout, err)
			}
		}
		time.AfterFunc(time.Second, c.heal)
		if err := c.removeWithin(leader, leaving, time.Minute); err != nil {
			t.Errorf("the retry did not find out the outcome: %v", err)
		}
		if members := c.nodes[other].Members(); len(members) != 2 {
			t.Errorf("there are %d members", len(members))
		}
	})
}

// The request reaches the leader, and the follower hears nothing more.
func TestRemoveMember_AnswerLost_IsUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, other := c.routed()
		leaving := 3 - leader - other
		time.Sleep(time.Second)                                  // until the leader has heard from both
		time.AfterFunc(time.Second, func() { c.isolate(other) }) // one of the last three voters stays for 3 s
		if err := c.removeWithin(other, leaving, 2*time.Second); !quorate.OutcomeUnknown(err) {
			t.Errorf("%v, want an unknown outcome", err)
		}
		time.Sleep(2 * time.Second)
		if err := c.removeWithin(other, leaving, time.Second); err == nil || quorate.OutcomeUnknown(err) {
			t.Errorf("a request that was not sent: %v, want not_applied", err)
		}
		c.heal()
		time.Sleep(5 * time.Second)

		// Short attempts, as those of a command with several addresses, add up.
		leader, leaving = c.leader(), c.follower()
		var err error
		for range 5 {
			err = c.removeWithin(leader, leaving, 700*time.Millisecond)
		}
		if err != nil {
			t.Fatalf("after five attempts of 700ms: %v", err)
		}
		c.gone(leaving, c.nodes[leaving])
	})
}

// The member is told to campaign, and takes over after the caller has given up.
func TestMakeLeader_LateTakeover_IsUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, other := c.routed()
		c.net.Delay(host(leader), host(other), func() time.Duration { return 100 * time.Millisecond })
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := c.nodes[leader].MakeLeader(ctx, addr(other)); !quorate.OutcomeUnknown(err) {
			t.Errorf("%v, want an unknown outcome", err)
		}
		time.Sleep(2 * time.Second)
		if c.leader() != other {
			t.Error("the member has not taken over")
		}
	})
}
