package raftgroup_test

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// proposal is a proposed entry and its result.
type proposal struct {
	data []byte
	err  error
}

// propose proposes one Add on a node.
func (c *cluster) propose(i int) proposal {
	c.t.Helper()
	n := c.nodes[i]
	x, err := c.execute(n, n.group)
	if err != nil {
		c.t.Fatal(err)
	}
	return proposal{x.Entry, n.group.Propose(x.Entry)}
}

// holders returns the nodes whose logs have an entry.
func (c *cluster) holders(p proposal) (nodes []int) {
	c.t.Helper()
	for i, n := range c.nodes {
		for index := n.log.FirstIndex(); n.log.LastIndex() > 0 && index <= n.log.LastIndex(); index++ {
			if e, err := n.log.Entry(index); err != nil {
				c.t.Fatalf("node %d: %v", i, err)
			} else if bytes.Equal(e.Data, p.data) {
				nodes = append(nodes, i)
			}
		}
	}
	return nodes
}

// mustBeInNoLog checks that a refused entry was not applied and is in no log.
func (c *cluster) mustBeInNoLog(p proposal, reason string) {
	c.t.Helper()
	mustBeUnavailable(c.t, p.err, false)
	mustSay(c.t, p.err, reason)
	if nodes := c.holders(p); len(nodes) > 0 {
		c.t.Errorf("an entry with outcome not_applied is in the logs of %v", nodes)
	}
}

// mustSay checks the message of an error.
func mustSay(t *testing.T, err error, reason string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the message is %q, want %q in it", err, reason)
	}
}

func TestGroup_Propose_OnAFollower(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		for i := range c.nodes {
			if i != lead {
				c.mustBeInNoLog(c.propose(i), "this node is not the leader")
			}
		}
		c.mustAdd(lead, 3)
		c.converge(3)
	})
}

func TestGroup_Propose_DuringALeadershipTransfer(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		lead := c.leader()
		c.mustAdd(lead, 3)
		c.cut(lead) // no other node can lead
		var handing sync.WaitGroup
		handing.Go(func() { c.nodes[lead].group.TransferLeadership(t.Context(), "") })
		synctest.Wait()
		c.mustBeInNoLog(c.propose(lead), "transferring leadership")
		handing.Wait()
		for c.nodes[lead].group.IsLeader() { // it misses its majority, too
			time.Sleep(time.Millisecond)
		}
		c.heal(lead)
		c.mustAdd(c.leader(), 1)
		c.converge(4)
	})
}

// All nodes skip an entry that was executed on an older revision. Its calls may be executed again.
func TestGroup_Propose_SkippedEntry(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		p := c.propose(lead)
		if p.err != nil {
			t.Fatal(p.err)
		}
		err := c.nodes[lead].group.Propose(p.data)
		mustBeUnavailable(t, err, false)
		mustSay(t, err, "another leader wrote")
		c.converge(1)
	})
}

// The outcome is unknown: an entry that has reached a follower is applied under the next leader,
// and one that has not is not. The old leader cannot tell them apart.
func TestGroup_Propose_LeadershipLost(t *testing.T) {
	for _, arrives := range []bool{true, false} {
		t.Run(map[bool]string{true: "it arrived", false: "it did not"}[arrives], func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				old := c.leader()
				c.mustAdd(old, 3)
				c.converge(3)
				// The responses are lost in both cases.
				for i := range c.nodes {
					if i == old {
						continue
					}
					c.net.CutOneWay(host(i), host(old))
					if !arrives {
						c.net.CutOneWay(host(old), host(i))
					}
				}
				p := c.propose(old)
				mustBeUnavailable(t, p.err, true)
				mustSay(t, p.err, "lost leadership")
				if got := len(c.holders(p)); arrives && got != 3 || !arrives && got != 1 {
					t.Errorf("%d logs have the entry", got)
				}
				// Drop the messages that are still in the network.
				c.cut(old)
				c.leader(old)
				c.eachLink(old, c.net.Break)
				c.heal(old)
				want := int64(3)
				if arrives {
					want = 4
				}
				c.converge(want)
				c.sameLogs()
			})
		})
	}
}

// The node is closed while the entry is in flight. The outcome is unknown, as in
// TestGroup_Propose_LeadershipLost.
func TestGroup_Propose_NodeCloses(t *testing.T) {
	for _, arrives := range []bool{true, false} {
		t.Run(map[bool]string{true: "it arrived", false: "it did not"}[arrives], func(t *testing.T) {
			inClusterOf(t, 3, withLongTimeout(0), func(t *testing.T, c *cluster) {
				c.lead(0)
				c.mustAdd(0, 3)
				c.converge(3)
				for _, i := range []int{1, 2} {
					c.net.CutOneWay(host(i), host(0))
					if !arrives {
						c.net.CutOneWay(host(0), host(i))
					}
				}
				var p proposal
				var proposing sync.WaitGroup
				proposing.Go(func() { p = c.propose(0) })
				synctest.Wait()
				if got := len(c.holders(proposal{data: c.last(0)})); arrives && got != 3 || !arrives && got != 1 {
					t.Errorf("%d logs have the entry", got)
				}
				c.stop(0)
				proposing.Wait()
				mustBeUnavailable(t, p.err, true)
				c.eachLink(0, c.net.Break)
				c.heal(0)
				want := int64(3)
				if arrives {
					want = 4
				}
				c.leader()
				c.converge(want)
			})
		})
	}
}

