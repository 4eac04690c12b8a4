package node_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// mustRefuse checks that a node runs and serves no call, because of another cluster.
func (c *cluster) mustRefuse(i int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	n := c.nodes[i]
	_, written := quorate.Do(ctx, n, kv.Inc{Key: "hits"})
	for what, err := range map[string]error{
		"Health": n.Health(), "Do": written,
		"Update": n.Update(ctx, func(*quorate.Tx) error { return nil }), "View": n.View(ctx, func(*quorate.View) error { return nil }),
	} {
		if err == nil || quorate.OutcomeUnknown(err) || !strings.Contains(err.Error(), "also has a member at "+addr(i)) {
			c.t.Errorf("%s beside a rival: %v", what, err)
		}
	}
}

// A member loses its disk, and is started alone while the others are out of reach.
func TestRival_FoundLater_RefusesCalls(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		loseDisk(c, 0)
		c.change = func(_ int, config *node.Config) { config.Join, config.Alone = nil, true }
		c.isolate(0)
		c.start(0)
		time.Sleep(20 * time.Second)
		c.heal()
		time.Sleep(10 * time.Second)
		c.mustRefuse(0)
		if err := c.nodes[0].Health(); err != nil && strings.Contains(err.Error(), "stop the nodes") {
			t.Errorf("the advice would stop the cluster that has the data: %v", err)
		}
		c.stop(0)
		c.start(0)
		if _, err := quorate.Do(t.Context(), c.nodes[0], kv.Inc{Key: "hits"}); err == nil {
			t.Error("the founder took a write after its restart")
		}
		c.mustRefuse(0)
		if hits := c.inc(1, "hits"); hits != 2 {
			t.Errorf("hits is %d in the first cluster", hits)
		}
	})
}

func TestRival_RestoreBesideItsCluster_Waits(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		var backup bytes.Buffer
		if err := c.nodes[0].Backup(t.Context(), &backup); err != nil {
			t.Fatal(err)
		}
		loseDisk(c, 0)
		if _, err := node.Restore(kv.Service, c.config(0), &backup); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		c.start(0)
		if _, err := quorate.Do(t.Context(), c.nodes[0], kv.Inc{Key: "hits"}); err == nil {
			t.Error("the restored node took a write")
		}
		c.mustRefuse(0)
		// What is left of the old cluster does not block the new one.
		c.stop(1)
		time.Sleep(10 * time.Second)
		if hits := c.inc(0, "hits"); hits != 2 {
			t.Errorf("hits is %d, want 2", hits)
		}
	})
}

// A cluster that has the address only in Config.Join is no rival, and a cluster of several members yields to none.
func TestRival_Stranger_StopsNobody(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 4)
		defer c.close()
		c.change = func(i int, config *node.Config) { config.Join = c.addrs()[:3] }
		for i := range 3 {
			c.start(i)
		}
		c.ready()
		serves := func(i int) {
			t.Helper()
			for range 20 {
				time.Sleep(500 * time.Millisecond)
				if err := c.nodes[i].Health(); err != nil {
					t.Fatalf("%s: %v", host(i), err)
				}
			}
		}
		c.change = func(i int, config *node.Config) {
			if i == 3 {
				config.Join, config.Alone = nil, true
			}
		}
		c.stop(0)
		c.start(3)
		c.start(0)
		time.Sleep(3 * time.Second)
		serves(3)
		c.stop(3)
		c.change = func(_ int, config *node.Config) { config.Join = []string{addr(3)} } // so that it admits a member
		c.start(3)

		loseDisk(c, 2)
		c.net.Cut(host(2), host(0))
		c.net.Cut(host(2), host(1))
		c.change = func(_ int, config *node.Config) { config.Join = []string{addr(3)} }
		c.start(2)
		time.Sleep(3 * time.Second)
		c.heal()
		serves(2)
		serves(0)
	})
}

// Two machines begin from the same data, and have each other in Config.Join.
func TestStart_Siblings_AreRefused(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		image := newCluster(t, 1)
		disk := vfs.NewCrashableMem()
		image.disks[0] = disk
		image.start(0)
		image.ready()
		var backup bytes.Buffer
		if err := image.nodes[0].Backup(t.Context(), &backup); err != nil {
			t.Fatal(err)
		}
		image.close()
		for want, fill := range map[string]func(c *cluster, i int){
			"is a copy": func(c *cluster, i int) { c.disks[i] = disk.CrashClone(vfs.CrashCloneCfg{}) },
			"restore on one node only": func(c *cluster, i int) {
				if _, err := node.Restore(kv.Service, c.config(i), bytes.NewReader(backup.Bytes())); err != nil {
					t.Fatal(err)
				}
			},
		} {
			c := newCluster(t, 3)
			for i := 1; i < 3; i++ {
				fill(c, i)
				c.start(i)
				time.Sleep(2 * time.Second)
			}
			stopped(t, c.nodes[2], want)
			_ = c.nodes[2].Close(t.Context()) // its error was checked
			c.nodes[2] = nil
			c.inc(1, "hits")
			c.close()
		}
	})
}
