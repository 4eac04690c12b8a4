package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

func onDemandOnly(_ int, config *node.Config) { config.VerifyInterval = -1 }

// roles has the node that a test damages. Node 0 leads, and node 1 stays sound.
var roles = map[string]int{"leader": 0, "follower": 2}

func TestIntegrity_SoundClusterUnderLoad(t *testing.T) {
	inFilledCluster(t, 3, nil, func(c *cluster) {
		stop := c.keepCounting(1)
		defer stop()
		time.Sleep(3 * verifyInterval)
		if found, err := c.nodes[2].Verify(c.t.Context()); err != nil || found.Err() != nil || len(found.Comparison.Members) != 3 {
			t.Errorf("Verify: %+v, %v", found, err)
		}
		for _, m := range c.nodes[1].Status(c.t.Context()).Members {
			i := m.Integrity
			if i.Damage != nil || i.RepairCount > 0 || time.Since(i.Verified) > 2*verifyInterval || time.Since(i.Agreed) > 2*verifyInterval ||
				len(i.Comparison.Differences) > 0 {
				t.Errorf("%s: %+v", m.Name, i)
			}
		}
	})
}

func TestIntegrity_WrongContents_AreReplaced(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(b *storage.Batch, meta *storage.Meta, key, value []byte)
		table  string
	}{
		"value": {func(b *storage.Batch, _ *storage.Meta, key, value []byte) {
			b.Set(storage.Data, key, bytes.Replace(value, []byte("100"), []byte("101"), 1))
		}, "kv"},
		"missing row": {func(b *storage.Batch, _ *storage.Meta, key, _ []byte) { b.Delete(storage.Data, key) }, "kv"},
		"extra table": {func(b *storage.Batch, _ *storage.Meta, _, value []byte) {
			b.Set(storage.Data, []byte("kw\x00a"), value)
		}, "kw"},
		"hash": {func(_ *storage.Batch, meta *storage.Meta, _, _ []byte) { meta.Chain++ }, "(revision)"},
	} {
		for role, i := range roles {
			t.Run(name+"/"+role, func(t *testing.T) {
				inFilledCluster(t, 3, nil, func(c *cluster) {
					id := c.nodes[i].Self().ID
					c.stop(i)
					c.rewrite(i, tt.change)
					c.start(i)
					if name != "hash" { // the next entry shows that
						c.makeLeader(0)
					}
					stop := c.keepCounting(1)
					defer stop()
					repair := c.repaired(i, 1)
					stop()
					if d := repair.Damage; repair.Method != "refilled" || d.Kind != "contents" || d.Table != tt.table || !strings.HasPrefix(repair.Folder, "damaged-") {
						t.Errorf("the repair is %+v", repair)
					}
					if kept := c.folders(i, "damaged-"); len(kept) != 1 || c.nodes[i].Self().ID != id || c.nodes[1].Integrity().RepairCount > 0 {
						t.Errorf("the node has kept %v, or has another id, or a sound node was repaired", kept)
					}
					c.stop(i)
					c.start(i)
					c.mustBeSound(document)
				})
			})
		}
	}
}

func TestIntegrity_NoRoomForTwoStates_DeletesTheDamagedOne(t *testing.T) {
	inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, follower, _ int) {
		c.grow(leader, 8*mib)
		c.putValue("doc", []byte(document))
		c.converged()
		c.flip(follower, "101")
		c.ready()
		c.disk(follower).leave(12 * mib) // 4 MiB besides the reserve
		if found, err := c.nodes[leader].Verify(t.Context()); err != nil || found.Err() == nil {
			t.Fatalf("Verify has found nothing (%v)", err)
		}
		if repair := c.repaired(follower, 1); repair.Method != "refilled" || repair.Folder != "" || c.folders(follower, "damaged-") != nil {
			t.Errorf("the repair is %+v, and has kept %v", repair, c.folders(follower, "damaged-"))
		}
		c.stop(follower)
		c.start(follower)
		c.mustBeSound(document)
	})
}

