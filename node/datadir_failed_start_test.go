package node_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

func TestDataDir_Incomplete_MarkIsRemoved(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		// A crash after node.json was written and before the marker was removed: the node starts as
		// usual. Then node.json is lost.
		c := used(t)
		writeFile(t, c.disks[0], "data/INCOMPLETE", "")
		c.start(0)
		c.ready()
		if got := c.read(0, "hits"); got != 1 {
			t.Errorf("the counter is %d, want 1", got)
		}
		c.stop(0)
		if err := c.disks[0].Remove("data/node.json"); err != nil {
			t.Fatal(err)
		}
		refused(t, c, kv.Service, c.config(0), "a part of the data directory is missing")
	})
}

// Pebble leaks goroutines when its disk fails, and a synctest bubble allows none. So this test runs
// in real time.
func TestStart_DiskFails(t *testing.T) {
	testkit.Long(t)
	for _, again := range []bool{false, true} {
		for at := int64(0); at < 60; at += 5 {
			t.Run(fmt.Sprintf("again %v, write %d", again, at), func(t *testing.T) {
				t.Parallel() // they mostly wait
				failWhileStarting(t, again, at)
			})
		}
	}
}

// failWhileStarting makes the disk of a node fail permanently from one of its first writes on.
// Start or Done must report it. With a working disk the node must start again.
func failWhileStarting(t *testing.T, again bool, at int64) {
	c := newCluster(t, 1)
	disk := vfs.NewCrashableMem()
	c.disks[0] = disk
	if again {
		c.start(0)
		c.ready()
		c.inc(0, "hits")
		c.stop(0)
	}
	var writes atomic.Int64
	c.disks[0] = errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && writes.Add(1) > at {
			return errDisk
		}
		return nil
	}))
	if n, err := node.Start(kv.Service, c.config(0)); err == nil {
		for err == nil {
			before := writes.Load() > at
			_, err = quorate.Do(t.Context(), n, kv.Put{Key: "k", Value: values.Int(1)})
			if err == nil && before {
				t.Fatal("a node with a broken disk acknowledged a write")
			}
		}
		stopped(t, n, errDisk.Error())
	} else if !strings.Contains(err.Error(), errDisk.Error()) {
		t.Errorf("Start returned %v", err)
	}
	c.disks[0] = disk.CrashClone(vfs.CrashCloneCfg{})
	c.start(0)
	c.ready()
	defer c.close()
	if got, want := c.read(0, "hits"), map[bool]int64{true: 1}[again]; got != want {
		t.Errorf("with its disk back the counter is %d, want %d", got, want)
	}
}

var errDisk = errors.New("the disk is broken")

func TestStart_AddressInUse_IsNotSaved(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		listener, err := c.net.Listen("n0:1")
		if err != nil {
			t.Fatal(err)
		}
		taken := c.config(0)
		taken.Peer, taken.Join = "n0:1", nil
		refused(t, c, kv.Service, taken, "open peer port")
		if err := listener.Close(); err != nil {
			t.Fatal(err)
		}
		// The same directory works with the right address.
		c.start(0)
		c.ready()
		c.inc(0, "hits")
		c.close()
	})
}
