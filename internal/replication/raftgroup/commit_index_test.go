package raftgroup_test

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup"
)

// This is H12. raft commits up to the leader's commit index or the end of its own log (raft.go:
// appendEntries). The Raft paper says up to the last entry of the append. So an append without
// entries, or a delayed one, could commit entries that the leader is about to overwrite. Here, an
// append never has a commit index beyond its own entries, and the transport neither reorders nor
// repeats appends: see TestLogClass_NewConnectionWaitsForOldHandler in internal/replication/transport.
func TestFollower_CommitsOnlyEntriesOfTheAppend(t *testing.T) {
	const old = 0
	inClusterOf(t, 3, withLongTimeout(old), func(t *testing.T, c *cluster) {
		c.lead(old)
		c.mustAdd(old, 10)
		c.converge(10)
		common, err := c.nodes[old].log.Entry(c.nodes[old].log.LastIndex())
		if err != nil {
			t.Fatal(err)
		}
		c.cut(old)
		var lost proposals
		lost.send(c, old, 20)
		lead := c.leader(old)
		c.mustAdd(lead, 5)
		c.until("the old leader has written its entries", func() bool { return c.nodes[old].log.LastIndex() == common.Index+20 })

		// The new leader sends its commit index without entries.
		s := c.nodes[lead].group.Status()
		c.stop(lead)
		impostor := c.impersonate(lead)
		c.net.Heal(host(old), host(lead))
		took, err := raftgroup.Append(t.Context(), impostor, member(old), &raft.AppendEntriesRequest{
			Term: s.Term, PrevLogEntry: common.Index, PrevLogTerm: common.Term, LeaderCommitIndex: s.CommitIndex,
		}, 0)
		if !took || err != nil {
			t.Errorf("the append was accepted: %v (%v)", took, err)
		}
		if err := impostor.Close(); err != nil {
			t.Error(err)
		}
		lost.sent.Wait()
		c.start(lead)
		c.heal(old)
		c.converge(-1)
		c.converge(15)
		c.sameLogs()
		if lost.applied.Load() > 0 {
			t.Errorf("entries that were overwritten: %v", &lost)
		}
	})
}
