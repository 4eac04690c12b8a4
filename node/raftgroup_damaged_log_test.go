package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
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

// crashIdle replaces the disk of a node, which must be crashable, by what a power failure leaves.
func (c *cluster) crashIdle(i int) {
	time.Sleep(2 * wal.TornWindow)
	left := c.disks[i].(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{})
	c.stop(i)
	c.disks[i] = left
}

// stopUncovered stops a node that has a snapshot, and undoes the snapshot that the stop takes.
func (c *cluster) stopUncovered(i int) {
	c.t.Helper()
	before := readFile(c.t, c.disks[i], "data/snapshot")
	c.stop(i)
	writeFile(c.t, c.disks[i], "data/snapshot", before)
}

func TestStart_AfterACleanStop_DamageToTheNewestEntriesCostsNothing(t *testing.T) {
	for _, size := range []int{1, 3} {
		for _, text := range []string{"first", "newest", "quorwal"} {
			t.Run(fmt.Sprint(size, " ", text), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					c := startCluster(t, size)
					defer c.close()
					c.inc(0, "first")
					if size > 1 {
						c.stop(2)
					}
					c.inc(0, "newest")
					time.Sleep(time.Second)
					c.close()
					for i := range min(size, 2) {
						c.damageLogEntry(i, text)
						c.start(i)
					}
					c.ready()
					if first, newest := c.inc(0, "first"), c.inc(0, "newest"); first != 2 || newest != 2 {
						t.Errorf("the counters are %d and %d, want 2", first, newest)
					}
					c.repaired(0, 1)
					if size > 1 {
						c.start(2)
						c.ready()
						c.converged()
					}
				})
			})
		}
	}
}

// The leader continues before the snapshot of the follower, which has dropped those entries with its damaged log.
func TestStart_AfterACleanStop_FollowerIsAheadOfItsAcknowledgements(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(i int, config *node.Config) {
			config.Name, config.SnapshotEntries, config.TrailingEntries, config.LogRetention = host(i), 20, 5, time.Nanosecond
		}
		for i := range 3 {
			c.start(i)
		}
		c.ready()
		c.makeLeader(0)
		for range 30 {
			c.inc(0, "hits")
		}
		time.Sleep(5 * time.Second) // the leader truncates its log
		c.net.CutOneWay(host(2), host(0))
		for range 4 {
			c.inc(0, "hits")
		}
		time.Sleep(100 * time.Millisecond)
		c.stop(2)
		c.net.Break(host(0), host(2))
		c.heal()
		for _, name := range must(c.disks[2].List("data/wal")) {
			if path := "data/wal/" + name; strings.HasSuffix(name, ".wal") {
				writeFile(t, c.disks[2], path, "something else")
			}
		}
		c.start(2)
		time.Sleep(time.Minute)
		c.inc(0, "hits")
		c.converged()
		if got := c.read(2, "hits"); got != 35 {
			t.Errorf("the counter is %d", got)
		}
	})
}

func TestNode_FrequentRestarts_TheLogIsTruncated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.change = func(_ int, config *node.Config) {
			config.SnapshotEntries, config.TrailingEntries, config.LogRetention = 20, 5, time.Nanosecond
		}
		for range 12 {
			c.close()
			c.start(0)
			c.ready()
			for range 8 {
				c.inc(0, "hits")
			}
			time.Sleep(time.Second)
		}
		if s := c.nodes[0].Status(t.Context()); s.LastIndex-s.FirstIndex > 40 {
			t.Errorf("the log has the entries %d to %d", s.FirstIndex, s.LastIndex)
		}
	})
}

// withWaitingNode runs f while node 0 runs, node 1 has an acknowledged entry damaged, and node 2 is down.
func withWaitingNode(t *testing.T, f func(c *cluster)) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.disks[1] = vfs.NewCrashableMem()
		c.change = func(i int, config *node.Config) { config.Name = host(i) }
		for i := range 3 {
			c.start(i)
		}
		c.ready()
		c.makeLeader(0)
		c.stop(2)
		c.inc(0, "newest")
		c.crashIdle(1)
		c.damageLogEntry(1, "newest")
		if _, err := node.Start(c.service, c.config(1)); !errors.Is(err, node.ErrRestart) {
			t.Fatalf("Start = %v, want it to wait", err)
		}
		f(c)
	})
}

