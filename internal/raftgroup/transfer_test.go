package raftgroup_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/raftgroup"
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

// This is H6 (hashicorp/raft issue 696).
//
// A leadership transfer waits for a response of the goroutine that replicates to the chosen
// follower (raft.go: leadershipTransfer). If that goroutine is blocked, the transfer times out and
// leaves its request in the channel. The next transfer blocks until the channel has room. If
// leadership is lost then, the goroutine has ended, and the channel stays full. raft remains marked
// as transferring leadership, even when the node is elected again, and refuses every entry.
//
// TransferLeadership does not start a second transfer in such a term; here, raft is told to.
// checkTransfer restarts a raft instance that has refused entries for too long.
func TestGroup_TransferLeadership_StuckInRaft(t *testing.T) {
	unguarded := func(t *testing.T, c *cluster, group *raftgroup.Group) {
		for range 2 {
			if err := group.Transfer(); err == nil {
				t.Error("leadership was transferred to a node that is not up to date")
			}
			synctest.Wait() // raft ends the transfer, if it can
		}
	}
	// Whether raft gets stuck depends on the order of its goroutines: under the race detector, in about half of
	// the attempts. Writes must go on after each.
	restarts := 0
	for attempt := 0; attempt < 40 && restarts == 0 && !t.Failed(); attempt++ {
		restarts = transferTwice(t, unguarded)
	}
	if restarts != 1 {
		t.Errorf("raft was restarted %d times because of a transfer, want 1", restarts)
	}
}

// This is the first of two guards against H6: there is no second transfer that could get stuck. But
// if a certain node is to lead, because it runs a newer release, there is an election.
func TestGroup_TransferLeadership_AfterATimeout(t *testing.T) {
	restarts := transferTwice(t, func(t *testing.T, c *cluster, group *raftgroup.Group) {
		began := time.Now()
		group.TransferLeadership(t.Context(), "")
		if took := time.Since(began); took < electionTimeout || !group.IsLeader() {
			t.Errorf("the first attempt took %v, and the node leads: %v", took, group.IsLeader())
		}
		synctest.Wait() // raft has ended the transfer
		if group.TransferLeadership(t.Context(), ""); !group.IsLeader() {
			t.Error("the node stepped down although no certain node is to lead")
		}
		if group.TransferLeadership(t.Context(), member(1).ID); group.IsLeader() {
			t.Error("the node still leads after the second attempt")
		}
	})
	if restarts != 0 {
		t.Errorf("raft was restarted %d times because of a transfer, want 0", restarts)
	}
}

// transferTwice makes node 0 the leader of two nodes with blocked disks, lets it transfer
// leadership twice and then lose it. Later it leads again. It returns how often raft was restarted
// because of a stuck transfer.
func transferTwice(t *testing.T, transfer func(*testing.T, *cluster, *raftgroup.Group)) (restarts int) {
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
		take := group.DrainReplicationRequests()
		defer take()
		transfer(t, c, group)
		c.cut(lead)
		c.until("node 0 no longer leads", func() bool { return !group.IsLeader() })
		c.heal(lead)
		c.mustAdd(c.leader(), 5)
		c.converge(15)
		restarts = c.nodes[lead].logged.count("a leadership transfer is stuck")
	})
	return restarts
}

// Proposals that arrive while raft is restarted are answered.
func TestGroup_RestartsRaft_ThatRefusesEntries(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		lead := c.leader()
		c.mustAdd(lead, 10)
		for i, n := range c.nodes {
			n.group.SetRefusingSince(time.Now().Add(-2 * electionTimeout))
			if i != lead {
				n.group.SetRefusingSince(time.Now().Add(-time.Hour))
			}
		}
		restarts := func(i int) int { return c.nodes[i].logged.count("restarting raft") }
		time.Sleep(electionTimeout / 2)
		if restarts(lead) != 0 {
			t.Error("raft was restarted too early")
		}
		c.until("restarting raft", func() bool { return restarts(lead) == 1 })
		var p proposals
		p.send(c, lead, 10)
		p.sent.Wait()
		for i := range c.nodes {
			if i != lead && restarts(i) != 0 {
				t.Errorf("raft was restarted on node %d, which does not lead", i)
			}
		}
		c.leader()
		c.converge(-1)
		if got := total(t, c.nodes[0].machine); got < 10+p.applied.Load() || got > 10+p.applied.Load()+p.unknown.Load() {
			t.Errorf("the sum is %d: %v", got, &p)
		}
	})
}
