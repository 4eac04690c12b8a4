package node_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/node"
)

// startWithCoveredEntry starts a cluster whose logs keep an entry with the key "covered" that a snapshot covers. The
// counter "hits" is 40.
func startWithCoveredEntry(t *testing.T, n int) *cluster {
	t.Helper()
	c := newCluster(t, n)
	c.change = func(_ int, config *node.Config) { config.SnapshotEntries, config.TrailingEntries = 20, 1000 }
	for i := range n {
		c.start(i)
	}
	c.ready()
	c.inc(0, "covered")
	for range 40 {
		c.inc(0, "hits")
	}
	time.Sleep(5 * time.Second) // each node takes a snapshot
	return c
}

// damageLogEntry flips a bit in the first log entry of a stopped node that contains a text, and returns the file.
func (c *cluster) damageLogEntry(i int, text string) (path string) {
	c.t.Helper()
	disk := c.disks[i]
	names, err := disk.List("data/wal")
	if err != nil {
		c.t.Fatal(err)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, ".wal") {
			continue
		}
		path = "data/wal/" + name
		file, err := disk.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			c.t.Fatal(err)
		}
		data, err := io.ReadAll(file)
		at := bytes.Index(data, []byte(text))
		if err == nil && at >= 0 {
			_, err = file.WriteAt([]byte{data[at] ^ 1}, int64(at))
		}
		if err := errors.Join(err, file.Close()); err != nil {
			c.t.Fatal(err)
		}
		if at >= 0 {
			return path
		}
	}
	c.t.Fatalf("the log of node %d has no entry with %q", i, text)
	return ""
}

func TestStart_RepairsDamageToCoveredLogEntries(t *testing.T) {
	for name, size := range map[string]int{"a single node": 1, "three nodes with one down": 3} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startWithCoveredEntry(t, size)
				defer c.close()
				if size > 1 {
					c.stop(2)
					c.ready()
					time.Sleep(10 * time.Second) // the other two have a leader
				}
				c.inc(0, "newest")
				c.close()
				damaged := c.damageLogEntry(0, "covered")

				for i := range min(size, 2) {
					c.start(i)
				}
				c.ready()
				if covered, newest, hits := c.read(0, "covered"), c.read(0, "newest"), c.inc(0, "hits"); covered != 1 || newest != 1 || hits != 41 {
					t.Errorf("the counters are %d, %d and %d, want 1, 1 and 41", covered, newest, hits)
				}
				time.Sleep(time.Minute)
				got := c.nodes[0].Integrity()
				if got.Damage != nil || len(got.Repairs) != 1 || got.Repairs[0].Damage.Kind != "log-file" || got.Repairs[0].Method != "truncated" {
					t.Errorf("Integrity = %+v, want one truncation of a log file", got)
				}
				if _, err := c.disks[0].Stat(damaged); err == nil {
					t.Errorf("%s still exists", damaged)
				}

				c.stop(0)
				c.start(0)
				if size > 1 {
					c.start(2)
				}
				c.ready()
				c.converged()
				if got := c.nodes[0].Integrity(); got.Damage != nil || got.RepairCount != 1 {
					t.Errorf("after another restart, Integrity = %+v", got)
				}
			})
		})
	}
}

func TestStart_RefusesDamageAfterTheSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startWithCoveredEntry(t, 1)
		defer c.close()
		c.inc(0, "uncovered")
		c.inc(0, "hits")
		c.stop(0)
		c.damageLogEntry(0, "uncovered")
		var err error
		c.nodes[0], err = node.Start(c.service, c.config(0))
		if !errors.Is(err, wal.ErrCorrupt) || !errors.Is(err, node.ErrPermanent) {
			t.Errorf("Start = %v, want permanent damage to the log", err)
		}
	})
}
