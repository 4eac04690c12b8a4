package raftgroup_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/seeds"
)

// withColdLog makes nodes keep their whole log, in small segments, and read each entry from the disk.
func withColdLog(_ int, config *raftgroup.Config, options *wal.Options) {
	config.LogRetention, config.RetainedBytesMax = time.Hour, func() int64 { return 1 << 30 }
	options.SegmentBytes, options.CacheBytes = 4<<10, 1
}

// damageEntry flips a byte of an entry on the disk of a node.
func (c *cluster) damageEntry(i int, index uint64) {
	c.t.Helper()
	n := c.nodes[i]
	e, err := n.log.Entry(index)
	names, listErr := n.disk.List("data/wal")
	c.mustSucceed(err, listErr)
	payload := append(bytes.Clone(e.Data), e.Extensions...)
	for _, name := range names {
		if !strings.HasSuffix(name, ".wal") {
			continue
		}
		file, err := n.disk.OpenReadWrite("data/wal/"+name, vfs.WriteCategoryUnspecified)
		c.mustSucceed(err)
		content, err := io.ReadAll(file)
		at := bytes.Index(content, payload)
		if at >= 0 {
			_, err = file.WriteAt([]byte{^content[at]}, int64(at))
		}
		if c.mustSucceed(err, file.Sync(), file.Close()); at >= 0 {
			return
		}
	}
	c.t.Fatalf("entry %d is in no file of node %d", index, i)
}

func (c *cluster) mustSucceed(errs ...error) {
	c.t.Helper()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

// mustFindDamage verifies the log of a node.
func (c *cluster) mustFindDamage(i int) {
	c.t.Helper()
	log := c.nodes[i].log
	if err := log.Verify(0, nil, func(uint64) {}); err != nil || log.Damage() == nil {
		c.t.Fatalf("Verify = %v, Damage = %v", err, log.Damage())
	}
}

// awaitRepair waits until a node has dropped its damaged segments, and checks that it still runs.
func (c *cluster) awaitRepair(i int) {
	c.t.Helper()
	c.until("the repair of the log", func() bool { return c.nodes[i].log.Damage() == nil })
	c.mustSucceed(c.nodes[i].group.Err())
}

// stopBehind stops a follower, adds one, and waits until the leader retries an append to the follower. The leader
// keeps that append in memory, and reads later entries only once the follower has returned.
func (c *cluster) stopBehind(follower, leader int) {
	c.t.Helper()
	c.stop(follower)
	c.mustAdd(leader, 1)
	time.Sleep(electionTimeout)
}

// awaitStopByDamage waits until a node has failed, and checks that the cause is its log.
func (c *cluster) awaitStopByDamage(i int) {
	c.t.Helper()
	c.until("the failure of the node", func() bool { return len(c.nodes[i].failed) > 0 })
	if err := <-c.nodes[i].failed; !errors.Is(err, wal.ErrCorrupt) {
		c.t.Errorf("node %d has failed with %v", i, err)
	}
}

func TestGroup_DamagedLog_IsRepairedWhileIdle(t *testing.T) {
	for name, test := range map[string]struct {
		nodes, afterLeader int
		newest             bool
	}{
		"leader, old":      {3, 0, false},
		"leader, newest":   {3, 0, true},
		"follower, old":    {3, 1, false},
		"follower, newest": {3, 1, true},
		"single, old":      {1, 0, false},
		"single, newest":   {1, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			inClusterOf(t, test.nodes, withColdLog, func(t *testing.T, c *cluster) {
				c.converge(c.mustAdd(c.leader(), 60))
				i := (c.leader() + test.afterLeader) % test.nodes
				n := c.nodes[i]
				vote, end := n.log.Vote(), n.group.CurrentEnd(time.Time{})
				index := uint64(10)
				if test.newest {
					index = end.Index
				}
				c.damageEntry(i, index)
				c.mustFindDamage(i)
				c.awaitRepair(i)
				if !test.newest && n.log.LastIndex() != end.Index {
					t.Errorf("the entries of sound segments were removed\n%s", c.status())
				}
				if now := n.group.CurrentEnd(time.Time{}); now.Compare(end) != 0 || n.log.Vote().Term != vote.Term {
					t.Errorf("the log ends with %+v in term %d, and before with %+v in term %d", now, n.log.Vote().Term, end, vote.Term)
				}
				c.converge(c.mustAdd(c.leader(), 1))
				c.crash(i, seeds.Random(t))
				c.start(i)
				c.mustAdd(c.leader(), 1)
				c.converge(62)
			})
		})
	}
}

