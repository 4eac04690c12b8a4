//go:build long

package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/test/testkit"
)

const exitPermanent = 9

// A cluster that is too old for a rolling upgrade refuses one and stays as it is. With all nodes stopped, it is upgraded
// whole, although they are killed while they raise its level and one member is forgotten at first.
func TestUpgrade_FromAnOlderRelease(t *testing.T) {
	testkit.ForReleases(t, 1, func(t *testing.T, r testkit.Release) {
		if r.Level >= level.PreviousMax {
			t.Skip("its nodes can share a cluster with this release")
		}
		old := r.Program(t)
		c := newCluster(t, settings{program: old, resp: true, snapshot: 16, trailing: 8})
		load := c.startIncrements()
		load.progress()
		formedAt := max(c.currentStatus(0).Level, 1)

		const advice = "upgrade to v0.7.0 first"
		c.stop(0)
		load.progress()
		c.mustRefuse(exec.Command(binary, c.nodes[0].config.args()...), exitPermanent, advice)
		joiner := c.nodes[0].config
		joiner.Dir, joiner.Peer = filepath.Join(c.dir, "joiner"), testkit.FreeAddr(t)
		c.mustRefuse(exec.Command(binary, joiner.args()...), exitPermanent, advice)
		c.start(0)
		c.waitReady(0)
		c.mustRun(old, "members", "make-leader", c.nodes[0].config.Peer)
		load.progress()
		c.mustHaveVoters(clusterSize)
		for i := range c.nodes {
			c.mustBeAtLevel(i, formedAt)
		}

		c.killAll()
		upgraded, forgotten := []int{0, 1}, 2
		for _, i := range upgraded {
			c.nodes[i].program = binary
			c.start(i)
		}
		for end := time.Now().Add(testkit.Timeout); time.Now().Before(end) && !c.anyRecordsLevel(); {
			time.Sleep(100 * time.Microsecond)
		}
		for _, i := range upgraded {
			c.kill(i)
		}
		for _, i := range upgraded {
			c.start(i)
		}
		for _, i := range upgraded {
			c.waitReady(i)
		}
		load.progress()

		c.start(forgotten)
		c.restartWith(0, binary)
		load.progress()
		c.kill(forgotten)
		c.nodes[forgotten].program = binary
		c.start(forgotten)
		c.waitReady(forgotten)
		load.progress()
		load.stop()
		c.waitConverged()
		c.mustBeAtLevel(forgotten, level.WrittenMin)
		load.mustCount(binary)
	})
}

// anyRecordsLevel reports whether a node has begun to record level.WrittenMin.
func (c *cluster) anyRecordsLevel() bool {
	return slices.ContainsFunc(c.nodes, func(p *process) bool {
		begun, _ := os.ReadFile(filepath.Join(p.config.Dir, "node.json.new"))
		done, _ := os.ReadFile(filepath.Join(p.config.Dir, "node.json"))
		return strings.Contains(string(begun)+string(done), fmt.Sprintf(`"version": %d`, level.WrittenMin))
	})
}
