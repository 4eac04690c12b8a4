//go:build long

package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/test/testkit"
)

// A call of a user at level 4 is retried after the upgrade, a rollback, the finish and a restore. From the finish on, its id is
// free for another user.
func TestUpgrade_CallIDsBelongToUsersAfterTheFinish(t *testing.T) {
	old := testkit.PreviousRelease(t).Program(t)
	c := newPreviousCluster(t, testkit.FounderAt(t, level.WrittenMin), level.WrittenMin, settings{})
	logins := map[string][]string{}
	for _, name := range []string{"ann", "bob"} {
		password, err := c.command(old, "users", "set", name, "on ~* +@all", "--generate-password").Output()
		c.must(err)
		file := filepath.Join(c.dir, name)
		c.must(os.WriteFile(file, password, 0o600))
		logins[name] = []string{"--username", name, "--password-file", file}
	}
	inc := func(user, id string) []string {
		return slices.Concat([]string{"inc", "orders", "--id", id}, logins[user])
	}
	mustGet := func(on *cluster, user, id string, want int) {
		t.Helper()
		for _, program := range []string{old, binary} {
			if got := on.mustRun(program, inc(user, id)...); got != fmt.Sprintln(want) {
				t.Errorf("%s gets %q under the id %s, want %d", user, got, id, want)
			}
		}
	}
	mustGet(c, "ann", "first", 1)
	c.restartAll(binary)
	mustGet(c, "ann", "first", 1)
	mustGet(c, "bob", "second", 2)
	c.mustRefuse(c.command(binary, inc("bob", "first")...), 1, "belongs to another call")
	c.mustBeAtLevel(0, level.WrittenMin)
	c.restartAll(old)
	mustGet(c, "bob", "second", 2)

	c.restartAll(binary)
	c.mustRun(binary, "upgrade", "finish")
	c.mustBeAtLevel(0, level.Max)
	mustKnowAll := func(on *cluster) {
		t.Helper()
		mustGet(on, "bob", "first", 3)
		mustGet(on, "ann", "second", 4)
		mustGet(on, "ann", "first", 1)
		mustGet(on, "bob", "second", 2)
	}
	mustKnowAll(c)
	backup := filepath.Join(c.dir, "state.qbk")
	c.mustRun(binary, "backup", backup)
	mustKnowAll(restoredAlone(t, binary, backup))
	mustKnowAll(restoredAlone(t, old, backup))
}
