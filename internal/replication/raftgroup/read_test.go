package raftgroup_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/readindex"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/testkit"
)

// read reads the counter of a node as a linearizable read does.
func (c *cluster) read(i int) (int64, error) {
	reads := readindex.New(c.nodes[i].group)
	defer reads.Close()
	if err := reads.Confirm(c.t.Context()); err != nil {
		return 0, err
	}
	return total(c.t, c.nodes[i].machine), nil
}

// This is H3.
//
// raft's VerifyLeader counts every response that arrives after the call, even if it was sent long
// before. A leader that was paused finds such responses in its sockets. Here, they are delayed in
// the network while another node is elected and acknowledges a write. No new request of the old
// leader reaches a node.
//
// A round of package readindex sends a request of its own after the read has arrived, and counts
// only the responses to that.
func TestRead_NotConfirmedByEarlierResponses(t *testing.T) {
	testkit.Concurrent(t)
	const old = 0
	inClusterOf(t, 3, withLongTimeout(old), func(t *testing.T, c *cluster) {
		c.lead(old)
		c.mustAdd(old, 10)
		c.converge(10)
		c.closeIdleConnections() // responses on them would reveal the new term
		for i := range c.nodes {
			if i != old {
				c.net.CutOneWay(host(i), host(old))
			}
		}
		time.Sleep(electionTimeout) // the others respond, but no response arrives
		c.cut(old)
		lead := c.leader(old)
		sum := c.mustAdd(lead, 1)
		follower := 3 - lead

		var reader sync.WaitGroup
		reader.Go(func() {
			if got, err := c.read(old); err == nil && got != sum {
				t.Errorf("a stale read: the old leader answered %d, but %d was acknowledged", got, sum)
			} else if err == nil {
				t.Error("a read was confirmed without a majority")
			}
		})
		synctest.Wait() // the request was sent
		if !c.nodes[old].group.IsLeader() {
			t.Error("the old leader has stepped down, so this test proves nothing")
		}
		// The delayed responses arrive. Their connection must stay open, or raft may drop them unread.
		c.net.HealOneWay(host(follower), host(old))
		reader.Wait()
		c.heal(old)
		c.converge(sum)
	})
}

// This is H4.
//
// raft's VerifyLeader counts the responses of all members up to a majority of the voters. A leader
// that reaches only two learners has that majority, while the other two voters elect another
// leader.
//
// A round of package readindex asks only voters.
func TestRead_NotConfirmedByLearners(t *testing.T) {
	const old = 0
	voters, learners := []int{1, 2}, []int{3, 4}
	change := func(i int, config *raftgroup.Config, w *wal.Options) {
		withLongTimeout(old)(i, config, w)
		if len(config.InitialMembers) > 0 {
			config.InitialMembers = config.InitialMembers[:3]
		}
	}
	inClusterOf(t, 5, change, func(t *testing.T, c *cluster) {
		c.transferTo(old)
		for _, i := range learners {
			if _, err := c.nodes[old].group.Configurations.AddLearner(t.Context(), member(i).ID); err != nil {
				t.Fatal(err)
			}
		}
		c.mustAdd(old, 10)
		c.converge(10)
		for _, v := range voters {
			for _, other := range append(learners, old) {
				c.net.Cut(host(v), host(other))
			}
		}
		lead := c.leader(old)
		sum := c.mustAdd(lead, 1)
		if !c.nodes[old].group.IsLeader() {
			t.Error("the old leader has stepped down, so this test proves nothing")
		}
		got, err := c.read(old)
		switch {
		case err == nil && got != sum:
			t.Errorf("a stale read: the old leader answered %d, but %d was acknowledged", got, sum)
		case err == nil:
			t.Error("a read was confirmed without a majority")
		}
		for i := range c.nodes {
			c.heal(i)
		}
		c.converge(sum)
	})
}

func TestRead_OnAnIsolatedLeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		for range 5 {
			old := c.leader()
			c.mustAdd(old, 3)
			c.cut(old)
			reads := readindex.New(c.nodes[old].group)
			// Reads arrive while the node still believes that it leads, until another leader has
			// acknowledged a write.
			var committed atomic.Bool
			var readers sync.WaitGroup
			for range 8 {
				readers.Go(func() {
					for !committed.Load() {
						if err := reads.Confirm(t.Context()); err == nil {
							t.Error("a read was confirmed by a minority")
						}
						time.Sleep(time.Millisecond)
					}
				})
			}
			lead := c.leader(old)
			c.mustAdd(lead, 1)
			committed.Store(true)
			c.heal(old)
			readers.Wait()
			if c.nodes[old].group.IsLeader() {
				t.Error("the old leader still leads")
			}
			reads.Close()
			c.converge(-1)
		}
	})
}

// An old leader that does not know its successor gets no confirmation from voters that do.
// confirm waits for the answer to Group.Confirm, or until ctx ends.
func confirm(ctx context.Context, group *raftgroup.Group, voter string, term uint64) error {
	answered := make(chan error, 1)
	group.Confirm(voter, term, func(err error) { answered <- err })
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestGroup_Confirm(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		old := c.leader()
		group := c.nodes[old].group
		term, err := group.LeaderTerm()
		if err != nil {
			t.Fatal(err)
		}
		voters := group.Voters()
		if len(voters) != 2 {
			t.Fatalf("the other voters are %v", voters)
		}
		for _, voter := range voters {
			if err := confirm(t.Context(), group, voter, term); err != nil {
				t.Errorf("%s: %v", voter, err)
			}
			if err := confirm(t.Context(), group, voter, term-1); err == nil {
				t.Errorf("%s confirmed an earlier term", voter)
			}
		}
		if err := confirm(t.Context(), group, "0000000000000099", term); err == nil {
			t.Error("a node that is no member confirmed")
		}
		c.cut(old)
		c.leader(old)
		c.heal(old)
		for _, voter := range voters {
			if err := confirm(t.Context(), group, voter, term); err == nil {
				t.Errorf("%s confirmed the old term", voter)
			}
		}
		silent, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c.cut(old)
		if err := confirm(silent, group, voters[0], term+99); err == nil {
			t.Error("a voter that cannot be reached confirmed")
		}
		c.heal(old)
	})
}

func TestGroup_LeaderTerm_AfterTheNoOpEntry(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		sum := c.mustAdd(c.leader(), 100)
		for i := range c.nodes {
			c.stop(i)
		}
		for i, n := range c.nodes {
			n.fault = slowSync(100 * time.Millisecond)
			c.start(i)
		}
		early := 0
		c.until("a leader that is ready", func() bool {
			for _, n := range c.nodes {
				if !n.group.IsLeader() {
					continue
				}
				if _, err := n.group.LeaderTerm(); err != nil {
					mustBeUnavailable(t, err, false)
					early++
					return false
				}
				if got := total(t, n.machine); got != sum {
					t.Errorf("a leader is ready to serve with sum %d, want %d", got, sum)
				}
				return true
			}
			return false
		})
		if early == 0 {
			t.Error("no leader was observed before it was ready")
		}
	})
}
