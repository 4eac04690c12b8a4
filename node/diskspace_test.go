package node_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

const (
	mib = 1 << 20
	// spaceDiskBytes is the size of each disk. It has a reserve of 8 MiB.
	spaceDiskBytes = 48 * mib
	// bulkBytes is the size of a value that fills it.
	bulkBytes = 256 << 10
)

// sizedDisk is a disk in memory whose writes fail when it is full.
type sizedDisk struct {
	vfs.FS
	mem *vfs.MemFS
	// foreign is the space that other programs take.
	foreign atomic.Int64
	// keepsOldData makes the removal of removed-ID fail.
	keepsOldData atomic.Bool
	// beforeList, if set, is called before the data directory is listed.
	beforeList atomic.Pointer[func()]
}

func newSizedDisk() *sizedDisk {
	d := &sizedDisk{mem: vfs.NewMem()}
	d.FS = errorfs.Wrap(d.mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch {
		case op.Kind == errorfs.OpFileWrite && d.free() == 0: // WriteAt overwrites what is allocated
			return syscall.ENOSPC
		case op.Kind == errorfs.OpRemoveAll && d.keepsOldData.Load() && strings.Contains(op.Path, "removed-"):
			return syscall.EACCES
		case op.Kind == errorfs.OpList && op.Path == "data" && d.beforeList.Load() != nil:
			(*d.beforeList.Load())()
		}
		return nil
	}))
	return d
}

func (d *sizedDisk) used(path string) (bytes int64) {
	if info, err := d.mem.Stat(path); err == nil && !info.IsDir() {
		return info.Size()
	}
	names, _ := d.mem.List(path) // it may be gone
	for _, name := range names {
		bytes += d.used(d.PathJoin(path, name))
	}
	return bytes
}

func (d *sizedDisk) free() int64 { return max(0, spaceDiskBytes-d.foreign.Load()-d.used("data")) }

// leave lets other programs take all but some bytes.
func (d *sizedDisk) leave(bytes int64) { d.foreign.Store(spaceDiskBytes - d.used("data") - bytes) }

func (d *sizedDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: spaceDiskBytes, AvailBytes: uint64(d.free())}, nil
}

// spaceCluster is a cluster on sized disks.
type spaceCluster struct {
	*cluster
	// keys is the number of keys that grow has written.
	keys int
}

// inSpaceCluster runs f with three nodes.
func inSpaceCluster(t *testing.T, f func(t *testing.T, c *spaceCluster, leader, follower, other int)) {
	inBubble(t, func(t *testing.T) {
		c := &spaceCluster{cluster: newCluster(t, 3)}
		for i := range c.nodes {
			c.disks[i] = newSizedDisk()
			c.start(i)
		}
		defer c.close()
		c.ready()
		leader := c.leader()
		f(t, c, leader, (leader+1)%3, (leader+2)%3)
	})
}

func (c *spaceCluster) disk(i int) *sizedDisk { return c.disks[i].(*sizedDisk) }

// put writes another value that cannot be compressed.
func (c *spaceCluster) put(through int) error {
	value := make([]byte, bulkBytes)
	_, _ = rand.NewChaCha8([32]byte{byte(c.keys)}).Read(value) // it never fails
	_, err := quorate.Do(c.t.Context(), c.nodes[through], kv.Put{Key: kv.Key(fmt.Sprint("k", c.keys)), Value: values.Bytes(value)})
	if err == nil {
		c.keys++
	}
	return err
}

// grow writes some bytes, at 1 MiB a second.
func (c *spaceCluster) grow(through, bytes int) {
	c.t.Helper()
	for range bytes / bulkBytes {
		if err := c.put(through); err != nil {
			c.t.Fatalf("a majority has space, and a write through node %d returns %v", through, err)
		}
		time.Sleep(250 * time.Millisecond)
	}
}

func (c *spaceCluster) deleteAll(through int) {
	c.t.Helper()
	for ; c.keys > 0; c.keys-- {
		if _, err := quorate.Do(c.t.Context(), c.nodes[through], kv.Delete{Key: kv.Key(fmt.Sprint("k", c.keys-1))}); err != nil {
			c.t.Fatalf("a deletion through node %d returns %v", through, err)
		}
	}
}

