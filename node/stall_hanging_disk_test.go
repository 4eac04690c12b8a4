package node_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// hangingDisks is disks on which one kind of operation on the log, or all reads, can hang.
type hangingDisks struct {
	hanging []atomic.Bool
	resumed chan struct{}
}

// startOnHangingDisks starts n nodes.
func startOnHangingDisks(t *testing.T, n int, kind errorfs.OpKind) (*cluster, *hangingDisks) {
	c, d := newCluster(t, n), &hangingDisks{make([]atomic.Bool, n), make(chan struct{})}
	for i := range n {
		c.disks[i] = errorfs.Wrap(c.disks[i], errorfs.InjectorFunc(func(op errorfs.Op) error {
			if d.hanging[i].Load() && op.Kind == kind && (kind == errorfs.OpFileReadAt || strings.HasSuffix(op.Path, ".wal")) {
				<-d.resumed
			}
			return nil
		}))
		c.start(i)
	}
	c.ready()
	c.voters(n, 0)
	return c, d
}

// The others go on, all nodes say what is wrong, and the node takes part again without a restart.
func TestNode_DiskHangs_OthersGoOn(t *testing.T) {
	testkit.Concurrent(t)
	for name, test := range map[string]struct {
		victim func(*cluster) int
		kind   errorfs.OpKind
	}{
		"sync of the leader":  {(*cluster).leader, errorfs.OpFileSyncData},
		"write of the leader": {(*cluster).leader, errorfs.OpFileWriteAt},
		"sync of a follower":  {(*cluster).follower, errorfs.OpFileSyncData},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c, disks := startOnHangingDisks(t, 3, test.kind)
				defer c.close()
				c.routed()
				victim := test.victim(c)
				other := (victim + 1) % 3
				disks.hanging[victim].Store(true)
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				if n, err := quorate.Do(ctx, c.nodes[other], kv.Inc{Key: "hits"}); n != 3 || err != nil {
					t.Errorf("an increment through another node returned %d, %v; want 3", n, err)
				}

				time.Sleep(10 * time.Second)
				const hangs = "the node's disk is not responding"
				if _, err := quorate.Do(t.Context(), c.nodes[victim], kv.Inc{Key: "hits"}); err == nil || quorate.OutcomeUnknown(err) || !strings.Contains(err.Error(), hangs) {
					t.Errorf("an increment through the node returned %v", err)
				}
				ctx, cancel = context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if err := c.nodes[victim].Ready(ctx); err == nil || !strings.Contains(err.Error(), hangs) {
					t.Errorf("Ready returned %v", err)
				}
				if err := c.nodes[victim].LocallyReady(); err == nil || node.LocallyReady(c.nodes[other]) != nil {
					t.Errorf("LocallyReady returned %v, and %v for another node", err, node.LocallyReady(c.nodes[other]))
				}
				for _, i := range []int{victim, other} {
					members := c.nodes[i].Status(t.Context()).Members
					if !slices.ContainsFunc(members, func(m node.Member) bool { return m.Peer == addr(victim) && !m.Reached }) {
						t.Errorf("node %d reports the members %+v", i, members)
					}
				}

				close(disks.resumed)
				c.ready()
				c.converged()
				if n := c.inc(victim, "hits"); n != 4 {
					t.Errorf("afterwards the counter is %d, want 4", n)
				}
			})
		})
	}
}

// The leader hangs in the read of a row, before anything is appended or merged.
func TestNode_ReadHangs_OthersGoOn(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c, disks := startOnHangingDisks(t, 3, errorfs.OpFileReadAt)
		var rows []quorate.Call
		for i := range 2000 {
			call, err := c.service.Call(kv.Inc{Key: kv.Key(fmt.Sprintf("row-%04d", i))})
			if err != nil {
				t.Fatal(err)
			}
			rows = append(rows, call)
		}
		c.nodes[0].Execute(t.Context(), rows)
		c.converged()
		c.close() // the rows are on the disks only
		// The check of a command's time waits for a mutex that the read holds, and that would stop virtual time.
		c.change = func(_ int, config *node.Config) { config.CallTimeout = 10 * time.Hour }
		for i := range c.nodes {
			c.start(i)
		}
		defer c.close()
		defer close(disks.resumed)
		c.ready()
		leader, other := c.leader(), c.follower()
		c.inc(other, "hot")

		disks.hanging[leader].Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if n, err := quorate.Do(ctx, c.nodes[other], kv.Inc{Key: "row-0700"}); n != 2 || err != nil {
			t.Errorf("an increment through another node returned %d, %v; want 2", n, err)
		}
		time.Sleep(5 * time.Second)
		if err := c.nodes[leader].Health(); err == nil || !strings.Contains(err.Error(), "disk is not responding") {
			t.Errorf("the health of the node is %v", err)
		}
	})
}

// Disks that hang together, as with shared storage, cost no node its life.
func TestNode_AllDisksHang_GoOnAfterwards(t *testing.T) {
	testkit.Long(t)
	for _, n := range []int{1, 3} {
		inBubble(t, func(t *testing.T) {
			c, disks := startOnHangingDisks(t, n, errorfs.OpFileSyncData)
			defer c.close()
			c.inc(0, "hits")
			for i := range n {
				disks.hanging[i].Store(true)
			}
			time.AfterFunc(time.Minute, func() { close(disks.resumed) })
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			if got, err := quorate.Do(ctx, c.nodes[0], kv.Inc{Key: "hits"}); got != 2 || err != nil {
				t.Errorf("%d nodes: the increment returned %d, %v; want 2", n, got, err)
			}
		})
	}
}

// A follower catches up with one append that fills many segments, and each of them takes several syncs.
func TestNode_LongAppend_IsNoHangingDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.voters(3, 0)
		c.stop(2)
		for i := range 30 {
			c.putValue(fmt.Sprint("key", i), make([]byte, 100<<10))
		}
		c.disks[2] = errorfs.Wrap(c.disks[2], errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".wal") {
				time.Sleep(200 * time.Millisecond)
			}
			return nil
		}))
		c.start(2)
		c.await("the follower catches up", func() bool {
			err := c.nodes[2].Health()
			if strings.Contains(fmt.Sprint(err), "disk is not responding") {
				t.Fatal(err)
			}
			return err == nil
		})
	})
}
