package raftgroup_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/testkit"
)

// longFailure ends shortly after raft, if it saw each failure, would have begun a pause of 10 s.
const longFailure = 24 * time.Second

// mustCatchUpSoon checks that a node has the counter of the leader after two election timeouts.
func (c *cluster) mustCatchUpSoon(i, leader int) {
	c.t.Helper()
	time.Sleep(2 * electionTimeout)
	if got, want := total(c.t, c.nodes[i].machine), total(c.t, c.nodes[leader].machine); got != want {
		c.t.Errorf("the counter of node %d is %d, want %d\n%s", i, got, want, c.status())
	}
}

func TestResend_AfterAnAbsenceDuringASnapshot(t *testing.T) {
	testkit.Long(t)
	inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries = 50, 10
	}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		lagging := c.dropFromLog(leader)
		var armed, receiving atomic.Bool
		c.nodes[lagging].fault = errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpMkdirAll && armed.CompareAndSwap(true, false) {
				c.cut(lagging)
				receiving.Store(true)
			}
			return nil
		})
		c.start(lagging)
		armed.Store(true)
		c.until("a snapshot arrives", receiving.Load)
		c.eachLink(lagging, c.net.Break)
		c.stop(lagging)
		c.heal(lagging)
		c.mustAdd(leader, 1)
		time.Sleep(longFailure)
		c.start(lagging)
		c.mustCatchUpSoon(lagging, leader)
	})
}

func TestResend_AfterRefusals(t *testing.T) {
	testkit.Long(t)
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		leader := c.leader()
		refusing := (leader + 1) % 3
		c.cut(refusing)
		c.mustAdd(leader, 1)
		log := c.nodes[leader].log
		e, err := log.Entry(log.LastIndex())
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(electionTimeout / 4) // until the entry is merged everywhere else
		flipBit(e.Data)                 // in the cache of the log
		c.eachLink(refusing, c.net.Break)
		c.heal(refusing)
		time.Sleep(longFailure)
		if total(t, c.nodes[refusing].machine) != 0 {
			t.Fatal("the damaged entry was not refused")
		}
		flipBit(e.Data)
		c.mustCatchUpSoon(refusing, leader)
	})
}
