//go:build long

package chaos

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/testkit"
)

// Release v0.3.0 takes no part in comparisons. Its members cause no alarm, and it opens a directory that was refilled.
func TestUpgrade_IntegrityBesideAnOlderRelease(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.3.0").Program(t)
	c := newCluster(t, settings{program: old, env: verifyOften, resp: true, snapshot: 64})
	c.putColdValues()
	load := c.startIncrements()

	load.install(0, binary)
	c.waitVerified(0)
	c.mustHaveNoAlarm(0)

	load.install(1, binary)
	c.waitVerified(0, 1)
	began := time.Now()
	for i := range 2 {
		c.waitStatus(i, "agrees with the other upgraded member", func(s status) bool { return s.Integrity.SoundAt.After(began) })
		c.mustHaveNoAlarm(i)
	}

	load.install(2, binary)
	c.waitAgreed()
	c.damageRunning(0, "refilled", tableFile)
	for _, pattern := range []string{"damaged-*", "integrity.json"} {
		if len(c.paths(0, pattern)) != 1 {
			t.Fatalf("the refilled node has no %s", pattern)
		}
	}
	load.install(0, old)
	load.stop()
	c.waitConverged()
	c.mustHaveNoAlarm(1)
	c.mustHaveNoAlarm(2)
	if got, want := c.mustRun(old, "get", "hits"), fmt.Sprintln(load.calls.Load()); got != want {
		t.Errorf("the counter is %s after %s calls", got, want)
	}
}

// A cluster of this release and v0.4.0 repairs a damaged file and wrong contents on a member of each, and rolls back.
func TestUpgrade_RepairsBesideRelease4(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.4.0").Program(t)
	c := newCluster(t, settings{program: old, env: verifyOften, resp: true, snapshot: 64})
	c.putColdValues()
	load := c.startIncrements()
	load.install(0, binary)
	for _, i := range []int{0, 1} { // beside two members of v0.4.0, and then beside two of this release
		c.waitAgreed()
		c.damageRunning(i, "refilled", tableFile)
		c.waitAgreed()
		began := time.Now()
		c.stop(i)
		c.changeColdValue(i)
		c.start(i)
		c.waitRepair(i, began, "refilled")
		if i == 0 {
			load.install(2, binary)
		}
	}
	c.waitAgreed()
	for _, program := range []string{old, binary} {
		c.mustRun(program, "verify")
	}

	load.install(0, old)
	load.install(2, old)
	load.stop()
	c.waitAgreed()
	c.mustRun(old, "verify")
	if count := c.currentStatus(0).Integrity.RepairCount; count != 2 {
		t.Errorf("after the rollback, the node knows %d of its 2 repairs", count)
	}
	if got, want := c.mustRun(old, "get", "hits"), fmt.Sprintln(load.calls.Load()); got != want {
		t.Errorf("the counter is %s after %s calls", got, want)
	}
	if got := c.mustRun(old, "get", "cold-0"); !strings.Contains(got, coldValue(0)) {
		t.Errorf("the repaired value is %.40s…", got)
	}
}

// changeColdValue gives a stopped node a wrong value under valid checksums.
func (c *cluster) changeColdValue(i int) {
	c.t.Helper()
	store, err := storage.Open(storage.Options{FS: vfs.Default, Dir: c.paths(i, "state-*")[0], Log: slog.New(slog.DiscardHandler)})
	c.must(err)
	view := store.View()
	batch := view.Begin()
	for key, value := range view.Scan(nil, nil) {
		if bytes.Contains(value, []byte(coldValue(0))) {
			batch.Set(storage.Data, key, bytes.Replace(value, []byte(coldValue(0)), []byte(coldValue(1)), 1))
		}
	}
	batch.Accept()
	c.must(batch.Commit(store.Meta()))
	view.Release()
	c.must(store.Flush())
	c.must(store.Close())
}

// alarm matches the lines of a node's log about its own damage, a difference or a failed verification.
var alarm = regexp.MustCompile(`level=(WARN|ERROR) msg="[^"]*(this node is damaged|damage was|members differ|cannot verify).*`)

// mustHaveNoAlarm checks the status and the log of a node.
func (c *cluster) mustHaveNoAlarm(i int) {
	c.t.Helper()
	found := c.currentStatus(i).Integrity
	if found.Damage != nil || found.RepairCount > 0 || found.Comparison != nil && len(found.Comparison.Differences) > 0 {
		c.t.Errorf("node %d reports %+v, the damage %+v and the comparison %+v", i, found, found.Damage, found.Comparison)
	}
	log, err := os.ReadFile(c.nodes[i].log)
	c.must(err)
	if line := alarm.Find(log); line != nil {
		c.t.Errorf("node %d has logged %s", i, line)
	}
}
