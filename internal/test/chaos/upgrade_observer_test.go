//go:build long

package chaos

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

const neverVote = "QUORATE_NEVER_VOTE=true"

// addNode starts one more node, and returns its index.
func (c *cluster) addNode(program string, env ...string) int {
	c.t.Helper()
	i, config := len(c.nodes), c.nodes[0].config
	config.Dir, config.HTTP, config.RESP = filepath.Join(c.dir, fmt.Sprintf("node%d", i)), testkit.FreeAddr(c.t), testkit.FreeAddr(c.t)
	config.Peer = testkit.FreeAddr(c.t)
	c.nodes = append(c.nodes, &process{index: i, program: program, env: env, log: config.Dir + ".log", config: config})
	c.start(i)
	return i
}

// awaitRefusal waits until a node says that it cannot serve, and why.
func (c *cluster) awaitRefusal(i int, reason string) {
	c.t.Helper()
	testkit.WaitFor(c.t, fmt.Sprintf("node %d says %q", i, reason), func() error {
		if err := procs.Ready(context.Background(), c.http, c.nodes[i].config.HTTP); err == nil || !strings.Contains(err.Error(), reason) {
			return fmt.Errorf("it says %v", err)
		}
		return nil
	})
}

// mustHaveVoters checks that the leader has some members, of which exactly the first nodes vote.
func (c *cluster) mustHaveVoters(members int) {
	c.t.Helper()
	got := c.currentStatus(c.leader()).Members
	isWrong := func(m node.Member) bool {
		return m.Voter != slices.ContainsFunc(c.nodes[:clusterSize], func(p *process) bool { return p.config.Peer == m.Peer })
	}
	if len(got) != members || slices.ContainsFunc(got, isWrong) {
		c.t.Fatalf("want %d members, and the first %d as voters: %+v", members, clusterSize, got)
	}
}

// Observers of the previous release follow voters of this release, and the reverse, through an upgrade and a rollback
// under load. Each side opens the data directory of the other's observer.
func TestUpgrade_WithObservers(t *testing.T) {
	old := testkit.PreviousRelease(t).Program(t)
	c := newCluster(t, settings{program: old, resp: true, snapshot: 16, trailing: 8})
	load := c.startIncrements()
	early, late := c.addNode(old, neverVote), c.addNode(old, neverVote)
	mustObserve := func(observers ...int) {
		t.Helper()
		for _, i := range observers {
			c.waitReady(i)
			write := call{path: "/inc", body: keyBody("through"), id: rand.Text(), timeout: testkit.Timeout}
			testkit.WaitFor(t, fmt.Sprint("a write through node ", i), func() error {
				if a, out := c.post(t.Context(), c.http, i, write); out != acknowledged {
					return fmt.Errorf("it gets %v", a)
				}
				return nil
			})
		}
		c.mustHaveVoters(len(c.nodes))
	}
	replace := func(i int, program string) {
		t.Helper()
		c.stop(i)
		load.progress()
		c.nodes[i].program = program
		c.start(i)
	}
	mustObserve(early, late)
	replace(early, binary)
	mustObserve(early, late)
	for i := range clusterSize {
		load.install(i, binary)
		mustObserve(early, late)
	}
	mustObserve(c.addNode(old, neverVote)) // it joins a leader of this release
	replace(late, binary)
	replace(early, old)
	load.install(0, old)
	mustObserve(early, late)
	mustObserve(c.addNode(binary, neverVote)) // it joins a leader of the previous release
	load.stop()
	c.waitConverged()
	load.mustCount(old)
}
