//go:build long

package chaos

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/base/level"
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

// A leader of v0.4.0 promotes any two learners that follow it.
func TestUpgrade_AnOlderLeaderNeverPromotesAnObserver(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.4.0").Program(t)
	c := newCluster(t, settings{program: old, resp: true})
	load := c.startIncrements()
	observers := []int{c.addNode(binary, neverVote), c.addNode(binary, neverVote)}
	for upgraded := range clusterSize {
		for _, i := range observers {
			c.awaitRefusal(i, "runs a release without --never-vote, and would give this node a vote: upgrade all members first")
		}
		c.mustHaveVoters(3)
		load.install(upgraded, binary)
	}
	for _, i := range observers {
		c.waitReady(i)
	}

	load.install(0, old)
	for range 2 { // the second time, the observers start under the older leader
		for _, i := range observers {
			c.awaitRefusal(i, "refuses a leader that might give it a vote: upgrade all voters")
		}
		for range 10 {
			load.progress()
		}
		c.mustHaveVoters(5)
		for _, i := range observers {
			c.stop(i)
			c.start(i)
		}
	}

	c.mustRun(binary, "members", "make-leader", c.nodes[1].config.Peer)
	for _, i := range observers {
		c.waitReady(i)
	}
	c.mustHaveVoters(5)
	c.awaitRefusal(c.addNode(old), "upgrade this node, or remove all observers first")
}

// A voter with the setting keeps a majority going under an older leader, and can be rolled back.
func TestUpgrade_NeverVoteBesideOlderVoters(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.4.0").Program(t)
	c := newCluster(t, settings{program: old, resp: true})
	load := c.startIncrements()
	c.stop(2)
	c.nodes[2].program, c.nodes[2].env = binary, []string{neverVote}
	c.start(2)
	c.waitReady(2)
	testkit.WaitFor(t, "the status says why it votes", func() error {
		status, err := procs.Get(context.Background(), c.http, "http://"+c.nodes[2].config.HTTP+"/v1/status")
		if err == nil && !strings.Contains(string(status), "does not know that setting") {
			err = fmt.Errorf("the status is %s", status)
		}
		return err
	})
	c.stop(1)
	load.progress()
	c.start(1)
	c.waitReady(1)
	c.nodes[2].env = nil
	load.install(2, old)
	c.mustHaveVoters(3)
	if log, err := os.ReadFile(c.nodes[2].log); err != nil || strings.Contains(string(log), "cannot be read") {
		t.Errorf("v0.4.0 does not read a file (%v):\n%s", err, log)
	}
}

// Observers of each release follow voters of this release, and the reverse, through an upgrade and a rollback under load.
// Each side opens the data directory of the other's observer.
func TestUpgrade_WithObserversOfEachRelease(t *testing.T) {
	testkit.ForReleases(t, level.LargeRows, func(t *testing.T, r testkit.Release) {
		if !r.HasObservers() {
			t.Skip("the release has no observers")
		}
		old := r.Program(t)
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
		mustObserve(c.addNode(binary, neverVote)) // it joins a leader of the older release
		load.stop()
		c.waitConverged()
		if got, want := c.mustRun(old, "get", "hits"), fmt.Sprintln(load.calls.Load()); got != want {
			t.Errorf("the counter is %s after %s calls", got, want)
		}
	})
}

// v0.4.0 ignores the variable, and any two learners would get a vote.
func TestUpgrade_RolledBackObserversGetNoVote(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.4.0").Program(t)
	c := newCluster(t, settings{program: old, resp: true}) // at a level that allows the rollback
	c.restartAll(binary)
	load := c.startIncrements()
	observers := []int{c.addNode(binary, neverVote), c.addNode(binary, neverVote)}
	for _, i := range observers {
		c.waitReady(i)
		c.stop(i)
		c.nodes[i].program = old
		c.start(i)
		c.waitReady(i)
	}
	for i := range clusterSize { // each voter leads, after it has read the profiles from its disk
		load.install(i, binary)
		for range 10 {
			load.progress()
		}
		c.mustHaveVoters(5)
		for _, m := range c.currentStatus(c.leader()).Members {
			if m.NeverVote == m.Voter {
				t.Fatalf("the leader may promote a former observer: %+v", m)
			}
		}
	}
	c.waitReady(c.addNode(binary, neverVote))
}

// v0.4.0 stores the profile of an observer without its setting.
func TestUpgrade_ObserverThatLeftDuringARollbackIsForgotten(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.4.0").Program(t)
	c := newCluster(t, settings{program: old, resp: true}) // at a level that allows the rollback
	c.restartAll(binary)
	observer := c.addNode(binary, neverVote)
	c.waitReady(observer)
	c.stop(observer)
	for _, program := range []string{old, binary} {
		for i := range clusterSize {
			c.stop(i)
		}
		for i := range clusterSize {
			c.nodes[i].program = program
			if program == binary {
				c.nodes[i].env = []string{"QUORATE_REPLACE_AFTER=5s"}
			}
			c.start(i)
		}
		for i := range clusterSize {
			c.waitReady(i)
			testkit.WaitFor(t, "the older release has written the profiles", func() error {
				members, err := os.ReadFile(filepath.Join(c.nodes[i].config.Dir, "members.json"))
				if program == old && strings.Contains(string(members), "never_vote") {
					return fmt.Errorf("they are %s", members)
				}
				return err
			})
		}
	}
	testkit.WaitFor(t, "the observer is forgotten", func() error {
		if members := c.currentStatus(c.leader()).Members; len(members) != clusterSize {
			return fmt.Errorf("the members are %+v", members)
		}
		return nil
	})
}
