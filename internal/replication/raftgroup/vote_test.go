package raftgroup_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/testkit"
)

// raft records a vote by the address of the candidate. Node 1 gets the vote of node 0. Then node 2,
// whose log is empty, uses the address of node 1 and asks for a vote in the same term.
func TestVote_AfterMembersSwapAddresses(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		const voter, first, second = 0, 1, 2
		c.mustAdd(c.leader(), 3)
		c.converge(3)
		last := c.nodes[voter].log.LastIndex()
		entry, err := c.nodes[voter].log.Entry(last)
		if err != nil {
			t.Fatal(err)
		}
		c.stop(first)
		c.stop(second)
		c.until("the voter has no leader", func() bool { return c.nodes[voter].group.Leader().ID == "" })

		term := c.nodes[voter].log.Vote().Term + 1
		ask := func(candidate int, lastIndex, lastTerm uint64) bool {
			t.Helper()
			sender := transport.New(transport.Config{
				Dial: c.net.Host(host(candidate)).Dial, Group: 1,
				Self: func() (transport.ClusterID, transport.Member) {
					return c.id, transport.Member{ID: member(candidate).ID, Addr: member(first).Addr}
				},
			})
			sender.Start()
			granted, err := raftgroup.AskForVote(t.Context(), sender, member(voter), term, lastIndex, lastTerm, false)
			if err != nil {
				t.Fatal(err)
			}
			if err := sender.Close(); err != nil {
				t.Fatal(err)
			}
			return granted
		}
		if !ask(first, last, entry.Term) {
			t.Fatalf("node %d did not get the vote of term %d", first, term)
		}
		if ask(second, 0, 0) {
			t.Errorf("node %d also got the vote of term %d, with an empty log", second, term)
		}
		if vote := c.nodes[voter].log.Vote(); vote.VotedTerm != term || string(vote.Candidate) != string(member(first).ID) {
			t.Errorf("the vote on disk is %q in term %d, want %q in term %d", vote.Candidate, vote.VotedTerm, member(first).ID, term)
		}
	})
}

// A member that was away does not know those that have replaced others. One of them gets its vote.
func TestVote_ForAnUnknownMember(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		const voter, unknown = 0, 7
		c.mustAdd(c.leader(), 3)
		c.converge(3)
		last := c.nodes[voter].log.LastIndex()
		entry, err := c.nodes[voter].log.Entry(last)
		if err != nil {
			t.Fatal(err)
		}
		c.stop(1)
		c.stop(2)
		c.until("the voter has no leader", func() bool { return c.nodes[voter].group.Leader().ID == "" })
		sender := transport.New(transport.Config{
			Dial: c.net.Host(host(unknown)).Dial, Group: 1,
			Self: func() (transport.ClusterID, transport.Member) { return c.id, member(unknown) },
		})
		sender.Start()
		defer sender.Close()
		ask := func(pre bool, term, lastIndex uint64) bool {
			t.Helper()
			var granted bool
			var err error
			if pre {
				granted, err = raftgroup.AskForPreVote(t.Context(), sender, member(voter), term, lastIndex, entry.Term)
			} else {
				granted, err = raftgroup.AskForVote(t.Context(), sender, member(voter), term, lastIndex, entry.Term, false)
			}
			if err != nil {
				t.Fatal(err)
			}
			return granted
		}
		for _, pre := range []bool{true, false} {
			term := c.nodes[voter].log.Vote().Term + 1
			if !ask(pre, term, last) {
				t.Errorf("a candidate with the whole log does not get the vote (pre-vote: %v)", pre)
			}
			if ask(pre, term+1, last-1) {
				t.Errorf("a candidate without the last entry gets the vote (pre-vote: %v)", pre)
			}
		}
	})
}

// This is H2 (hashicorp/raft issue 661).
//
// raft writes a vote as a term and then a candidate (raft.go: persistVote). A node that crashes
// between the two writes comes back with the new term and the candidate of its previous vote. If
// that candidate asks again, raft finds that it has already voted for it, and does not check its
// log (raft.go: requestVote).
//
// Node 1 has voted for node 0 once. Later node 2 leads, commits entries with node 1, stops, and
// asks node 1 for its vote. Node 1 crashes before each write of that vote. Then node 0, which lacks
// those entries, campaigns in the same term, because a TimeoutNow that node 2 sent when node 0 was
// up to date arrives late.
func TestVote_CrashWhileItIsWritten(t *testing.T) {
	testkit.Long(t)
	t.Run("with its term", func(t *testing.T) { crashInEachWriteOfAVote(t, false) })
	t.Run("after its term", func(t *testing.T) { crashInEachWriteOfAVote(t, true) })
}

