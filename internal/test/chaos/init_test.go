//go:build long

package chaos

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// commandAt returns a command of the program for one node.
func (c *cluster) commandAt(i int, args ...string) *exec.Cmd {
	cmd := exec.Command(binary, append(args, "--addr", c.nodes[i].config.RESP, "--timeout", testkit.Timeout.String())...)
	cmd.Env = []string{}
	return cmd
}

// storedCluster returns the cluster in the data directory of a node; "" if it has none.
func (c *cluster) storedCluster(i int) string {
	var identity struct{ Cluster string }
	if text, err := os.ReadFile(filepath.Join(c.nodes[i].config.Dir, "node.json")); err == nil {
		_ = json.Unmarshal(text, &identity) // the file is replaced as a whole
	}
	return identity.Cluster
}

// Two inits run at once. Both are killed, together with some nodes, as soon as the founder has stored the cluster. A third
// init completes that cluster.
func TestInit_Killed_IsCompletedByTheNextInit(t *testing.T) {
	source := newCluster(t, settings{resp: true})
	source.mustRun(binary, "inc", "hits")
	backup := filepath.Join(source.dir, "state.qbk")
	source.mustRun(binary, "backup", backup)
	source.killAll()
	for _, restores := range []bool{false, true} {
		for _, victims := range [][]int{nil, {0}, {1, 2}, {0, 1, 2}} {
			t.Run(fmt.Sprintf("restore=%v,killed=%v", restores, victims), func(t *testing.T) {
				t.Parallel() // most of the time the nodes wait
				s, want := settings{resp: true, election: time.Second}, "1\n"
				if restores {
					s.env, want = []string{"QUORATE_RESTORE=" + backup}, "2\n"
				}
				c := prepareCluster(t, s)
				begun := c.interruptInit(victims)
				c.mustRun(binary, "init")
				c.awaitRoles()
				if got := c.mustRun(binary, "inc", "hits"); got != want {
					t.Errorf("the first increment returns %q, want %q", got, want)
				}
				// A restore counts only once it is complete, so it may have begun again.
				if got := c.mustBeOneCluster(); got != begun && !restores {
					t.Errorf("the first init has begun the cluster %s, and the nodes are in %s", begun, got)
				}
				c.waitConverged()
			})
		}
	}
}

// interruptInit starts the nodes and two inits, kills the inits and the victims, and starts the victims again. It returns the
// cluster that the founder had stored.
func (c *cluster) interruptInit(victims []int) (begun string) {
	c.t.Helper()
	commands := []*exec.Cmd{c.commandAt(1, "init"), c.commandAt(2, "init")}
	for i := range c.nodes {
		c.start(i)
	}
	for _, cmd := range commands {
		c.must(cmd.Start())
		defer cmd.Wait() // it is killed
		defer cmd.Process.Kill()
	}
	// The other nodes adopt the cluster within milliseconds, so testkit.WaitFor would be too slow.
	for end := time.Now().Add(testkit.Timeout); begun == ""; time.Sleep(200 * time.Microsecond) {
		if begun = c.storedCluster(0); time.Now().After(end) {
			c.t.Fatal("the first node in --join stores no cluster")
		}
	}
	for _, i := range victims {
		_ = c.nodes[i].proc.Signal(os.Kill)
	}
	for _, cmd := range commands {
		_ = cmd.Process.Kill() // it may have ended
	}
	for _, i := range victims {
		c.kill(i)
		c.start(i)
	}
	return begun
}