// last returns the data of the last entry in the log of a node.
func (c *cluster) last(i int) []byte {
	c.t.Helper()
	e, err := c.nodes[i].log.Entry(c.nodes[i].log.LastIndex())
	if err != nil {
		c.t.Fatal(err)
	}
	return e.Data
}

// raft gets no timeout for accepting an entry, so an entry that waits for the leader's disk is not
// refused. Its callers have their own deadlines.
func TestGroup_Propose_SlowDisk(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		slow := &slowAppends{takes: 4 * electionTimeout} // after five the leader would give up
		c.stop(lead)
		c.nodes[lead].fault = slow.maybe
		c.start(lead)
		c.lead(lead)
		c.stop((lead + 1) % 3) // otherwise the leader would hand over
		slow.armed.Store(true)
		began := time.Now()
		first := c.addAsync(lead)
		synctest.Wait()
		slow.armed.Store(false)
		second := c.addAsync(lead)
		if err := errors.Join((<-first).err, (<-second).err); err != nil || time.Since(began) < slow.takes {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		c.converge(2)
	})
}

func TestGroup_Propose_AfterClose(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		group := c.nodes[0].group
		c.mustAdd(0, 3)
		c.stop(0)
		err := group.Propose(statemachine.NoOpAfterGap(1, 0))
		mustBeUnavailable(t, err, false)
		mustSay(t, err, "not currently participating")
		c.start(0)
		c.leader()
		c.converge(3)
	})
}

// The entry was executed before the node lost leadership and regained it. raft accepts it, but it
// must not undo what other leaders have written meanwhile.
func TestGroup_Propose_EntryOfAnEarlierTerm(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		c.mustAdd(lead, 3)
		x, err := c.execute(c.nodes[lead], c.nodes[lead].group)
		if err != nil {
			t.Fatal(err)
		}
		c.lead((lead + 1) % 3)
		c.lead(lead)
		err = c.nodes[lead].group.Propose(x.Entry)
		mustBeUnavailable(t, err, false)
		mustSay(t, err, "another leader wrote")
		c.converge(3)
	})
}

func TestGroup_Propose_AppliesOnAllNodes(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		if got := c.mustAdd(lead, 50); got != 50 {
			t.Errorf("the sum is %d", got)
		}
		c.converge(50)
		for i, n := range c.nodes {
			if n.group.IsLeader() != (i == lead) || n.group.Leader() != member(lead) {
				t.Errorf("node %d has leader %v", i, n.group.Leader())
			}
			if got := len(n.group.Members()); got != 3 {
				t.Errorf("node %d knows %d members", i, got)
			}
			if i == lead {
				continue
			}
			_, err := c.add(i)
			mustBeUnavailable(t, err, false)
			if _, err := n.group.LeaderTerm(); err == nil {
				t.Errorf("node %d is a leader too", i)
			}
		}
	})
}

func TestGroup_Propose_OnAnIsolatedLeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		old := c.leader()
		c.mustAdd(old, 10)
		c.converge(10)
		c.cut(old)
		var p proposals
		p.send(c, old, 20)
		lead := c.leader(old)
		if got := c.mustAdd(lead, 5); got != 15 {
			t.Errorf("the sum is %d under the new leader", got)
		}
		p.sent.Wait()
		if p.unknown.Load() != 20 {
			t.Errorf("outcomes of 20 entries in flight: %v", &p)
		}
		c.until("the old leader steps down", func() bool { return !c.nodes[old].group.IsLeader() })
		_, err := c.add(old)
		mustBeUnavailable(t, err, false)
		c.heal(old)
		c.converge(15)
		// The entries of the old leader were overwritten.
		if got := c.nodes[old].log.LastIndex(); got != c.nodes[lead].log.LastIndex() {
			t.Errorf("the log of the old leader ends at %d, the log of the new one at %d", got, c.nodes[lead].log.LastIndex())
		}
	})
}

// An entry that no node could merge never reaches the log.
func TestGroup_Propose_EntryThatCannotBeMerged(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		c.mustAdd(lead, 3)
		c.converge(3)
		err := c.nodes[lead].group.Propose([]byte("no entry of this version"))
		if e, ok := errors.AsType[*quorate.Error](err); !ok || e.Code != quorate.CodeInternal || e.OutcomeUnknown {
			t.Errorf("the answer is %v, want an internal error and not applied", err)
		}
		c.mustAdd(lead, 1)
		c.converge(4)
	})
}