func TestIntegrity_Verify_AfterTheClockWasSetBack(t *testing.T) {
	var ahead atomic.Int64
	ahead.Store(int64(time.Hour))
	change := func(i int, config *node.Config) {
		if onDemandOnly(i, config); i == 2 {
			platform.Of(config).Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		}
	}
	inFilledCluster(t, 3, change, func(c *cluster) {
		c.flip(2, "101")
		c.ready()
		if found, err := c.nodes[0].Verify(c.t.Context()); err != nil || found.Err() == nil {
			t.Fatalf("Verify has found nothing (%v)", err)
		}
		c.repaired(2, 1)
		ahead.Store(0)
		c.mustBeSound(document)
	})
}

func TestIntegrity_Verify_NamesTheDamage(t *testing.T) {
	inFilledCluster(t, 5, onDemandOnly, func(c *cluster) {
		c.flip(3, "101")
		c.ready()
		c.rot(4, 5)
		c.delayLinks()
		found, err := c.nodes[1].Verify(c.t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"n3: the contents of this node differ", "table kv", "n4: ", ".sst"} {
			if found.Err() == nil || !strings.Contains(found.Err().Error(), want) {
				t.Errorf("Verify has found %v, want %q", found.Err(), want)
			}
		}
		c.repaired(3, 1)
		c.repaired(4, 1)
		c.mustBeSound(document)
	})
}

