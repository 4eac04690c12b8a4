//go:build long

package chaos

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

const resultsSource = "testdata/results/main.go"

// Clients, followers and leaders of the previous release and of this one read each other's results, whether those are fresh,
// forwarded or cached.
func TestUpgrade_ResultsPassBetweenReleases(t *testing.T) {
	if !testkit.Soaking() {
		t.Skip("runs with -tags=long,soak")
	}
	old, current := testkit.PreviousRelease(t).Build(t, resultsSource), procs.MustBuild(t, ".", resultsSource)
	c := newCluster(t, settings{program: old, env: []string{}, resp: true})
	for _, i := range []int{1, 2} {
		c.stop(i)
		c.nodes[i].program = current
		c.start(i)
		c.waitReady(i)
	}
	for _, leader := range []int{0, 1} {
		c.mustRun(current, "members", "make-leader", c.nodes[leader].config.Peer)
		if c.leader() != leader {
			t.Fatalf("node %d does not lead", leader)
		}
		var released []byte
		for node := range c.nodes {
			for _, program := range []string{old, current} {
				if out, err := exec.Command(program, "check", c.nodes[node].config.RESP).CombinedOutput(); err != nil {
					t.Errorf("client %s, node %d, leader %d: %v: %s", program, node, leader, err, out)
				}
			}
			for _, path := range []string{"/query", "/command"} {
				got, _ := c.postUntilAnswered(c.http, node, call{path: path, body: `{"seed":7}`, id: fmt.Sprint(path[1:], leader, node)})
				if released == nil {
					released = got.Value
				}
				if len(got.Value) < 100 || string(got.Value) != string(released) {
					t.Errorf("%s on node %d, leader %d:\n got %.500s\nwant %.500s", path, node, leader, got.Value, released)
				}
			}
		}
	}

	// A marshaler needs a hidden field, which a leader of release v0.7.0 would remove. So that leader hands over.
	c.mustRun(current, "members", "make-leader", c.nodes[0].config.Peer)
	const shown = "ends in 4242"
	if got, _ := c.postUntilAnswered(c.http, 1, call{path: "/issue", body: "{}", id: "card"}); !strings.Contains(string(got.Value), shown) {
		t.Errorf("through an upgraded follower, the card is %s", got.Value)
	}
	// The command line finds a node that can run the marshaler.
	if out, err := exec.Command(current, "issue", "--addr", c.nodes[0].config.RESP).CombinedOutput(); !strings.Contains(string(out), shown) {
		t.Errorf("the command line prints %s: %v", out, err)
	}
}
