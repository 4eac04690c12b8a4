package raftgroup_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
)

// copyOf copies a disk.
func copyOf(disk *vfs.MemFS) *vfs.MemFS {
	return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
}

// Node 1 comes back with an older copy of its disk and elects node 2, which has missed what nodes 0
// and 1 have committed. Node 0 must stop, whether the new log is shorter or longer than its own,
// and whether it receives entries or a snapshot.
func TestOverwrite_OfCommittedEntries_StopsTheNode(t *testing.T) {
	for _, tt := range []struct {
		confirmed, later    int
		snapshots, trailing uint64
		runs                bool // node 0 runs meanwhile, disconnected
		// apart means that only node 0 takes snapshots, and its log begins after the end of the new one.
		apart bool
	}{
		{10, 1, 1 << 20, 1 << 20, false, false},
		{1, 10, 1 << 20, 1 << 20, false, false},
		{10, 3, 1 << 20, 1 << 20, true, false},
		{1, 10, 1 << 20, 1 << 20, true, false},
		{20, 10, 5, 3, false, false},
		{9, 3, 1, 1, true, false},
		{40, 1, 5, 1, false, true},
	} {
		t.Run(fmt.Sprintf("%d confirmed and %d later, snapshots after %d, runs: %v", tt.confirmed, tt.later, tt.snapshots, tt.runs), func(t *testing.T) {
			change := func(i int, config *raftgroup.Config, _ *wal.Options) {
				config.SnapshotEntries, config.TrailingEntries = tt.snapshots, tt.trailing
				if tt.apart && i != 0 {
					config.SnapshotEntries = 1 << 20
				}
			}
			inClusterOf(t, 3, change, func(t *testing.T, c *cluster) {
				const has, old, missed = 0, 1, 2
				c.mustAdd(c.leader(), 3)
				c.converge(3)
				c.stop(missed)
				c.stop(old)
				yesterday := copyOf(c.nodes[old].disk)
				c.start(old)
				c.mustAdd(c.leader(), tt.confirmed)
				c.converge(int64(3 + tt.confirmed))
				if tt.apart {
					c.until("node 0 truncates its log", func() bool { return c.nodes[has].log.FirstIndex() > 30 })
				}
				if tt.runs {
					c.cut(has)
				} else if err := c.nodes[has].machine.Flush(); err != nil { // as a closing node does
					t.Fatal(err)
				} else {
					c.stop(has)
				}
				c.stop(old)

				c.nodes[old].disk = yesterday
				c.start(old)
				c.start(missed)
				c.mustAdd(c.leader(has), tt.later)
				if tt.runs {
					c.heal(has)
				} else {
					c.start(has)
				}
				select {
				case err := <-c.nodes[has].failed:
					if !strings.Contains(err.Error(), "older copy of its disk") {
						t.Errorf("the node stopped with %q", err)
					}
				case <-time.After(time.Minute):
					t.Errorf("the node does not stop\n%s", c.status())
				}
				if got := total(t, c.nodes[has].machine); got != int64(3+tt.confirmed) {
					t.Errorf("the sum in its state is %d, want the committed %d", got, 3+tt.confirmed)
				}
			})
		})
	}
}

// Overwriting them is legal, even after a restart, and if the state came from another node and
// reflects more than the log has in common with the leader.
func TestOverwrite_OfUncommittedEntries(t *testing.T) {
	const old = 0
	for _, snapshots := range []uint64{1 << 20, 4} {
		t.Run(fmt.Sprint("snapshots after ", snapshots), func(t *testing.T) {
			change := func(i int, config *raftgroup.Config, w *wal.Options) {
				withLongTimeout(old)(i, config, w)
				config.SnapshotEntries, config.TrailingEntries = snapshots, 1
			}
			inClusterOf(t, 3, change, func(t *testing.T, c *cluster) {
				c.lead(old)
				c.mustAdd(old, 10)
				c.converge(10)
				c.cut(old)
				var lost proposals
				lost.send(c, old, 20)
				lead := c.leader(old)
				c.mustAdd(lead, 15)
				lost.sent.Wait()
				c.stop(old)
				c.start(old)
				c.heal(old)
				c.converge(25)
				c.sameLogs()
				if err := c.nodes[old].group.Err(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