// damagedFiles damages each kind of file.
var damagedFiles = map[string]struct {
	damage           func(c *cluster, i int)
	running, stopped string // the methods of repair
}{
	"table":    {func(c *cluster, i int) { c.rot(i, 5) }, "refilled", "refilled"},
	"manifest": {func(c *cluster, i int) { c.overwrite(i, c.fileIn(i, c.folders(i, "state-")[0], "MANIFEST"), 20) }, "refilled", "refilled"},
	"log": {func(c *cluster, i int) {
		for _, name := range must(c.disks[i].List("data/wal")) {
			if path := "data/wal/" + name; strings.HasSuffix(name, ".wal") && strings.Contains(readFile(c.t, c.disks[i], path), "marker") {
				c.overwrite(i, path, strings.Index(readFile(c.t, c.disks[i], path), "marker"))
			}
		}
	}, "truncated", "rejoined"},
	"vote": {func(c *cluster, i int) {
		c.overwrite(i, "data/wal/vote", 32)
		c.overwrite(i, "data/wal/vote", 4096+32)
	}, "rewritten", "rejoined"},
	"snapshot": {func(c *cluster, i int) { c.overwrite(i, "data/snapshot", 20) }, "rewritten", "rejoined"},
	"identity": {func(c *cluster, i int) { c.overwrite(i, "data/node.json", 40) }, "rewritten", "rejoined"},
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestIntegrity_DamagedFileOfARunningNode(t *testing.T) {
	for name, tt := range damagedFiles {
		for role, i := range roles {
			t.Run(name+"/"+role, func(t *testing.T) {
				inFilledCluster(t, 3, func(_ int, config *node.Config) { config.TrailingEntries = 1000 }, func(c *cluster) {
					c.inc(0, "marker")
					stop := c.keepCounting(1)
					defer stop()
					time.Sleep(100 * time.Millisecond)
					c.delayLinks()
					tt.damage(c, i)
					found, err := c.nodes[1].Verify(c.t.Context())
					if err != nil || found.Err() == nil {
						t.Errorf("Verify has found nothing (%v)", err)
					}
					if repair := c.repaired(i, 1); repair.Method != tt.running {
						t.Errorf("the repair is %+v", repair)
					}
					stop()
					c.stop(i)
					c.start(i)
					c.mustBeSound(document)
					c.repaired(i, 1)
				})
			})
		}
	}
}

func TestIntegrity_DamagedFileOfAStoppedNode(t *testing.T) {
	for name, tt := range damagedFiles {
		t.Run(name, func(t *testing.T) {
			withoutJoin := func(_ int, config *node.Config) { config.Name, config.Join = "n2", nil }
			inFilledCluster(t, 3, nil, func(c *cluster) {
				c.inc(0, "marker")
				c.converged()
				id := c.nodes[2].Self().ID
				c.stopUncovered(2)
				tt.damage(c, 2)
				stop := c.keepCounting(1)
				defer stop()
				change := c.change
				c.change = func(i int, config *node.Config) { change(i, config); withoutJoin(i, config) }
				c.start(2)
				repair := c.repaired(2, 1)
				if repair.Method != tt.stopped || (c.nodes[2].Self().ID != id) != (tt.stopped == "rejoined") || len(c.folders(2, repair.Folder)) != 1 {
					t.Errorf("the repair is %+v, and the id %s was %s", repair, c.nodes[2].Self().ID, id)
				}
				stop()
				c.voters(3, 0)
				c.mustBeSound(document)
			})
		})
	}
}

func mustNotAdviseToDiscard(t *testing.T, text string) {
	t.Helper()
	for _, word := range []string{"away", "delete", "remove", "empty data directory and"} {
		if strings.Contains(text, word) {
			t.Errorf("without a sound majority, the advice is %q", text)
		}
	}
}

// The damaged node has entries that the only other one lacks, so only it can be elected.
func TestIntegrity_UnusableNode_KeepsTheMajority(t *testing.T) {
	noRepair := func(_ int, config *node.Config) { config.NoRepair, config.TrailingEntries = true, 1000 }
	inFilledCluster(t, 3, noRepair, func(c *cluster) {
		c.stop(1)
		c.inc(0, "hits")
		c.stop(2)
		c.stop(0)
		damagedFiles["manifest"].damage(c, 0)
		c.start(0)
		c.start(1)
		c.await("the sound node serves", func() bool { return c.nodes[1].Health() == nil })
		if got := c.inc(1, "hits"); got != 2 || c.read(0, "hits") != 2 {
			t.Errorf("the counter is %d, want 2", got)
		}
		time.Sleep(3 * verifyInterval)
		damage := c.nodes[0].Integrity().Damage
		if c.nodes[0].Err() != nil || c.nodes[0].Health() == nil || damage == nil {
			t.Fatalf("the damaged node has the error %v and the damage %+v", c.nodes[0].Err(), damage)
		}
		mustNotAdviseToDiscard(t, damage.Next)

		c.start(2)
		c.await("the damaged node stops", func() bool { return c.nodes[0].Err() != nil })
		if err := c.nodes[0].Err(); !errors.Is(err, node.ErrPermanent) || !strings.Contains(err.Error(), "switched off") || !strings.Contains(err.Error(), "move data away") {
			t.Errorf("the node has stopped with %v", err)
		}
	})
}

// A member gets a new disk while the leader has a damaged block that nothing has read.
func TestIntegrity_RotThatASnapshotMeets(t *testing.T) {
	inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
		c.rot(0, 5)
		c.stop(2)
		if err := c.disks[2].RemoveAll("data"); err != nil {
			t.Fatal(err)
		}
		c.start(2)
		stop := c.keepCounting(1)
		defer stop()
		repair := c.repaired(0, 1)
		stop()
		c.voters(3, 0)
		c.mustBeSound(document)
		if len(c.folders(0, "kept-")) != 1 {
			t.Errorf("the copy that was replaced without a sound majority is not kept: %+v", repair)
		}
	})
}

func TestIntegrity_NoMajorityAgrees_NothingIsReplaced(t *testing.T) {
	inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
		c.flip(1, "101")
		c.flip(2, "102")
		c.ready()
		found, err := c.nodes[0].Verify(c.t.Context())
		if err != nil || found.Err() == nil || !strings.Contains(found.Err().Error(), "table kv differs, and no majority agrees") {
			t.Errorf("Verify has found %v (%v)", found.Err(), err)
		}
		time.Sleep(10 * time.Second)
		for i, n := range c.nodes {
			got := n.Integrity()
			if n.Err() != nil || got.RepairCount > 0 || len(got.Comparison.Differences) != 1 || !got.Agreed.IsZero() {
				t.Errorf("node %d: %v, %+v", i, n.Err(), got)
			}
		}
	})
}

