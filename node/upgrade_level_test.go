package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// supportLevel lets a node stand for the release with a highest level, in an upgrade that raises the level from level.WrittenMin.
func supportLevel(config *node.Config, levelMax int) {
	p := platform.Of(config)
	p.LevelMax, p.PeerLevelMin = levelMax, level.WrittenMin
}

// withReleases makes each node support the level that levels holds for it at its start. Nodes after the third join.
func withReleases(t *testing.T, levels []int) *cluster { return newClusterOf(t, kv.Service, levels) }

// newClusterOf is withReleases for any service.
func newClusterOf(t *testing.T, service *quorate.Service, levels []int) *cluster {
	c := newCluster(t, len(levels))
	c.service = service
	c.change = func(i int, config *node.Config) {
		config.Name, config.Join = host(i), config.Join[:3]
		supportLevel(config, levels[i])
	}
	for i := range 3 {
		c.start(i)
	}
	c.ready()
	return c
}

func (c *cluster) startAgain(i int) {
	c.t.Helper()
	c.stop(i)
	c.start(i)
	c.ready()
}

func (c *cluster) mustSayOfUpgrade(i int, want string) {
	c.t.Helper()
	status := c.nodes[i].Status(c.t.Context())
	if u := status.Upgrade(); u.Summary != want || status.FinishDue != strings.HasSuffix(want, "is due") {
		c.t.Errorf("node %d says %+v, want %q", i, u, want)
	}
}

// mustBeNewer checks the error for data of a newer release.
func mustBeNewer(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, level.ErrNewer) || !strings.Contains(err.Error(), "newer") || strings.Contains(err.Error(), "damaged") || strings.Contains(err.Error(), "move") {
		t.Errorf("%s: %v; want the word that it is newer, and no advice to move it", what, err)
	}
}

func TestLevel_UpgradeRollBackAndFinish(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old, next := level.WrittenMin, level.Max
		levels := []int{old, next, next, old}
		c := withReleases(t, levels)
		defer c.close()
		c.inc(0, "hits")
		c.mustSayOfUpgrade(1, "level 4; level 5 needs a newer release on n0")
		if err := c.nodes[1].FinishUpgrade(t.Context()); quorate.CodeOf(err) != quorate.CodeFailed || quorate.OutcomeUnknown(err) || !strings.Contains(err.Error(), "n0") {
			t.Errorf("finish beside an older release: %v", err)
		}
		for _, supported := range []int{next, old, next} {
			levels[0] = supported
			c.startAgain(0)
			c.inc(0, "hits")
		}
		c.mustSayOfUpgrade(0, "level 4; all members support level 5, so upgrade finish is due")
		before := c.mustBackup(0)

		c.stop(2)
		c.mustSayOfUpgrade(0, "level 4; level 5 needs an answer from n2")
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if err := c.nodes[0].FinishUpgrade(ctx); quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) || !strings.Contains(err.Error(), "n2") {
			t.Errorf("finish beside a silent member: %v", err)
		}
		c.start(2)
		c.ready()

		for range 2 {
			if err := c.nodes[c.follower()].FinishUpgrade(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		c.mustSayOfUpgrade(0, "level 5, the highest that the members support")
		for i := range 3 {
			c.stop(i)
			levels[i] = old
			_, err := node.Start(c.service, c.config(i))
			if mustBeNewer(t, "start of the older release", err); !errors.Is(err, node.ErrPermanent) {
				t.Errorf("a restart would follow after: %v", err)
			}
			levels[i] = next
			c.start(i)
			c.ready()
		}
		_, err := node.Open(t.Context(), c.service, c.config(3))
		mustBeNewer(t, "join of the older release", err)
		levels[3] = next
		c.start(3)
		c.ready()
		if hits, reached := c.read(3, "hits"), c.nodes[3].Status(t.Context()).Level; hits != 4 || reached != next {
			t.Errorf("a new member has %d hits at level %d", hits, reached)
		}

		for want, backup := range map[int][]byte{old: before, next: c.mustBackup(0)} {
			again := newCluster(t, 1)
			again.restoreFirst(backup)
			if text := readFile(t, again.disks[0], "data/node.json"); !strings.Contains(text, fmt.Sprintf(`"version": %d`, want)) {
				t.Errorf("before the first start, level %d is recorded as %s", want, text)
			}
			again.start(0)
			again.ready()
			if got := again.nodes[0].Status(t.Context()).Level; got != want || int(backup[len("QBACKUP")]) != want {
				t.Errorf("a backup of level %d begins with %q and is restored at level %d", want, backup[:8], got)
			}
			again.close()
		}
		older := newCluster(t, 1).config(0)
		platform.Of(&older).LevelMax = old
		_, err = node.Restore(c.service, older, bytes.NewReader(c.mustBackup(0)))
		mustBeNewer(t, "restore by the older release", err)
	})
}