func (c *spaceCluster) mustStandAside(i int, text string) {
	c.t.Helper()
	err := c.nodes[i].Health()
	if err == nil || !strings.Contains(err.Error(), "stands aside") || !strings.Contains(err.Error(), text) {
		c.t.Fatalf("node %d has no room, and its health is %v", i, err)
	}
}

func (c *spaceCluster) mustRefuse(through int, who string) {
	c.t.Helper()
	if err := c.put(through); quorate.CodeOf(err) != quorate.CodeOverloaded || quorate.OutcomeUnknown(err) {
		c.t.Fatalf("%s are full, and a write through node %d returns %v", who, through, err)
	}
}

// snapshotsTried returns how many snapshots a node has begun to send.
func (c *spaceCluster) snapshotsTried(i int) uint64 {
	s := &c.nodes[i].Stats().Snapshots
	return s.Sent.Load() + s.Failed.Load()
}

// mustStopForSpace closes a node without a free byte. Then it leaves the node 2 MiB.
func (c *spaceCluster) mustStopForSpace(i int) {
	c.t.Helper()
	const advice = "is full: free some space"
	if err := c.nodes[i].Close(c.t.Context()); err != nil && !strings.Contains(err.Error(), advice) {
		c.t.Errorf("a node on a full disk stops with %v", err)
	}
	c.nodes[i] = nil
	// Pebble retries a failed flush, and keeps its lock until that succeeds or the process ends.
	c.disk(i).foreign.Store(0)
	time.Sleep(time.Second)
	c.disk(i).leave(2 * mib)
}

// A leader whose disk another program fills stands aside, and returns when that ends.
func TestSpace_DiskOfOneMemberIsFull(t *testing.T) {
	testkit.Long(t)
	for _, left := range []int64{2 * mib, 0} {
		inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, _, other int) {
			c.disk(leader).leave(left)
			for range 40 {
				c.inc(other, "hits")
				time.Sleep(100 * time.Millisecond)
			}
			c.grow(other, mib)
			if left > 0 {
				c.mustStandAside(leader, "disk")
				c.stop(leader)
			} else {
				c.mustStopForSpace(leader)
			}
			c.start(leader)
			c.grow(other, mib)
			time.Sleep(2 * time.Second)
			c.mustStandAside(leader, "disk")
			c.disk(leader).foreign.Store(0)
			c.ready()
			c.converged()
		})
	}
}

// The last flush fails. The error has the advice even if Close is faster than the store's report,
// which looks for old data first.
func TestSpace_DiskIsFullAtClose(t *testing.T) {
	testkit.Long(t)
	inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, full, _ int) {
		c.inc(leader, "hits")
		c.converged()
		synctest.Wait() // a measurement of the disk may be due at this moment, and must not find it full
		stopped, meet := c.nodes[full], make(chan struct{})
		// The report waits until Close has returned or looks for old data too. It cannot sleep: it holds
		// a mutex of Pebble, and the clock stands still while a goroutine waits for that.
		c.disk(full).beforeList.Store(new(func() {
			select {
			case meet <- struct{}{}:
			case <-meet:
			case <-stopped.Done():
			}
		}))
		c.disk(full).leave(0)
		c.mustStopForSpace(full)
		if stopped.Err() == nil {
			t.Error("the state could not be flushed, and the node has no error")
		}
	})
}

func TestSpace_DisksOfAMajorityAreFull(t *testing.T) {
	testkit.Long(t)
	inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, follower, other int) {
		for _, full := range [][]int{{follower, other}, {leader, other}, {leader, follower, other}} {
			c.grow(leader, bulkBytes)
			for _, i := range full {
				c.disk(i).leave(3 * mib)
			}
			time.Sleep(3 * time.Second)
			for i, n := range c.nodes {
				c.mustRefuse(i, fmt.Sprint("nodes ", full))
				if err := n.Health(); err != nil {
					t.Errorf("nodes %v are full, and node %d cannot serve: %v", full, i, err)
				}
			}
			c.deleteAll(follower)
			for _, i := range full {
				c.disk(i).foreign.Store(0)
			}
			time.Sleep(3 * time.Second)
		}
		c.grow(leader, bulkBytes)
	})
}

