package migrate_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// cluster is migrated directories of the archive three.
type cluster struct {
	archive
	t     *testing.T
	net   *memnet.Network
	disks []vfs.FS
	nodes []*node.Node
}

func newCluster(t *testing.T, dirs []string) *cluster {
	c := &cluster{archive: openArchive(t, "three"), t: t, net: memnet.New(), nodes: make([]*node.Node, len(dirs))}
	for _, dir := range dirs {
		c.disks = append(c.disks, migrated(t, kv.Service, c.disk(t, dir)))
	}
	return c
}

func (c *cluster) start(i int) { c.nodes[i] = start(c.t, kv.Service, c.net, c.disks[i]) }

func (c *cluster) restart(i int) {
	check(c.t, c.nodes[i].Close(c.t.Context()))
	c.start(i)
}

// expectSameState checks that all nodes are voters with the recorded answers and the same state.
func (c *cluster) expectSameState() {
	c.t.Helper()
	ready(c.t, c.nodes...)
	c.expectAnswers(c.t, c.nodes[len(c.nodes)-1])
	time.Sleep(time.Second)
	var hashes []string
	for _, n := range c.nodes {
		hash, _, err := inner.Of(n).ContentHash(c.t.Context())
		check(c.t, err)
		hashes = append(hashes, hash)
		if members := n.Members(); len(members) != 3 || slices.ContainsFunc(members, func(m node.Member) bool { return !m.Voter }) {
			c.t.Errorf("members: %+v", members)
		}
	}
	if len(slices.Compact(hashes)) != 1 {
		c.t.Errorf("the states differ: %v", hashes)
	}
}

// The first node serves nothing alone, the second makes a majority, and the third comes after more writes.
func TestCluster_StartedOneByOne(t *testing.T) {
	orders := []string{"deposed behind newest", "newest early deposed", "deposed newest behind", "behind newest deposed"}
	for _, order := range orders[:testkit.Size(2, len(orders))] {
		t.Run(order, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dirs, ctx := strings.Fields(order), t.Context()
				c := newCluster(t, dirs)
				c.start(0)
				waiting, cancel := context.WithTimeout(ctx, 5*time.Second)
				defer cancel()
				if err := c.nodes[0].Ready(waiting); err == nil || !strings.Contains(err.Error(), "a majority of the members must be migrated") {
					t.Fatalf("alone: %v", err)
				}
				if _, err := quorate.Ask(ctx, c.nodes[0], kv.Get{Key: "hits"}, quorate.Stale(time.Hour)); err == nil {
					t.Fatal("a node serves alone")
				}
				c.start(1)
				c.expectAnswers(t, c.nodes[0])
				_, err := quorate.Do(ctx, c.nodes[1], kv.Inc{Key: "later"})
				check(t, err)
				c.start(2)
				// The entry that only the newest log has is committed if that log is in the first majority.
				wantNewest := slices.Contains(dirs[:2], "newest")
				for range 100 {
					if _, err := quorate.Ask(ctx, c.nodes[2], kv.Get{Key: "newest"}, quorate.Stale(time.Hour)); err == nil && !wantNewest {
						t.Fatal("a stale read shows a write that was never committed")
					}
					time.Sleep(time.Millisecond)
				}
				c.expectSameState()
				if found, err := quorate.Ask(ctx, c.nodes[2], kv.Exists{Keys: []kv.Key{"newest"}}); (found == 1) != wantNewest || err != nil {
					t.Errorf("the last entry of the newest log: %d, %v", found, err)
				}
				life, err := quorate.Ask(ctx, c.nodes[2], kv.TTL{Key: "lease"})
				check(t, err)
				if end := time.UnixMilli(*life.Until).UTC().Round(time.Minute).Format(time.TimeOnly); end != "01:59:00" {
					t.Errorf("the lease ends at %s", end)
				}
			})
		})
	}
}

// Each node is restarted again and again while the state is chosen and sent.
func TestCluster_Restarted(t *testing.T) {
	testkit.Long(t)
	for run := range testkit.Size(0, 8, 40) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, []string{"deposed", "behind", "newest"})
			for i := range 9 {
				if at := (run + i) % 3; c.nodes[at] == nil {
					c.start(at)
				} else {
					c.restart(at)
				}
				time.Sleep(time.Duration(50+90*run) * time.Millisecond)
			}
			c.expectSameState()
		})
	}
}

// If the member whose state was chosen is lost before it has sent it, the others continue after a recovery, with
// the newer one of their logs.
func TestCluster_WinnerLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{"deposed", "behind", "newest"})
		c.start(2)
		c.start(0)
		time.Sleep(700 * time.Millisecond) // less than an election takes
		check(t, c.nodes[2].Close(t.Context()))
		c.start(1)
		time.Sleep(5 * time.Second)
		found, err := c.nodes[0].Recover(t.Context())
		check(t, err)
		if want := c.nodes[1].Status(t.Context()).Peer; found.Newest != want {
			t.Errorf("the newest log is that of %s, want %s", found.Newest, want)
		}
		for i := range 2 {
			<-c.nodes[i].Done()
			c.start(i)
		}
		c.expectAnswers(t, c.nodes[1])
	})
}

// A founder that was killed before it learned of its cluster keeps its id, and joins.
func TestCluster_FounderWithoutCluster(t *testing.T) {
	testkit.Long(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{"deposed", "newest"})
		disk := c.disk(t, "early")
		var id map[string]any
		check(t, json.Unmarshal([]byte(files(t, disk, dataDir)["node.json"]), &id))
		delete(id, "cluster")
		delete(id, "founders")
		data, err := json.Marshal(id)
		check(t, err)
		writeFile(t, disk, "data/node.json", data)
		check(t, disk.RemoveAll("data/wal"))
		log, err := wal.Open(wal.Options{FS: disk, Dir: "data/wal", Group: 1, SegmentBytes: 4 << 10})
		check(t, err)
		check(t, log.Close())
		c.start(0)
		c.start(1)
		c.nodes = append(c.nodes, start(t, kv.Service, c.net, migrated(t, kv.Service, disk), "n0:7302", "n1:7302", "n2:7302"))
		c.expectSameState()
	})
}
