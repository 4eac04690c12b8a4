package raftgroup_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestGroup_TransferLeadership_UnderLoad(t *testing.T) {
	testkit.Concurrent(t)
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		applied := int64(0)
		unknown := int64(0)
		for range testkit.Size(1, 5) {
			lead := c.leader()
			var p proposals
			var done atomic.Bool
			for range 5 {
				p.sent.Go(func() {
					for !done.Load() {
						p.count(c.add(lead))
						time.Sleep(10 * time.Millisecond)
					}
				})
			}
			time.Sleep(time.Second)
			c.nodes[lead].group.TransferLeadership(t.Context(), "")
			done.Store(true)
			p.sent.Wait()
			applied += p.applied.Load()
			unknown += p.unknown.Load()
			c.until("another node leads", func() bool { return c.leader() != lead })
			if got := c.nodes[lead].logged.count("restarting raft"); got != 0 {
				t.Fatalf("raft was restarted %d times", got)
			}
		}
		c.converge(-1)
		if got := total(t, c.nodes[0].machine); got < applied || got > applied+unknown {
			t.Errorf("the sum is %d: %d were acknowledged and %d are unknown", got, applied, unknown)
		}
		if applied == 0 {
			t.Error("nothing was applied")
		}
	})
}

// raft would transfer leadership to a learner too, which cannot be elected (raft.go:
// initiateLeadershipTransfer).
func TestGroup_TransferLeadership_ToALearner(t *testing.T) {
	change := func(_ int, config *raftgroup.Config, _ *wal.Options) {
		if len(config.InitialMembers) > 0 {
			config.InitialMembers = config.InitialMembers[:3]
		}
	}
	inClusterOf(t, 4, change, func(t *testing.T, c *cluster) {
		c.transferTo(0)
		leader := c.nodes[0].group
		if _, err := leader.Configurations.AddLearner(t.Context(), member(3).ID); err != nil {
			t.Fatal(err)
		}
		c.converge(-1)
		term := leader.Status().Term
		leader.TransferLeadership(t.Context(), member(3).ID)
		c.until("a voter leads", func() bool { return c.leader() != 0 })
		if s := c.nodes[c.leader()].group.Status(); s.Term != term+1 {
			t.Errorf("after the leader of term %d, there is one in term %d", term, s.Term)
		}
	})
}

// This is H6 (hashicorp/raft issue 696): after two transfers to followers with blocked disks, raft's own transfer would
// refuse every entry, even in a later term.
func TestGroup_TransferLeadership_FailsWithoutHarm(t *testing.T) {
	const lead = 0
	inClusterOf(t, 3, withLongTimeout(1, 2), func(t *testing.T, c *cluster) {
		slow := &slowAppends{takes: 8 * time.Second}
		for i := range c.nodes {
			if i != lead {
				c.stop(i)
				c.nodes[i].fault = slow.maybe
				c.start(i)
			}
		}
		c.lead(lead)
		c.mustAdd(lead, 10)
		c.converge(10)
		c.cut(lead) // the others are not to see that it stops
		c.stop(lead)
		slow.armed.Store(true)
		c.start(lead)
		c.heal(lead)
		group := c.nodes[lead].group
		c.until("node 0 leads", group.IsLeader)
		slow.armed.Store(false) // syncs that have begun are still slow
		synctest.Wait()
		group.TransferLeadership(t.Context(), "")
		group.TransferLeadership(t.Context(), member(1).ID)
		if !group.IsLeader() {
			t.Error("the node has stepped down although no other node can lead")
		}
		c.cut(lead)
		c.until("node 0 no longer leads", func() bool { return !group.IsLeader() })
		c.heal(lead)
		c.mustAdd(c.leader(), 5)
		c.converge(15)
	})
}

// Proposals that arrive while raft is restarted are answered.
func TestGroup_RestartsRaft_AnswersProposals(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		c.mustAdd(lead, 10)
		c.nodes[lead].group.RestartRaft()
		c.until("restarting raft", func() bool { return c.nodes[lead].logged.count("restarting raft") == 1 })
		var p proposals
		p.send(c, lead, 10)
		p.sent.Wait()
		c.leader()
		c.converge(-1)
		if got := total(t, c.nodes[0].machine); got < 10+p.applied.Load() || got > 10+p.applied.Load()+p.unknown.Load() {
			t.Errorf("the sum is %d: %v", got, &p)
		}
	})
}
