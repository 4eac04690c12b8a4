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

// grownCluster returns a cluster whose first node keeps Config.Alone. The counter hits is 1.
func grownCluster(t *testing.T, size int) *cluster {
	c := newCluster(t, size)
	c.change = func(i int, config *node.Config) {
		config.Name, config.Join, config.Alone = host(i), []string{addr(0)}, i == 0
	}
	for i := range size {
		c.start(i)
	}
	c.voters(size, 0)
	c.inc(0, "hits")
	return c
}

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

func TestAlone_FirstStart_IsQuick(t *testing.T) {
	for _, tt := range []struct {
		peer        string
		wait, limit time.Duration
	}{
		{"127.0.0.1:7302", 0, 300 * time.Millisecond},
		{addr(0), 0, 3050 * time.Millisecond},
		{addr(0), time.Second, 1050 * time.Millisecond},
	} {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.change = func(_ int, config *node.Config) { config.Peer, config.Join, config.AloneWait = tt.peer, nil, tt.wait }
			for start, limit := range []time.Duration{tt.limit, 50 * time.Millisecond} {
				began := time.Now()
				c.start(0)
				c.ready()
				if took := time.Since(began); took > limit {
					t.Errorf("%v: start %d took %v", tt, start+1, took)
				}
				c.stop(0)
			}
		})
	}
}

func TestAlone_FounderLosesItsDisk_Joins(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := grownCluster(t, 3)
		defer c.close()
		absences := []time.Duration{3300 * time.Millisecond, 0, 700 * time.Millisecond, 20 * time.Second}
		for i, absence := range absences[:testkit.Size(1, len(absences))] {
			loseDisk(c, 0)
			time.Sleep(absence)
			c.start(0)
			c.ready()
			if hits := c.inc(0, "hits"); hits != int64(i+2) {
				t.Fatalf("after %v away, hits is %d, want %d", absence, hits, i+2)
			}
			c.voters(3, 0)
		}
	})
}

// A node without a name, such as that of the command dev, must not take the place of a member that is only stopped.
func TestAlone_WithoutTheMembersName_IsRefused(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := grownCluster(t, 3)
		defer c.close()
		loseDisk(c, 0)
		time.Sleep(5 * time.Second)
		c.change = func(_ int, config *node.Config) { config.Name, config.Join, config.Alone = "", nil, true }
		c.start(0)
		stopped(t, c.nodes[0], "belongs to a member of the cluster")
		_ = c.nodes[0].Close(t.Context()) // its error was checked
		c.nodes[0] = nil
	})
}

func TestAlone_AddressOfAMember_FormsNoCluster(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := grownCluster(t, 2) // which has no leader without its founder
		defer c.close()
		loseDisk(c, 0)
		time.Sleep(5 * time.Second)
		c.start(0)
		time.Sleep(5 * time.Second)
		if cluster := c.nodes[0].Cluster(); cluster != "" {
			t.Errorf("the founder is in cluster %s", cluster)
		}
		c.stop(0)
		c.change = func(_ int, config *node.Config) { config.Name, config.Join, config.Alone = "other", nil, true }
		c.start(0)
		stopped(t, c.nodes[0], "belongs to a member of the cluster")

		// It has heard of its cluster, and remembers that when it is out of reach.
		c.change = func(_ int, config *node.Config) { config.Name, config.Join, config.Alone = host(0), nil, true }
		c.isolate(0)
		c.start(0)
		time.Sleep(10 * time.Second)
		if err := c.nodes[0].Health(); err == nil || !strings.Contains(err.Error(), "forms no new cluster") {
			t.Errorf("the founder says %v", err)
		}

		// With another empty disk, it forms a cluster. Then it yields, and the other member keeps running.
		loseDisk(c, 0)
		c.start(0)
		time.Sleep(4 * time.Second)
		c.heal()
		time.Sleep(20 * time.Second)
		c.mustRefuse(0)
	})
}

// The others are out of reach while the founder starts.
func TestRival_FoundLater_RefusesCalls(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := grownCluster(t, 3)
		defer c.close()
		loseDisk(c, 0)
		c.isolate(0)
		c.start(0)
		time.Sleep(20 * time.Second)
		c.heal()
		time.Sleep(10 * time.Second)
		c.mustRefuse(0)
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
		time.Sleep(3 * time.Second) // Config.AloneWait
		serves(3)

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