// Deletions work with a member that has stood aside, when another one is down.
func TestSpace_FullMemberIsNeeded(t *testing.T) {
	testkit.Long(t)
	inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, full, other int) {
		c.grow(leader, 2*mib)
		c.disk(full).leave(8 * mib)
		time.Sleep(2 * time.Second)
		c.grow(leader, mib)
		c.mustStandAside(full, "disk")
		c.stop(other)
		c.deleteAll(leader)
		time.Sleep(5 * time.Second)
		c.mustRefuse(leader, "half of the running nodes")
		c.converged()
		c.start(other)
		time.Sleep(5 * time.Second)
		c.grow(other, mib)
	})
}

// A member without space for another file of the log still stores a short backlog when it is needed.
func TestSpace_FullMemberIsNeeded_ShortBacklog(t *testing.T) {
	testkit.Long(t)
	inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, full, other int) {
		c.disk(full).leave(64 << 10)
		time.Sleep(2 * time.Second)
		c.inc(leader, "hits")
		c.mustStandAside(full, "disk")
		c.stop(other)
		if _, err := quorate.Do(t.Context(), c.nodes[leader], kv.Delete{Key: "hits"}); err != nil {
			t.Errorf("a deletion returns %v", err)
		}
		c.disk(full).foreign.Store(0)
	})
}

// The log of the leader has more than the small disk can store. It returns by a snapshot, and gets none before.
func TestSpace_ReturnsAfterDeletions(t *testing.T) {
	testkit.Long(t)
	inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, small, _ int) {
		c.disk(small).leave(20 * mib)
		c.grow(leader, 7*mib)
		time.Sleep(15 * time.Second)
		c.mustStandAside(small, "disk")
		if tried := c.snapshotsTried(leader); tried > 0 {
			t.Errorf("the leader has sent %d snapshots to a member without room", tried)
		}
		c.deleteAll(leader)
		c.ready()
		c.converged()
		if tried := c.snapshotsTried(leader); tried != 1 {
			t.Errorf("the leader has sent %d snapshots, want 1", tried)
		}
	})
}

// rejoin removes a member and starts it again, with so many bytes free. It returns the folders with its old data.
func (c *spaceCluster) rejoin(leader, i int, free int64) func() []string {
	c.t.Helper()
	if err := c.nodes[leader].RemoveMember(c.t.Context(), c.nodes[i].Status(c.t.Context()).ID); err != nil {
		c.t.Fatal(err)
	}
	c.gone(i, c.nodes[i])
	c.disk(i).leave(free)
	c.start(i)
	return func() []string {
		names, _ := c.disks[i].List("data") // an error shows as a missing folder
		return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "removed-") })
	}
}

func TestSpace_OldData(t *testing.T) {
	testkit.Long(t)
	inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, removed, _ int) {
		c.grow(leader, 3*mib)
		c.disk(removed).keepsOldData.Store(true)
		old := c.rejoin(leader, removed, 3*mib)
		time.Sleep(15 * time.Second)
		members := c.nodes[leader].Status(t.Context()).Members
		if len(members) != 3 || !slices.ContainsFunc(members, func(m node.Member) bool { return !m.Voter }) {
			t.Fatalf("a learner has no room, and the members are %+v", members)
		}
		c.mustStandAside(removed, old()[0])
		c.grow(leader, bulkBytes)
		if tried := c.snapshotsTried(leader); tried > 1 {
			t.Errorf("the leader has sent %d snapshots to a learner without room", tried)
		}
		c.deleteAll(leader)
		c.disk(removed).keepsOldData.Store(false)
		time.Sleep(2 * time.Second)
		if len(old()) > 0 {
			t.Errorf("space is short, and %v is kept", old())
		}
		c.disk(removed).foreign.Store(0)
		c.voters(3, 0)

		// With space the three newest are kept, and any folder with a name of its own.
		if err := c.disks[removed].MkdirAll("data/removed-keep", 0o700); err != nil {
			t.Fatal(err)
		}
		want := []string{"removed-keep"}
		for range 4 {
			want = append(want, "removed-"+c.nodes[removed].Status(t.Context()).ID)
			c.rejoin(leader, removed, 40*mib)
			c.ready()
			c.voters(3, 0)
		}
		want = slices.Delete(want, 1, 2)
		if got := slices.Sorted(slices.Values(old())); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("the old data is in %v, want %v", got, want)
		}
	})
}