// After a restart without a leader, raft takes no snapshot. The node drops what its snapshot covers, and no more.
func TestGroup_DamagedLog_KeepsUnappliedEntries(t *testing.T) {
	inClusterOf(t, 3, withColdLog, func(t *testing.T, c *cluster) {
		c.converge(c.mustAdd(c.leader(), 100))
		c.damageEntry(0, 5)
		c.mustFindDamage(0)
		c.awaitRepair(0)
		covered := c.nodes[0].log.LastIndex()
		c.converge(c.mustAdd(c.leader(), 5))
		c.close()
		c.start(0)
		log := c.nodes[0].log
		c.damageEntry(0, log.FirstIndex())
		c.mustFindDamage(0)
		c.awaitRepair(0)

		c.damageEntry(0, log.LastIndex())
		c.mustFindDamage(0)
		time.Sleep(10 * time.Second)
		if log.FirstIndex() != covered+1 || log.Damage() == nil {
			t.Errorf("the snapshot ends at %d, and the damage is %v\n%s", covered, log.Damage(), c.status())
		}
		c.start(1)
		c.awaitStopByDamage(0)
	})
}

// The leader meets the damage when it replicates to the only follower that can complete its majority.
func TestGroup_DamagedLog_FollowerGetsASnapshot(t *testing.T) {
	var counters stats.Counters
	inClusterOf(t, 3, func(i int, config *raftgroup.Config, options *wal.Options) {
		withColdLog(i, config, options)
		config.Counters = &counters
		options.SegmentBytes = 64 << 10 // the uncommitted entry is in the damaged segment
		withLongTimeout(0)(i, config, options)
	}, func(t *testing.T, c *cluster) {
		c.lead(0)
		c.stopBehind(1, 0)
		c.mustAdd(0, 19)
		term := c.nodes[0].group.Status().Term
		c.stop(2)
		c.damageEntry(0, c.nodes[0].log.LastIndex()-10)
		var uncommitted proposals
		uncommitted.send(c, 0, 1)
		time.Sleep(electionTimeout / 10)
		c.start(1)
		uncommitted.sent.Wait()
		c.converge(21)
		c.awaitRepair(0)
		if counters.Snapshots.Received.Load() == 0 {
			t.Errorf("the follower got no snapshot\n%s", c.status())
		}
		if now := c.nodes[0].group.Status().Term; now != term {
			t.Errorf("the term went from %d to %d", term, now)
		}
	})
}

// raft reads configurations itself, and panics if it cannot.
func TestGroup_DamagedLog_Configuration(t *testing.T) {
	inClusterOf(t, 3, withColdLog, func(t *testing.T, c *cluster) {
		c.lead(1)
		c.stop(0)
		c.stop(2)
		c.start(0)
		c.damageEntry(0, 1)
		c.awaitStopByDamage(0) // it has not applied the configuration yet
		c.stop(0)
		c.start(2)
		c.converge(c.mustAdd(c.leader(), 1))

		c.damageEntry(1, 1)
		time.Sleep(time.Minute) // raft reads its oldest entry for a metric (log.go: emitLogStoreMetrics)
		c.mustSucceed(c.nodes[1].log.Verify(0, nil, func(uint64) {}))
		c.awaitRepair(1)
		c.converge(c.mustAdd(c.leader(), 1))
	})
}

// A leader cannot commit a damaged entry that no follower has, so it must make way.
func TestGroup_DamagedLog_UncommittedEntryStopsTheLeader(t *testing.T) {
	inClusterOf(t, 3, func(i int, config *raftgroup.Config, options *wal.Options) {
		withColdLog(i, config, options)
		withLongTimeout(0)(i, config, options)
	}, func(t *testing.T, c *cluster) {
		c.lead(0)
		c.stopBehind(1, 0)
		c.stop(2)
		var uncommitted proposals
		uncommitted.send(c, 0, 1)
		time.Sleep(electionTimeout / 10)
		c.damageEntry(0, c.nodes[0].log.LastIndex())
		c.start(1)
		c.awaitStopByDamage(0)
		c.stop(0)
		uncommitted.sent.Wait()
	})
}