func crashInEachWriteOfAVote(t *testing.T, termKnown bool) {
	crashes := 0
	for more := true; more; crashes++ {
		// The long timeout keeps the two from campaigning by themselves.
		inClusterOf(t, 3, withLongTimeout(0, 1), func(t *testing.T, c *cluster) {
			more = c.crashInAVote(crashes, termKnown)
		})
		if t.Failed() {
			return
		}
	}
	if crashes < 5 {
		t.Errorf("there were only %d writes to crash before", crashes)
	}
}

// crashInAVote crashes node 1 before the write with number before of a vote. It returns false if
// there is no such write. With termKnown, node 1 has already refused a candidate of that term.
func (c *cluster) crashInAVote(before int, termKnown bool) bool {
	const late, voter, third = 0, 1, 2
	c.t.Helper()
	d := &crashPoint{disk: c.nodes[voter].disk, before: before}
	c.stop(voter)
	c.nodes[voter].fault = d.maybe
	c.start(voter)
	// With two nodes, each needs the vote of the other.
	c.stop(third)
	c.mustAdd(c.leader(), 1) // an entry that the third node lacks
	c.lead(voter)
	c.lead(late)
	c.start(third)
	if vote := c.nodes[voter].log.Vote(); string(vote.Candidate) != string(member(late).ID) {
		c.t.Fatalf("node %d has voted for %s", voter, vote.Candidate)
	}

	// The third node becomes the leader without the vote of node 1.
	c.cut(voter)
	c.mustAdd(late, 3)
	c.nodes[late].group.TransferLeadership(c.t.Context(), "")
	c.until("node 2 leads", func() bool { return c.leader() == third })
	c.mustAdd(third, 3)
	c.rejoin(voter)
	c.converge(7)

	// It commits entries with node 1 alone, stops, and asks for a vote.
	c.cut(late)
	sum := c.mustAdd(third, 5)
	term, last := c.nodes[third].group.Status().Term, c.nodes[third].log.LastIndex()
	c.until("node 1 has all entries", func() bool { return c.nodes[voter].log.LastIndex() == last })
	c.stop(third)
	impostor := c.impersonate(third)
	if termKnown {
		if granted, err := raftgroup.AskForVote(c.t.Context(), impostor, member(voter), term+1, 1, 1, false); err != nil || granted {
			c.t.Fatalf("the vote for a short log was granted: %v (%v)", granted, err)
		}
	}
	d.armed = true
	granted, err := raftgroup.AskForVote(c.t.Context(), impostor, member(voter), term+1, last, term, false)
	if err != nil || !granted {
		c.t.Fatalf("the vote was granted: %v (%v)", granted, err)
	}
	d.armed = false
	more := d.image != nil
	if !more {
		d.image = c.nodes[voter].disk.CrashClone(vfs.CrashCloneCfg{})
	}
	c.stop(voter)
	c.nodes[voter].disk, c.nodes[voter].fault = d.image, nil
	c.start(voter)
	c.rejoin(late)
	if err := errors.Join(raftgroup.TimeoutNow(c.t.Context(), impostor, member(late)), impostor.Close()); err != nil {
		c.t.Fatal(err)
	}

	lead := c.leader()
	if got := total(c.t, c.nodes[lead].machine); got < sum {
		c.t.Errorf("crash %d: node %d leads term %d with sum %d, but %d were acknowledged",
			before, lead, c.nodes[lead].group.Status().Term, got, sum)
		return false
	}
	c.start(third)
	c.converge(sum)
	c.sameLogs()
	return more
}

// crashPoint copies a disk right before one of the writes that follow after it was armed.
type crashPoint struct {
	disk   *vfs.MemFS
	armed  bool
	before int
	image  *vfs.MemFS
}

func (i *crashPoint) maybe(op errorfs.Op) error {
	if i.armed && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
		if i.before == 0 {
			// All earlier writes are in the copy, synced or not.
			i.image = i.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
		}
		i.before--
	}
	return nil
}
