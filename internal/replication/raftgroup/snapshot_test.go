package raftgroup_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/testkit"
)

// This is the rest of H11. While a newer snapshot was installed, raft has come to remember an older
// one as its newest. The log after the newer one is empty, and raft believes that it ends at the
// older one.
//
// Until the next append, the node believes that it has fewer entries than it has, and may grant
// votes that it should not. That is harmless: the node received a snapshot because its log lacked
// the snapshot's last entry, so a majority without this node has that entry. The log store also
// knows the term of the newest snapshot, so the next append fits, and as a leader the node can
// repair the logs of others.
func TestGroup_Snapshot_RaftRemembersAnOlderOne(t *testing.T) {
	inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries = 1, 0
	}, func(t *testing.T, c *cluster) {
		lead := c.leader()
		lagging, third := (lead+1)%3, (lead+2)%3
		c.mustAdd(lead, 10)
		c.converge(10)
		older := c.nodes[lagging].group.Status().SnapshotIndex
		c.stop(lagging)
		c.mustAdd(lead, 50)
		empty := func(i int) bool { return c.nodes[i].log.LastIndex() == 0 }
		c.until("the log is empty", func() bool { return empty(lead) })
		c.start(lagging)
		c.until("the snapshot is installed", func() bool { return empty(lagging) && total(t, c.nodes[lagging].machine) == 60 })
		c.stop(third)
		synctest.Wait()
		c.nodes[lagging].group.SetLastSnapshot(older, 1)

		c.mustAdd(lead, 5)
		c.transferTo(lagging)
		c.mustAdd(lagging, 5)
		c.start(third)
		c.converge(70)
		c.stop(lead)
		c.mustAdd(c.leader(), 1)
		c.start(lead)
		c.converge(71)
		c.sameLogs()
	})
}

func TestGroup_Snapshot_DuringWrites(t *testing.T) {
	testkit.Concurrent(t)
	inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries = 50, 10
	}, func(t *testing.T, c *cluster) {
		lead := c.leader()
		lagging := c.dropFromLog(lead)
		stop := c.write(lead)
		c.start(lagging)
		c.until("a snapshot is installed", func() bool { return c.installed(lagging) > 0 })
		time.Sleep(time.Second)
		stop()
		c.converge(-1)
		// The installed snapshot survives a crash.
		c.crash(lagging, rand.New(rand.NewPCG(1, 2)))
		c.start(lagging)
		c.converge(-1)
	})
}

// This is H5 (hashicorp/raft issue 697). A disconnected leader writes more entries than the others
// commit meanwhile. The others truncate their logs after a snapshot whose index is in the middle of
// these entries.
//
// In the Raft paper, the follower then deletes its whole log. raft keeps it, and remembers the
// index of its last entry. So the follower refuses the entries after the snapshot, and gets the
// same snapshot again, forever. Here, the log is deleted when the snapshot is installed, and raft
// is restarted inside the node, so that it reads the last index again.
func TestGroup_Snapshot_ConflictsWithTheLog(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		old := c.leader()
		c.change = func(_ int, config *raftgroup.Config, _ *wal.Options) {
			config.SnapshotEntries, config.TrailingEntries = 60, 5
		}
		for i := range c.nodes {
			if i != old { // the old leader must not truncate its log
				c.stop(i)
				c.start(i)
				c.converge(-1)
			}
		}
		if c.leader() != old {
			t.Fatal("another node leads")
		}
		c.mustAdd(old, 10)
		c.converge(10)
		c.cut(old)
		var p proposals
		p.send(c, old, 200)
		p.sent.Wait()
		tail := c.nodes[old].log.LastIndex()
		lead := c.leader(old)
		c.mustAdd(lead, 100)
		c.until("the log is truncated", func() bool { return c.nodes[lead].log.FirstIndex() > 70 })
		c.until("the snapshot is in the middle of the other entries", func() bool {
			s := c.nodes[lead].group.Status().SnapshotIndex
			return s > 70 && s < tail
		})
		// Messages that are still in the connections would repair the log entry by entry.
		c.eachLink(old, c.net.Break)
		time.Sleep(time.Minute)
		c.heal(old)
		c.converge(110) // the leader can only send the snapshot
		c.mustAdd(c.leader(), 5)
		c.converge(115)
		if got := c.nodes[old].logged.count("restarting raft"); got != 1 {
			t.Errorf("raft was restarted %d times", got)
		}
		// The node works: it leads if it has to.
		c.stop(lead)
		c.mustAdd(c.leader(), 5)
		c.start(lead)
		c.converge(120)
	})
}

