//go:build long

package chaos

import (
	"bytes"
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

// Members of this release and the previous one cause no alarm, repair a damaged file and wrong contents on a member of each,
// and roll back.
func TestUpgrade_RepairsBesideThePreviousRelease(t *testing.T) {
	old := testkit.PreviousRelease(t).Program(t)
	c := newCluster(t, settings{program: old, env: verifyOften, resp: true, snapshot: 64})
	c.putColdValues()
	load := c.startIncrements()
	load.install(0, binary)
	c.waitAgreed()
	for i := range c.nodes {
		c.mustHaveNoAlarm(i)
	}
	for _, i := range []int{0, 1} { // beside two members of the previous release, and then beside two of this release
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
	load.mustCount(old)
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
