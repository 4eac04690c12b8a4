package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// dirImage maps the paths of the files in a data directory to their contents.
type dirImage map[string]string

// imageOf returns the files under a directory, without the empty files that hold locks.
func imageOf(t *testing.T, disk vfs.FS, dir string) dirImage {
	files := make(dirImage)
	for _, name := range must(disk.List(dir)) {
		if file := path.Join(dir, name); must(disk.Stat(file)).IsDir() {
			maps.Copy(files, imageOf(t, disk, file))
		} else if name != "LOCK" {
			files[file] = readFile(t, disk, file)
		}
	}
	return files
}

// fullDisk has no free space, so a start would delete old data.
type fullDisk struct{ vfs.FS }

func (fullDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1 << 40}, nil
}

func (files dirImage) disk(t *testing.T) *memdisk.BadSector {
	disk := vfs.NewMem()
	for file, content := range files {
		if err := disk.MkdirAll(path.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, disk, file, content)
	}
	return &memdisk.BadSector{FS: disk}
}

// changedSince returns the files that differ from an earlier image.
func (files dirImage) changedSince(before dirImage) (changed []string) {
	for _, file := range slices.Concat(slices.Collect(maps.Keys(files)), slices.Collect(maps.Keys(before))) {
		now, exists := files[file]
		if was, existed := before[file]; now != was || exists != existed {
			changed = append(changed, file)
		}
	}
	slices.Sort(changed)
	return slices.Compact(changed)
}

// fileFaults damage a file at an offset.
var fileFaults = map[string]func(t *testing.T, disk *memdisk.BadSector, file, content string, at int){
	"missing": func(t *testing.T, disk *memdisk.BadSector, file, _ string, _ int) {
		if err := disk.Remove(file); err != nil {
			t.Fatal(err)
		}
	},
	"truncated": func(t *testing.T, disk *memdisk.BadSector, file, content string, at int) {
		writeFile(t, disk, file, content[:at])
	},
	"flipped": func(t *testing.T, disk *memdisk.BadSector, file, content string, at int) {
		writeFile(t, disk, file, content[:at]+string([]byte{content[at] ^ 4})+content[at+1:])
	},
	"unreadable": func(_ *testing.T, disk *memdisk.BadSector, file, _ string, at int) { disk.Spoil(file, int64(at)) },
}

// stoppedDirectories returns a stopped cluster whose node 0 has a directory of each kind. Its counter hits is 61.
var stoppedDirectories = map[string]func(t *testing.T) *cluster{
	"fresh": func(t *testing.T) *cluster {
		c := withHits(t, 1, 1000)
		c.close()
		return c
	},
	"with snapshots": func(t *testing.T) *cluster {
		c := withHits(t, 1, 20)
		c.close()
		return c
	},
	"restored": restoredDirectory,
	"restored and used": func(t *testing.T) *cluster {
		c := restoredDirectory(t)
		c.start(0)
		c.ready()
		c.inc(0, "other")
		c.close()
		return c
	},
	"member with a received snapshot": func(t *testing.T) *cluster {
		c := withHits(t, 3, 20)
		c.stop(0)
		for range 60 {
			c.inc(1, "other")
			time.Sleep(time.Second)
		}
		c.start(0)
		c.converged()
		c.inc(0, "other")
		c.read(0, "other")
		c.stopUncovered(0) // otherwise no damage to a segment is refused
		if c.close(); slices.Contains(c.folders(0, "state-"), "data/state-1") {
			t.Fatal("the member has received no snapshot")
		}
		return c
	},
}

// withHits returns a running cluster whose node 0 has been restarted, and so has several tables and manifests.
func withHits(t *testing.T, size int, snapshotEntries uint64) *cluster {
	c := newCluster(t, size)
	c.change = func(_ int, config *node.Config) {
		config.Log = slog.New(slog.DiscardHandler)
		config.SnapshotEntries, config.TrailingEntries, config.VerifyInterval = snapshotEntries, 10, -1
		platform.Of(config).SegmentBytes = 8 << 10
	}
	for i := range size {
		c.start(i)
	}
	c.ready()
	for hits := range 61 {
		if hits == 30 {
			c.stop(0)
			c.start(0)
			c.ready()
		}
		c.inc(0, "hits")
		time.Sleep(50 * time.Millisecond)
	}
	return c
}

