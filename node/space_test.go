package node_test

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// One member with a full disk is enough: it would stop, and the others soon after it.
func TestNode_Execute_DiskOfAMemberIsFull(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		free := func(node int, bytes uint64) {
			c.disks[node].(*vfs.MemFS).TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: bytes})
			time.Sleep(3 * time.Second)
		}
		for i := range c.nodes {
			c.disks[i].(*vfs.MemFS).TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: 1 << 30})
			c.start(i)
		}
		c.ready()
		defer c.close()
		put := func(i int) error {
			_, err := quorate.Do(t.Context(), c.nodes[i], kv.Put{Key: "k", Value: values.Int(1)})
			return err
		}
		for full := range c.nodes {
			free(full, 1<<20)
			for i := range c.nodes {
				if err := put(i); quorate.CodeOf(err) != quorate.CodeOverloaded || quorate.OutcomeUnknown(err) {
					t.Errorf("node %d is full, and a write through node %d returns %v", full, i, err)
				}
				if _, err := quorate.Do(t.Context(), c.nodes[i], kv.Delete{Key: "k"}); err != nil {
					t.Errorf("node %d is full, and a deletion through node %d returns %v", full, i, err)
				}
			}
			free(full, 1<<30)
			if err := put(0); err != nil {
				t.Errorf("node %d has room again, and a write returns %v", full, err)
			}
		}
	})
}
