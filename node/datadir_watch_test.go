package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// A node whose data directory is removed or replaced acknowledges nothing after a second, and does
// not create the directory again.
func TestDataDir_Removed_StopsTheNode(t *testing.T) {
	for name, tt := range map[string]struct {
		harm func(fs vfs.FS) error
		want string
	}{
		"removed": {func(fs vfs.FS) error { return fs.RemoveAll("data") }, "data/node.json"},
		"renamed": {func(fs vfs.FS) error { return fs.Rename("data", "elsewhere") }, "data/node.json"},
		"replaced by another node's": {func(fs vfs.FS) error {
			return errors.Join(fs.Rename("data", "elsewhere"), fs.Rename("other", "data"))
		}, "data/node.json"},
		"replaced by a copy of it": {func(fs vfs.FS) error {
			_, err := vfs.Clone(fs, fs, "data", "copy")
			return errors.Join(err, fs.Rename("data", "elsewhere"), fs.Rename("copy", "data"))
		}, ".wal"},
		"without its log":   {func(fs vfs.FS) error { return fs.RemoveAll("data/wal") }, "data/wal/vote"},
		"without its state": {func(fs vfs.FS) error { return fs.RemoveAll("data/state-1") }, "data/state-1"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startCluster(t, 1)
				c.inc(0, "hits")
				time.Sleep(time.Minute)
				if err := c.nodes[0].Err(); err != nil {
					t.Fatal(err)
				}
				another := newCluster(t, 1)
				another.disks[0] = c.disks[0]
				another.change = func(_ int, config *node.Config) { config.Dir = "other" }
				another.start(0)
				another.ready()
				another.stop(0)

				if err := tt.harm(c.disks[0]); err != nil {
					t.Fatal(err)
				}
				harmed := time.Now()
				for c.nodes[0].Err() == nil && time.Since(harmed) < time.Minute {
					_, _ = quorate.Do(t.Context(), c.nodes[0], kv.Inc{Key: "hits"})
					time.Sleep(10 * time.Millisecond)
				}
				if took := time.Since(harmed); took > time.Second {
					t.Errorf("the node acknowledged writes for another %v", took)
				}
				stopped(t, c.nodes[0], tt.want+" was removed or replaced while the node ran")
				if _, err := c.disks[0].Stat("data"); name == "removed" && !errors.Is(err, os.ErrNotExist) {
					t.Errorf("the directory exists again: %v", err)
				}
			})
		})
	}
}

// A node that was just started may wait long for members that do not answer.
func TestDataDir_Removed_DuringBootstrap(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.stop(0)
		c.isolate(0)
		c.change = func(_ int, config *node.Config) { config.ElectionTimeout = time.Minute }
		c.start(0)
		if err := c.disks[0].RemoveAll("data"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if c.nodes[0].Err() == nil {
			t.Error("the node is still running after a second")
		}
		stopped(t, c.nodes[0], "data/node.json was removed or replaced while the node ran")
		c.nodes[0] = nil
		c.close()
	})
}

// TestDataDir_Removed_CanBeRestored follows the advice of the error message, on real files.
func TestDataDir_Removed_CanBeRestored(t *testing.T) {
	config := node.Config{Dir: filepath.Join(t.TempDir(), "data"), Peer: testkit.FreeAddr(t), Alone: true}
	open := func() *node.Node {
		t.Helper()
		n, err := node.Open(t.Context(), kv.Service, config)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	n := open()
	if _, err := quorate.Do(testkit.Context(t), n, kv.Inc{Key: "hits"}); err != nil {
		t.Fatal(err)
	}
	away := config.Dir + ".away"
	if err := os.Rename(config.Dir, away); err != nil {
		if closed := n.Close(t.Context()); closed != nil {
			t.Error(closed)
		}
		t.Skipf("this system cannot rename a directory in use: %v", err)
	}
	select {
	case <-n.Done():
	case <-time.After(testkit.Timeout):
		t.Fatal("the node is still running")
	}
	if err := n.Err(); err == nil || !strings.Contains(err.Error(), "put the directory back") {
		t.Errorf("the node stopped with %v", err)
	}
	if _, err := os.Stat(config.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory exists again: %v", err)
	}
	if err := os.Rename(away, config.Dir); err != nil {
		t.Fatal(err)
	}
	n = open()
	got, err := quorate.Ask(testkit.Context(t), n, kv.Get{Key: "hits"})
	if err != nil || got.Int() != 1 {
		t.Errorf("hits = %v, %v; want 1", got, err)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