// The entries of a disconnected leader begin right after its snapshot, so that only the term of the
// entry before them is known.
func TestGroup_Snapshot_RightBeforeAConflict(t *testing.T) {
	inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries = 1, 0
	}, func(t *testing.T, c *cluster) {
		old := c.leader()
		c.mustAdd(old, 10)
		c.converge(10)
		c.until("the log is empty", func() bool { return c.nodes[old].log.LastIndex() == 0 })
		c.cut(old)
		var p proposals
		p.send(c, old, 20)
		p.sent.Wait()
		if first := c.nodes[old].log.FirstIndex(); first != c.nodes[old].group.Status().SnapshotIndex+1 {
			t.Errorf("the log begins at %d", first)
		}
		c.mustAdd(c.leader(old), 3)
		c.heal(old)
		c.converge(13)
		if got := c.nodes[old].logged.count("restarting raft"); got != 0 {
			t.Errorf("raft was restarted %d times", got)
		}
	})
}

// While a snapshot is on its way to a member, the leader writes more than stays in the log and
// takes further snapshots. The member needs no second one, although it is slow.
func TestGroup_Snapshot_LogIsHeldForItsReceiver(t *testing.T) {
	testkit.Long(t)
	inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries = 50, 10
	}, func(t *testing.T, c *cluster) {
		lead := c.leader()
		slow := c.dropFromLog(lead)
		c.delay(slow, 200*time.Millisecond)
		stop := c.write(lead)
		c.start(slow)
		time.Sleep(20 * time.Second)
		if log := c.nodes[lead].log; log.LastIndex()-log.FirstIndex() > log.LastIndex()/4 {
			t.Errorf("the log still has the entries %d to %d", log.FirstIndex(), log.LastIndex())
		}
		stop()
		c.converge(-1)
		if n := c.installed(slow); n != 1 {
			t.Errorf("%d snapshots were installed, want 1", n)
		}
	})
}

func TestGroup_Snapshot_IsSentOnceToAMemberThatLagsRepeatedly(t *testing.T) {
	testkit.Long(t)
	inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries = 50, 10
	}, func(t *testing.T, c *cluster) {
		lead := c.leader()
		lagging := c.dropFromLog(lead)
		stop := c.write(lead)
		c.start(lagging)
		for range 3 {
			c.delay(lagging, 0)
			time.Sleep(1400 * time.Millisecond)
			c.delay(lagging, 200*time.Millisecond)
			time.Sleep(600 * time.Millisecond)
		}
		stop()
		c.converge(-1)
		if n := c.installed(lagging); n != 1 {
			t.Errorf("%d snapshots were installed, want 1", n)
		}
	})
}

// A member that is too slow for the writes does not fill the disk of the leader. It gets the state
// once the writes stop.
func TestGroup_Snapshot_HeldLogIsLimited(t *testing.T) {
	testkit.Long(t)
	const bytesMax = 32 << 10
	inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries = 50, 10
		config.HeldBytesMax = func() int64 { return bytesMax }
	}, func(t *testing.T, c *cluster) {
		lead := c.leader()
		slow := c.dropFromLog(lead)
		c.delay(slow, 200*time.Millisecond)
		stop := c.write(lead)
		c.start(slow)
		for range 20 {
			time.Sleep(time.Second)
			if n := c.nodes[lead].log.Bytes(); n > 4*bytesMax {
				t.Errorf("the log has %d bytes", n)
			}
		}
		stop()
		c.converge(-1)
		lines := c.nodes[lead].logged.count("which is sent again")
		if n := c.installed(slow); lines == 0 || lines != n-1 {
			t.Errorf("%d snapshots were installed, and the log of the leader has %d lines", n, lines)
		}
	})
}

// dropFromLog stops a follower, and truncates the log so that it will need a snapshot.
func (c *cluster) dropFromLog(lead int) (follower int) {
	c.t.Helper()
	follower = (lead + 1) % len(c.nodes)
	c.mustAdd(lead, 20)
	c.stop(follower)
	last := c.nodes[lead].log.LastIndex()
	c.mustAdd(lead, 300)
	c.until("the log is truncated", func() bool { return c.nodes[lead].log.FirstIndex() > last+1 })
	return follower
}

// delay delays all messages from and to a node.
func (c *cluster) delay(i int, each time.Duration) {
	c.eachLink(i, func(a, b string) {
		c.net.Delay(a, b, func() time.Duration { return each })
		c.net.Delay(b, a, func() time.Duration { return each })
	})
}

// write adds one on a node every millisecond until stop is called.
func (c *cluster) write(i int) (stop func()) {
	var stopped atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for !stopped.Load() {
			if _, err := c.add(i); err != nil {
				c.t.Error(err)
				return
			}
			time.Sleep(time.Millisecond)
		}
	})
	return func() {
		stopped.Store(true)
		writer.Wait()
	}
}

// installed returns how many snapshots of other nodes a node has installed.
func (c *cluster) installed(i int) int {
	c.t.Helper()
	names, err := c.nodes[i].disk.List("data")
	if err != nil {
		c.t.Fatal(err)
	}
	for _, name := range names {
		if generation, ok := strings.CutPrefix(name, "state-"); ok {
			n, err := strconv.Atoi(generation)
			if err != nil {
				c.t.Fatal(err)
			}
			return n - 1
		}
	}
	c.t.Fatalf("node %d has no state", i)
	return 0
}