// An id is the same with and without quotes.
func TestCallID_Quoted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		mustGet := func(id quorate.CallID, want int64) {
			t.Helper()
			if got, err := quorate.Do(t.Context(), c.nodes[c.follower()], kv.Inc{Key: "hits"}, quorate.Once(id)); err != nil || got != want {
				t.Errorf("id %s: got %d, %v, want %d", id, got, err, want)
			}
		}
		mustGet(`"quoted"`, 1)
		mustGet(`quoted`, 1)
		mustGet(`plain`, 2)
		mustGet(`"plain"`, 2)
	})
}

func TestLevel_NewCluster_BeginsAtTheHighest(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		// The backup has the level of the state, before any write.
		if u, backup := c.nodes[0].Status(t.Context()).Upgrade(), c.mustBackup(1); u.Level != level.Max || u.FinishDue || backup[len("QBACKUP")] != level.Max {
			t.Errorf("%+v, with a backup that begins with %q", u, backup[:8])
		}
	})
}

// Each version in the data directory and in a backup is raised in turn.
func TestLevel_NewerFormat_IsNotCalledDamaged(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.change = func(_ int, config *node.Config) { config.SnapshotEntries = 1 }
		c.start(0)
		c.ready()
		c.inc(0, "hits")
		time.Sleep(time.Minute) // for a snapshot
		backup := c.mustBackup(0)
		var archive bytes.Buffer
		if last := c.nodes[0].Status(t.Context()).AppliedIndex; inner.Of(c.nodes[0]).ArchiveLog(t.Context(), &archive, last, last) != nil {
			t.Fatal("the log cannot be archived")
		}
		c.close()

		raise := func(data []byte, magic string) []byte {
			parts := bytes.Split(bytes.Clone(data), []byte(magic))
			for _, after := range parts[1:] {
				after[0] += 4 // also of a digit
				if strings.HasPrefix(magic, "quor") || magic == "QRTNOTE" {
					after[4]++ // or the checksum would show that only the version is damaged
				}
			}
			if magic == `"version": ` {
				return []byte(withChecksum(string(bytes.Join(parts, []byte(magic)))))
			}
			return bytes.Join(parts, []byte(magic))
		}
		disk := c.disks[0]
		segments, _ := disk.List("data/wal")
		files := map[string]string{"data/node.json": `"version": `, "data/snapshot": "QRTNOTE", "data/wal/vote": "quorvot\n"}
		for _, name := range segments {
			if strings.HasSuffix(name, ".wal") {
				files["data/wal/"+name] = "quorwal\n"
			}
		}
		if len(files) < 4 {
			t.Fatalf("no segment among %q", segments)
		}
		for name, magic := range files {
			c.disks[0] = vfs.NewMem()
			if _, err := vfs.Clone(disk, c.disks[0], "data", "data"); err != nil {
				t.Fatal(err)
			}
			file, err := c.disks[0].OpenReadWrite(name, vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			data, _ := io.ReadAll(file)
			if _, err := file.WriteAt(raise(data, magic), 0); errors.Join(err, file.Close()) != nil {
				t.Fatal(err)
			}
			_, err = node.Start(c.service, c.config(0))
			mustBeNewer(t, name, err)
		}

		archive.Bytes()[0]++
		for name, data := range map[string][]byte{"backup": raise(backup, "QBACKUP"), "snapshot": raise(backup, "QRTSNAP"), "archive": append(bytes.Clone(backup), archive.Bytes()...)} {
			c.disks[0] = vfs.NewMem()
			_, err := node.Restore(c.service, c.config(0), bytes.NewReader(data))
			mustBeNewer(t, "restore of a newer "+name, err)
			if name != "archive" {
				_, err = node.VerifyBackup(bytes.NewReader(data))
				mustBeNewer(t, "verify of a newer "+name, err)
			}
		}
	})
}

// docs/internals/formats.md has a row for each format, with its version at the highest level and a file that exists.
func TestFormats_AreDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/internals/formats.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := map[string]int{"level": level.Max}
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` .*\\| \\(?(\\d+)\\)? \\| `(.*)` \\|$").FindAllStringSubmatch(string(page), -1) {
		documented[row[1]], _ = strconv.Atoi(row[2])
		if _, err := os.Stat("../" + row[3]); err != nil {
			t.Error(err)
		}
	}
	if !maps.Equal(documented, node.Formats()) {
		t.Errorf("the page has %v, the program %v", documented, node.Formats())
	}
}
