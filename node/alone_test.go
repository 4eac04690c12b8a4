package node_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// wantNoAdmission checks that the lone node n0 keeps a new node waiting, and that the new node says why.
func wantNoAdmission(t *testing.T, c *cluster, neverVote bool) {
	t.Helper()
	other := &cluster{t: t, net: c.net, nodes: make([]*node.Node, 2), disks: []vfs.FS{nil, vfs.NewMem()}}
	config := other.config(1)
	config.NeverVote = neverVote
	n, err := node.Start(kv.Service, config)
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(10 * time.Second)
	wantErrorWith(t, "the joiner", n.Health(), "runs alone, and admits no other member: restart it with serve and --join "+addr(0))
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestAlone_StartsAtOnce_AndAdmitsNobody(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		began := time.Now()
		c := startCluster(t, 1)
		defer c.close()
		if took := time.Since(began); took > 50*time.Millisecond {
			t.Errorf("the first start took %v", took)
		}
		wantNoAdmission(t, c, false)
		c.stop(0)
		c.start(0)
		wantNoAdmission(t, c, true)
		if result, err := c.nodes[0].Init(t.Context(), node.InitOptions{}); err != nil || result.Founded || len(c.nodes[0].Members()) != 1 {
			t.Errorf("init returned %+v, %v; the members are %v", result, err, c.nodes[0].Members())
		}
	})
}

func TestAlone_EmptyDisk_ListensFirstUnlessOnLoopback(t *testing.T) {
	for peer, listens := range map[string]bool{"n0:7302": true, "127.0.0.1:7302": false, "localhost:7302": false} {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 1)
			defer c.close()
			c.change = func(_ int, config *node.Config) { config.Peer, config.Join, config.AloneAfter = peer, nil, 0 }
			for _, wantsWait := range []bool{listens, false} {
				began := time.Now()
				c.start(0)
				c.ready()
				if took := time.Since(began); (took >= 3*time.Second) != wantsWait || took > 4*time.Second {
					t.Errorf("on %s, a start took %v", peer, took)
				}
				c.stop(0)
			}
		})
	}
}

// The flag is left from before the cluster grew, and the node loses its disk.
func TestAlone_AtTheAddressOfAMember_ServesNothing(t *testing.T) {
	for _, restores := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			c := startCluster(t, 3)
			defer c.close()
			c.inc(0, "hits")
			backup := c.mustBackup(0)
			c.inc(0, "hits")
			var restore func() (io.ReadCloser, error)
			if restores {
				restore = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(backup)), nil }
			}
			loseDisk(c, 0)
			time.Sleep(time.Minute)
			c.change = func(_ int, config *node.Config) {
				config.Join, config.Alone, config.AloneAfter, config.Restore = nil, true, 0, restore
			}
			c.start(0)
			time.Sleep(10 * time.Second)
			if c.nodes[0].Cluster() != "" {
				t.Error("the node has begun a cluster")
			}
			stopped(t, c.nodes[0], "start it with --join")

			// A supervisor starts it again while the others are down.
			c.stop(1)
			c.stop(2)
			refused(t, c, kv.Service, c.config(0), "so it cannot run alone")
			c.nodes[0] = nil
			c.change = func(_ int, config *node.Config) { config.Restore = restore }
			for i := range c.nodes {
				c.start(i)
			}
			c.ready()
			if hits := c.inc(0, "hits"); hits != 3 {
				t.Errorf("hits is %d", hits)
			}
		})
	}
}

func TestAlone_GrowsWithoutTheFlag_AndThenRefusesIt(t *testing.T) {
	for _, observer := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			c, alone := newCluster(t, 2), true
			defer c.close()
			c.change = func(i int, config *node.Config) {
				config.Join, config.Alone, config.NeverVote = []string{addr(0)}, alone && i == 0, observer && i == 1
			}
			c.start(0)
			c.inc(0, "hits")
			c.start(1)
			time.Sleep(5 * time.Second)
			if err := c.config(0).CheckDir(kv.Service); err != nil {
				t.Errorf("CheckDir beside a node that was not admitted: %v", err)
			}
			c.stop(0)
			alone = false
			c.start(0)
			c.ready()
			time.Sleep(time.Second)

			alone = true
			wantErrorWith(t, "CheckDir", c.config(0).CheckDir(kv.Service), "--join (Config.Join) instead of --alone")
			c.stop(0)
			if _, err := node.Open(t.Context(), kv.Service, c.config(0)); !errors.Is(err, node.ErrPermanent) {
				t.Fatalf("with the flag and another member, Open returned %v", err)
			} else {
				wantErrorWith(t, "Open", err, "--join (Config.Join) instead of --alone")
			}
			alone = false
			c.start(0)
			c.ready()
			if hits := c.inc(1, "hits"); hits != 2 {
				t.Errorf("hits is %d", hits)
			}

			if err := c.nodes[0].RemoveMember(t.Context(), addr(1)); err != nil {
				t.Fatal(err)
			}
			stopped(t, c.nodes[1], "removed")
			c.nodes[1] = nil
			time.Sleep(time.Minute)
			alone = true
			if err := c.config(0).CheckDir(kv.Service); err != nil {
				t.Errorf("CheckDir after the removal of the other member: %v", err)
			}
			c.stop(0)
			c.start(0)
			c.inc(0, "hits")
		})
	}
}
