package node_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// restartOn restarts a node on a wrapper of its disk.
func (c *cluster) restartOn(i int, disk vfs.FS) {
	c.stop(i)
	c.disks[i] = disk
	c.start(i)
	c.ready()
}

// delayLinks lets time pass in each round trip. Otherwise a repair could end at the very moment at which Verify began, and
// would count as an earlier one.
func (c *cluster) delayLinks() {
	for i := range c.nodes {
		for other := range i {
			c.net.Delay(host(i), host(other), func() time.Duration { return time.Millisecond })
		}
	}
}

// find returns the file in a folder that has a text, and the offset of that text.
func (c *cluster) find(i int, folder, text string) (string, int64) {
	c.t.Helper()
	for _, name := range must(c.disks[i].List(folder)) {
		if at := strings.Index(readFile(c.t, c.disks[i], folder+"/"+name), text); at >= 0 {
			return folder + "/" + name, int64(at)
		}
	}
	c.t.Fatalf("no file in %s has the text", folder)
	return "", 0
}

func coldBlock(c *cluster, i int) (string, int64) {
	return c.find(i, c.folders(i, "state-")[0], string(coldValue(5)[2000:2032]))
}

func fileStart(path string) func(*cluster, int) (string, int64) {
	return func(*cluster, int) (string, int64) { return path, 0 }
}

// The methods are those for a wrong checksum in the same place.
func TestIntegrity_UnreadableSector(t *testing.T) {
	for name, tt := range map[string]struct {
		sector           func(c *cluster, i int) (path string, offset int64)
		running, stopped string
	}{
		"table": {coldBlock, "refilled", "refilled"},
		"footer": {func(c *cluster, i int) (string, int64) {
			path, _ := coldBlock(c, i)
			return path, must(c.disks[i].Stat(path)).Size() - 1
		}, "refilled", "refilled"},
		"manifest": {func(c *cluster, i int) (string, int64) {
			return c.fileIn(i, c.folders(i, "state-")[0], "MANIFEST"), 0
		}, "refilled", "refilled"},
		"end of the log":       {func(c *cluster, i int) (string, int64) { return c.find(i, "data/wal", "marker") }, "truncated", "truncated"},
		"one copy of the vote": {fileStart("data/wal/vote"), "rewritten", ""},
		"snapshot":             {fileStart("data/snapshot"), "rewritten", "rejoined"},
		"identity":             {fileStart("data/node.json"), "rewritten", "rejoined"},
	} {
		for when, method := range map[string]string{"running": tt.running, "stopped": tt.stopped} {
			t.Run(name+"/"+when, func(t *testing.T) {
				inFilledCluster(t, 3, nil, func(c *cluster) {
					disk := &memdisk.BadSector{FS: c.disks[2]}
					c.restartOn(2, disk)
					c.inc(0, "marker")
					if c.converged(); when == "stopped" {
						c.stop(2)
					}
					c.delayLinks()
					disk.Spoil(tt.sector(c, 2))
					if when == "stopped" {
						c.start(2)
					} else if found, err := c.nodes[1].Verify(c.t.Context()); err != nil || found.Err() == nil {
						t.Errorf("Verify has found nothing (%v)", err)
					}
					if method != "" {
						if repair := c.repaired(2, 1); repair.Method != method {
							t.Errorf("the repair is %+v", repair)
						}
					}
					c.voters(3, 0)
					c.mustBeSound(document)
				})
			})
		}
	}
}

func TestIntegrity_UnreadableSector_MetByAnyReader(t *testing.T) {
	for name, read := range map[string]func(*cluster){
		"query":  func(c *cluster) { _, _ = quorate.Ask(c.t.Context(), c.nodes[2], kv.Get{Key: "cold5"}) },
		"backup": func(c *cluster) { _ = c.nodes[2].Backup(c.t.Context(), io.Discard) },
	} {
		t.Run(name, func(t *testing.T) {
			inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
				disk := &memdisk.BadSector{FS: c.disks[2]}
				c.restartOn(2, disk)
				disk.Spoil(coldBlock(c, 2))
				read(c)
				c.repaired(2, 1)
				c.mustBeSound(document)
			})
		})
	}
}

func TestIntegrity_DiskThatFailsAllReads_StopsTheNode(t *testing.T) {
	inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
		var broken atomic.Bool
		c.restartOn(2, errorfs.Wrap(c.disks[2], errorfs.InjectorFunc(func(op errorfs.Op) error {
			if broken.Load() && (op.Kind == errorfs.OpFileReadAt || op.Kind == errorfs.OpFileRead) {
				return syscall.EIO
			}
			return nil
		})))
		broken.Store(true)
		_, _ = quorate.Ask(c.t.Context(), c.nodes[2], kv.Get{Key: "cold5"})
		<-c.nodes[2].Done()
		_, restart := node.Start(c.service, c.config(2))
		for _, err := range []error{c.nodes[2].Err(), restart} {
			if !errors.Is(err, syscall.EIO) || errors.Is(err, node.ErrPermanent) || errors.Is(err, node.ErrRestart) {
				t.Errorf("the error is %v, want that of the disk", err)
			}
		}
	})
}

func TestIntegrity_SingleNode_SavesItsRowsFromADamagedManifest(t *testing.T) {
	inFilledCluster(t, 1, nil, func(c *cluster) {
		damagedFiles["manifest"].damage(c, 0)
		time.Sleep(2 * verifyInterval)
		if damage := c.nodes[0].Integrity().Damage; damage == nil || !strings.Contains(damage.Next, "quorate backup") {
			t.Fatalf("the node reports %+v", damage)
		}
		c.inc(0, "hits")
		var backup bytes.Buffer
		if err := c.nodes[0].Backup(c.t.Context(), &backup); err != nil {
			t.Fatal(err)
		}
		c.stop(0)
		c.disks[0] = vfs.NewMem()
		must(node.Restore(c.service, c.config(0), &backup))
		c.start(0)
		if c.mustBeSound(document); c.read(0, "hits") != 1 {
			t.Error("the last write is lost")
		}
	})
}
