package raftgroup_test

import (
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// This is H1 (hashicorp/raft issue 695).
//
// raft handles heartbeats on the goroutine of the connection, and changes its state and term there
// (raft.go: processHeartbeat). The main goroutine of a leader does not notice that before it has
// given the next entry an index and a term (raft.go: dispatchLogs). So a deposed leader could give
// its entry the term of its successor, at the index of the successor's first entry. raft takes two
// entries with the same index and term for equal, forever.
//
// The second half of H1, a term that decreases after a vote, would need a heartbeat handler that
// writes the term. Here it runs only where it has nothing to write, and the store would refuse a
// lower term: see TestStableStore_TermNeverDecreases.
func TestHeartbeat_FromANewLeader_ToTheOldOne(t *testing.T) {
	testkit.Concurrent(t)
	const old = 0
	inClusterOf(t, 3, withLongTimeout(old), func(t *testing.T, c *cluster) {
		c.lead(old)
		c.mustAdd(old, 10)
		c.converge(-1)
		// The others reach the old leader only by an existing connection: none can be dialed while
		// one direction is cut.
		c.closeIdleConnections()
		for i, n := range c.nodes {
			if i != old {
				if err := confirm(t.Context(), n.group, string(member(old).ID), 1<<40); err != nil {
					t.Fatal(err)
				}
			}
		}
		for i := range c.nodes {
			if i != old {
				c.net.CutOneWay(host(old), host(i))
			}
		}
		c.until("the old leader has seen a heartbeat of the new one", func() bool { return !c.nodes[old].group.IsLeader() })
		_, err := c.add(old)
		applied := err == nil
		lead := c.leader(old)
		c.mustAdd(lead, 5)
		c.heal(old)
		c.mustAdd(c.leader(), 5)
		c.converge(-1)
		c.sameLogs()
		if got := total(t, c.nodes[lead].machine); got != 20 || applied {
			t.Errorf("the sum is %d, want 20; an entry of the old leader was acknowledged: %v", got, applied)
		}
	})
}