func TestStart_DamagedNodeIsReportedAndJoinsARecoveredCluster(t *testing.T) {
	withWaitingNode(t, func(c *cluster) {
		items := c.nodes[0].Status(c.t.Context()).Attention
		if !slices.ContainsFunc(items, func(c node.Concern) bool {
			return c.Member == "n1" && strings.Contains(c.Cause, "runs, but") && strings.Contains(c.Next, "quorate recover")
		}) {
			c.t.Errorf("the status has %+v", items)
		}
		if _, err := c.nodes[0].Recover(c.t.Context()); err != nil {
			c.t.Fatal(err)
		}
		<-c.nodes[0].Done()
		c.start(0)
		c.ready()
		c.start(1)
		c.ready()
		if got := c.read(1, "newest"); got != 1 {
			c.t.Errorf("the counter is %d", got)
		}
	})
}

func TestStart_PendingRejoinUsesNewAddresses(t *testing.T) {
	withWaitingNode(t, func(c *cluster) {
		c.start(2)
		c.ready()
		c.start(1)
		c.close() // before it has joined
		c.change = func(i int, config *node.Config) {
			config.Name, config.Peer, config.Join = host(i), addrOf(i, 8000), []string{addrOf(0, 8000), addrOf(1, 8000), addrOf(2, 8000)}
		}
		for i := range 3 {
			c.start(i)
		}
		c.ready()
	})
}

// After a clean stop the snapshot covers the state, so an empty or older log lacks no entry that the state has.
func TestStart_RefusesAForgottenVote(t *testing.T) {
	files := []string{"data/wal/vote", "data/wal/0000000000000001.wal", "data/wal/0000000000000000.spare"}
	for name, damage := range map[string]func(disk vfs.FS, older []string) error{
		"only the marker is left": func(disk vfs.FS, _ []string) error {
			return errors.Join(disk.Remove(files[0]), disk.Remove(files[1]))
		},
		"an empty volume": func(disk vfs.FS, _ []string) error {
			return errors.Join(disk.RemoveAll("data/wal"), disk.MkdirAll("data/wal/lost+found", 0o700))
		},
		"an older log": func(disk vfs.FS, older []string) error {
			for i, name := range files {
				writeFile(t, disk, name, older[i])
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startCluster(t, 3)
				defer c.close()
				c.close()
				var older []string
				for _, name := range files {
					older = append(older, readFile(t, c.disks[0], name))
				}
				for i := range 3 {
					c.start(i)
				}
				c.ready()
				c.inc(0, "hits")
				time.Sleep(time.Second)
				c.close()
				if err := damage(c.disks[0], older); err != nil {
					t.Fatal(err)
				}
				for range 2 { // the first refusal must not leave a new vote
					var err error
					if c.nodes[0], err = node.Start(c.service, c.config(0)); !errors.Is(err, node.ErrRestart) {
						t.Fatalf("Start = %v, want it to wait for the others", err)
					}
				}
				c.start(1)
				c.start(2)
				time.Sleep(10 * time.Second) // they have a leader
				c.start(0)
				c.ready()
				if repair := c.repaired(0, 1); repair.Method != "rejoined" || c.read(0, "hits") != 1 {
					t.Errorf("the repair is %+v", repair)
				}
			})
		})
	}
}

func TestStart_RefusesDamageAfterTheSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.disks[0] = vfs.NewCrashableMem()
		c.start(0)
		c.ready()
		c.inc(0, "uncovered")
		c.crashIdle(0)
		c.damageLogEntry(0, "uncovered")
		var err error
		c.nodes[0], err = node.Start(c.service, c.config(0))
		if !errors.Is(err, wal.ErrCorrupt) || !errors.Is(err, node.ErrPermanent) || !strings.Contains(err.Error(), "recover --data-dir") {
			t.Errorf("Start = %v, want permanent damage to the log", err)
		}
	})
}