// Each copy has a damaged block, so none can be a source. All other rows are still served.
func TestIntegrity_AllCopiesRot(t *testing.T) {
	for _, size := range []int{1, 3} {
		inFilledCluster(t, size, nil, func(c *cluster) {
			for i := range size {
				c.rot(i, 3*i+2)
			}
			time.Sleep(4 * verifyInterval)
			for i := range size {
				c.stop(i)
				c.start(i)
			}
			time.Sleep(5 * time.Second)
			for i, n := range c.nodes {
				c.inc(i, "hits")
				damage := n.Integrity().Damage
				if damage == nil || damage.Kind != "state-file" || !strings.Contains(damage.Cause, ".sst") || !strings.Contains(damage.Next, "restore a backup") {
					t.Fatalf("node %d of %d reports %+v", i, size, damage)
				}
				mustNotAdviseToDiscard(t, damage.Next)
				if err := n.Backup(c.t.Context(), io.Discard); err == nil || !strings.Contains(err.Error(), "damaged") {
					t.Errorf("the backup of a damaged node returns %v", err)
				}
			}
		})
	}
}

func TestIntegrity_SingleNode_StopsWhenItNeedsTheBlock(t *testing.T) {
	inFilledCluster(t, 1, onDemandOnly, func(c *cluster) {
		c.stop(0)
		c.rot(0, 5)
		c.start(0)
		c.ready()
		if v, err := quorate.Ask(c.t.Context(), c.nodes[0], kv.Get{Key: "cold5"}); err == nil {
			t.Errorf("the damaged value was read as %.12v", v)
		}
		err := c.nodes[0].Err()
		if !errors.Is(err, node.ErrPermanent) || !strings.Contains(err.Error(), ".sst") || !strings.Contains(err.Error(), "restore a backup") {
			t.Fatalf("the node has stopped with %v", err)
		}
		mustNotAdviseToDiscard(t, err.Error())
	})
}

func TestIntegrity_DamagedLogWithoutAMajority_ChangesNothing(t *testing.T) {
	inFilledCluster(t, 3, nil, func(c *cluster) {
		c.inc(0, "marker")
		c.converged()
		c.stopUncovered(2)
		c.stop(1)
		damagedFiles["log"].damage(c, 2)
		before := c.folders(2, "")
		_, err := node.Start(c.service, c.config(2))
		if !errors.Is(err, node.ErrRestart) || errors.Is(err, node.ErrPermanent) || !slices.Equal(before, c.folders(2, "")) {
			t.Fatalf("Start returned %v, and left %v", err, c.folders(2, ""))
		}
		mustNotAdviseToDiscard(t, err.Error())
		time.AfterFunc(10*time.Second, func() { c.start(1) })
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
		defer cancel()
		if c.nodes[2], err = node.Open(ctx, c.service, c.config(2)); err != nil {
			t.Fatal(err)
		}
		c.repaired(2, 1)
		c.voters(3, 0)
		c.mustBeSound(document)
	})
}

func TestIntegrity_RepeatedDamage_PointsToTheHardware(t *testing.T) {
	inFilledCluster(t, 3, nil, func(c *cluster) {
		for count := range uint64(4) {
			c.flip(2, "101")
			c.repaired(2, count+1)
		}
		c.flip(2, "101")
		c.await("the node stops", func() bool { return c.nodes[2].Err() != nil })
		if err := c.nodes[2].Err(); !errors.Is(err, node.ErrPermanent) || !errors.Is(err, node.ErrDiverged) || !strings.Contains(err.Error(), "hardware") {
			t.Errorf("the node has stopped with %v", err)
		}
		if kept := c.folders(2, "damaged-"); len(kept) != 3 {
			t.Errorf("the node keeps %v", kept)
		}
	})
}