func restoredDirectory(t *testing.T) *cluster {
	c := withHits(t, 1, 1000)
	var backup bytes.Buffer
	if err := c.nodes[0].Backup(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
	c.close()
	c.disks[0] = vfs.NewMem()
	must(node.Restore(c.service, c.config(0), &backup))
	return c
}

// The other members are down, so a member that needs their majority refuses to start too.
func TestStart_ThatRefuses_ChangesNoFile(t *testing.T) {
	for kind, prepare := range stoppedDirectories {
		t.Run(kind, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				rng, c := seeds.Random(t), prepare(t)
				sound := imageOf(t, c.disks[0], "data")
				sound["data/state-9/000004.sst"] = "being received"
				sound["data/damaged-20260101T000000.000Z/000004.sst"] = "old data"
				var refusals int
				for _, file := range slices.Sorted(maps.Keys(sound)) {
					for _, fault := range slices.Sorted(maps.Keys(fileFaults)) {
						if (fault == "missing" || sound[file] != "") && c.refusesWithoutChange(sound, file, fault, rng) {
							refusals++
						}
					}
				}
				if refusals < 10 {
					t.Errorf("only %d starts have refused", refusals)
				}
				c.disks[0] = sound.disk(t)
				for i := range c.nodes {
					c.start(i)
				}
				defer c.close()
				if c.ready(); c.read(0, "hits") != 61 || len(c.folders(0, "state-")) != 1 {
					t.Errorf("with all files back, the counter is %d, and the states are %v", c.read(0, "hits"), c.folders(0, "state-"))
				}
			})
		})
	}
}

// refusesWithoutChange starts node 0 with one damaged file, and reports whether it refuses.
func (c *cluster) refusesWithoutChange(sound dirImage, file, fault string, rng *rand.Rand) bool {
	t, disk := c.t, sound.disk(c.t)
	at := rng.IntN(max(1, len(strings.TrimRight(sound[file], "\x00"))))
	what := fmt.Sprintf("%s is %s at %d", file, fault, at)
	fileFaults[fault](t, disk, file, sound[file], at)
	before := imageOf(t, disk.FS, "data")
	c.disks[0] = fullDisk{disk}
	n, err := node.Start(c.service, c.config(0))
	if err == nil {
		_ = n.Close(t.Context()) // it may have found the damage meanwhile
		if len(c.nodes) == 1 {
			c.mustServeOrStop(disk, sound, file, what)
		}
		return false
	}
	if !errors.Is(err, node.ErrPermanent) && !errors.Is(err, node.ErrRestart) {
		t.Errorf("%s: the start fails without advice: %v", what, err)
	}
	if changed := imageOf(t, disk.FS, "data").changedSince(before); changed != nil {
		t.Errorf("%s: the start has changed %v, and then refused: %v", what, changed, err)
	}
	return true
}

// mustServeOrStop checks a single node whose start has accepted a damaged file. It has all rows, unless it needs a damaged
// block of a table. Then it has them once that table is back.
func (c *cluster) mustServeOrStop(disk *memdisk.BadSector, sound dirImage, file, what string) {
	c.disks[0] = disk
	hits, err := c.hitsAfterStart()
	if datadir.IsDamage(err) && strings.HasSuffix(file, ".sst") {
		disk.Heal()
		writeFile(c.t, disk, file, sound[file])
		hits, err = c.hitsAfterStart()
	}
	if hits != 61 || err != nil {
		c.t.Errorf("%s: the node has started, and its counter is %d (%v)", what, hits, err)
	}
}

func (c *cluster) hitsAfterStart() (int64, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	n, err := node.Open(ctx, c.service, c.config(0))
	if err != nil {
		return 0, err
	}
	hits, err := quorate.Ask(ctx, n, kv.Get{Key: "hits"})
	return hits.Int(), errors.Join(err, n.Close(ctx))
}
