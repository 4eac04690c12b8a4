//go:build long

package chaos

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// Nodes of the previous release join, lead and open a cluster that this release has restored or recovered.
func TestHistory_WithThePreviousRelease(t *testing.T) { testkit.ForLevels(t, shareHistory) }

func shareHistory(t *testing.T, founder testkit.Release, clusterLevel int) {
	old := testkit.PreviousRelease(t).Program(t)
	c := newPreviousCluster(t, founder, clusterLevel, settings{})
	backup := filepath.Join(c.dir, "state.qbk")
	c.mustRun(old, "inc", "hits")
	c.putLarge(old, "large")
	c.mustRun(old, "backup", backup)
	c.killAll()
	c.must(os.RemoveAll(c.nodes[0].config.Dir))
	restore := exec.Command(binary, "restore", backup, "--data-dir", c.nodes[0].config.Dir)
	restore.Env = testkit.EnvAt(clusterLevel)
	c.must(restore.Run())
	c.start(0) // the old release is the first to start the directory

	var index uint64
	serve := func(want string) {
		t.Helper()
		c.waitReady(0)
		for i := 1; i < clusterSize; i++ {
			c.must(os.RemoveAll(c.nodes[i].config.Dir))
			c.start(i)
		}
		testkit.WaitFor(t, "a node of the old release leads", func() error {
			return c.command(old, "members", "make-leader", c.nodes[1].config.Peer).Run()
		})
		if got := c.mustRun(old, "inc", "hits"); got != want {
			t.Errorf("the counter is %s, want %s", got, want)
		}
		c.mustHaveLarge(old, "large")
		c.waitConverged()
		c.mustBeAtLevel(1, clusterLevel)
		s, err := c.status(0, "")
		c.must(err)
		if s.AppliedIndex < max(index+1000, 1<<50) {
			t.Errorf("the cluster is at entry %d after %d", s.AppliedIndex, index)
		}
		index = s.AppliedIndex
	}
	serve("2\n")

	c.killAll()
	c.nodes[0].program = binary
	c.must(exec.Command(binary, "recover", "--yes", "--data-dir", c.nodes[0].config.Dir).Run())
	c.start(0)
	c.waitReady(0)
	c.kill(0)
	c.nodes[0].program = old
	c.start(0)
	serve("3\n")
}