// A restart does not make a node that is known to be wrong serve again.
func TestIntegrity_KnownDamage_OutlastsARestart(t *testing.T) {
	inFilledCluster(t, 3, func(_ int, config *node.Config) { config.NoRepair = true }, func(c *cluster) {
		c.flip(2, "101")
		c.await("the node stops", func() bool { return c.nodes[2].Err() != nil })
		_ = c.nodes[2].Close(c.t.Context())
		c.isolate(2)
		c.start(2)
		time.Sleep(5 * time.Second)
		if v, err := quorate.Ask(c.t.Context(), c.nodes[2], kv.Get{Key: "doc"}, quorate.Stale(time.Hour)); err == nil {
			t.Errorf("the damaged node answers %.12v", v)
		}
	})
}

// A pass that takes many seconds is paced, and continues where a restart or a change of leader has interrupted it.
func TestIntegrity_SlowPasses_Resume(t *testing.T) {
	const rate = 64 << 10
	inFilledCluster(t, 3, func(_ int, config *node.Config) {
		config.VerifyBytesPerSecond, config.VerifyInterval = rate, time.Second
	}, func(c *cluster) {
		for key := range 6 {
			c.putValue("large"+host(key), bytes.Repeat(coldValue(key), 250))
		}
		began := time.Now()
		done := func() bool {
			now := c.nodes[1].Integrity()
			return now.Verified.After(began.Add(time.Minute)) && now.SoundAt.After(began)
		}
		// Each pass takes more than a minute.
		for turn := 0; !done(); turn++ {
			if turn == 8 {
				t.Fatalf("no pass has ended: %s", readFile(t, c.disks[1], "data/integrity.json"))
			}
			time.Sleep(50 * time.Second)
			c.stop(1)
			c.start(1)
			c.makeLeader((turn + 1) % 3)
		}
		if compared := c.nodes[1].Integrity().Comparison; compared.Ended.Sub(compared.Began) < 4<<20/rate*time.Second {
			t.Errorf("the comparison took only %v", compared.Ended.Sub(compared.Began))
		}
	})
}

// A member that is wrong without knowing it must not get a second vote as the source of a repair.
func TestIntegrity_RepairTakesTheCopyOfTheMajority(t *testing.T) {
	inFilledCluster(t, 3, onDemandOnly, func(c *cluster) {
		c.flip(1, "101")
		c.stop(2)
		damagedFiles["manifest"].damage(c, 2)
		c.start(2)
		time.Sleep(20 * time.Second)
		damage := c.nodes[2].Integrity().Damage
		if damage == nil || !strings.Contains(damage.Next, "the other members differ") || c.nodes[0].Integrity().RepairCount > 0 {
			t.Fatalf("the node with the damaged file reports %+v", damage)
		}
		c.putValue("doc", []byte("decided by the operator"))
		c.repaired(2, 1)
		c.mustBeSound("decided by the operator")
	})
}

func TestIntegrity_FilesThatVanish(t *testing.T) {
	t.Run("the manifest of a running node", func(t *testing.T) {
		inFilledCluster(t, 3, nil, func(c *cluster) {
			if err := c.disks[2].Remove(c.fileIn(2, c.folders(2, "state-")[0], "MANIFEST")); err != nil {
				t.Fatal(err)
			}
			if repair := c.repaired(2, 1); repair.Method != "refilled" {
				t.Errorf("the repair is %+v", repair)
			}
		})
	})
	t.Run("the end of a closed log", func(t *testing.T) {
		inFilledCluster(t, 3, nil, func(c *cluster) {
			c.inc(0, "marker")
			c.converged()
			c.stop(2)
			for _, name := range must(c.disks[2].List("data/wal")) {
				text := readFile(t, c.disks[2], "data/wal/"+name)
				if at := strings.Index(text, "marker"); at >= 0 {
					writeFile(t, c.disks[2], "data/wal/"+name, text[:at]+strings.Repeat("\x00", len(text)-at))
				}
			}
			c.start(2)
			if repair := c.repaired(2, 1); repair.Method != "truncated" {
				t.Errorf("the repair is %+v", repair)
			}
		})
	})
}
