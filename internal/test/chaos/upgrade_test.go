//go:build long

package chaos

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/test/testkit"
)

// increments is clients that increment one counter, each call with an id and through one node after the other.
type increments struct {
	on      *cluster
	stopped atomic.Bool
	clients sync.WaitGroup
	calls   atomic.Int64
}

func (c *cluster) startIncrements() *increments {
	l := &increments{on: c}
	// The clients do not read c.nodes, because the test may add nodes while they run.
	var addrs []string
	for _, p := range c.nodes[:clusterSize] {
		addrs = append(addrs, p.config.HTTP)
	}
	for i := range 4 {
		l.clients.Go(func() {
			client := newClient(clientTimeout)
			defer client.CloseIdleConnections()
			for number := 0; !l.stopped.Load(); number++ {
				add := call{path: "/inc", body: keyBody("hits"), id: fmt.Sprintf("%d-%d", i, number), timeout: callTimeout}
				for node, end := i+number, time.Now().Add(testkit.Timeout); ; node++ {
					a, out := c.postTo(context.Background(), client, addrs[node%clusterSize], add)
					if out == acknowledged {
						break
					}
					if a.Code != "" && a.Code != "unavailable" || time.Now().After(end) {
						c.t.Errorf("call %s failed: %v", add.id, a)
						return
					}
					time.Sleep(5 * time.Millisecond)
				}
				l.calls.Add(1)
				time.Sleep(2 * time.Millisecond)
			}
		})
	}
	c.t.Cleanup(l.stop)
	return l
}

func (l *increments) stop() {
	l.stopped.Store(true)
	l.clients.Wait()
}

// progress waits for enough calls to make a node that is away need a snapshot.
func (l *increments) progress() {
	l.on.t.Helper()
	goal := l.calls.Load() + 100
	testkit.WaitFor(l.on.t, "the clients make progress", func() error {
		if now := l.calls.Load(); now < goal {
			return fmt.Errorf("%d of %d calls", now, goal)
		}
		return nil
	})
}

// install restarts a node with a program, and lets the cluster serve with it as a follower and as the leader.
func (l *increments) install(i int, program string) {
	c := l.on
	c.t.Helper()
	c.stop(i)
	l.progress()
	c.nodes[i].program = program
	c.start(i)
	c.waitReady(i)
	l.progress()
	c.mustRun(program, "members", "make-leader", c.nodes[i].config.Peer)
	l.progress()
}

// command returns a command of a program for all nodes.
func (c *cluster) command(program string, args ...string) *exec.Cmd {
	var addrs []string
	for _, p := range c.nodes {
		addrs = append(addrs, p.config.RESP)
	}
	cmd := exec.Command(program, slices.Concat(args, []string{"--addr", strings.Join(addrs, ","), "--timeout", testkit.Timeout.String()})...)
	cmd.Env = []string{}
	return cmd
}

func (c *cluster) mustRun(program string, args ...string) string {
	c.t.Helper()
	out, err := c.command(program, args...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v: %s", args, err, out)
	}
	return string(out)
}

// mustRefuse runs a program that must end with an exit code and a text.
func (c *cluster) mustRefuse(cmd *exec.Cmd, code int, text string) {
	c.t.Helper()
	var out testkit.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	c.must(cmd.Start())
	defer time.AfterFunc(2*testkit.Timeout, func() { _ = cmd.Process.Kill() }).Stop()
	if exit, _ := errors.AsType[*exec.ExitError](cmd.Wait()); exit == nil || exit.ExitCode() != code || !strings.Contains(out.String(), text) {
		c.t.Errorf("%s: %v, want exit code %d and %q:\n%s", cmd.Args[1:], exit, code, text, out.String())
	}
}

// mustBeAtLevel checks the cluster level that a node reports. A node of v0.2.0 reports none, and is at level 1.
func (c *cluster) mustBeAtLevel(i, want int) {
	c.t.Helper()
	if got := max(c.currentStatus(i).Level, level.First); got != want {
		c.t.Fatalf("node %d is at level %d, want %d", i, got, want)
	}
}

// newPreviousCluster starts a cluster of the previous release at a level. If another release has formed it, its upgrade is
// not finished.
func newPreviousCluster(t *testing.T, founder testkit.Release, clusterLevel int, s settings) *cluster {
	t.Helper()
	s.program, s.env, s.resp = founder.Program(t), testkit.EnvAt(clusterLevel), true
	c := newCluster(t, s)
	if previous := testkit.PreviousRelease(t); founder != previous {
		c.restartAll(previous.Program(t), s.env...)
	}
	c.mustBeAtLevel(0, clusterLevel)
	return c
}

// mustCount checks with the command line of a program that each increment has counted once.
func (l *increments) mustCount(program string) {
	l.on.t.Helper()
	if got, want := l.on.mustRun(program, "get", "hits"), fmt.Sprintln(l.calls.Load()); got != want {
		l.on.t.Errorf("the counter is %s after %s calls", got, want)
	}
}

// Three nodes of the previous release are upgraded, rolled back and upgraded again under load. No call fails or counts twice.
// Leaders of both releases send large values to the other release, in log entries and in snapshots.
func TestUpgrade_FromThePreviousRelease(t *testing.T) {
	testkit.ForLevels(t, func(t *testing.T, founder testkit.Release, clusterLevel int) {
		old := testkit.PreviousRelease(t).Program(t)
		c := newPreviousCluster(t, founder, clusterLevel, settings{snapshot: 16, trailing: 8})
		load := c.startIncrements()
		var largeKeys, repeated []string
		// The reply to a put repeats its value. Leaders of both releases must find it in the replies of either.
		putAndRetry := func() {
			t.Helper()
			repeated = append(repeated, fmt.Sprint("a-value-and-an-id-", len(repeated)))
			for _, value := range repeated {
				if got := c.mustRun(old, "put", "repeated", value, "--id", value, "-o", "raw"); got != value {
					t.Fatalf("the put of %s returns %q", value, got)
				}
			}
		}
		install := func(i int, program string) {
			t.Helper()
			key := fmt.Sprint("large", len(largeKeys))
			c.putLarge(old, key)
			largeKeys = append(largeKeys, key)
			load.install(i, program)
			c.mustBeAtLevel(i, clusterLevel)
			c.mustHaveLarge(old, largeKeys...)
			putAndRetry()
		}
		for _, program := range []string{binary, old, binary} {
			for i := range c.nodes {
				install(i, program)
			}
		}
		c.mustRun(binary, "upgrade", "finish")
		putAndRetry()
		putAndRetry()
		load.progress()
		load.stop()
		c.waitConverged()
		c.mustBeAtLevel(0, level.Max)
		load.mustCount(old)
	})
}

// Either release finishes the upgrade of a cluster in which both run, and nodes can still be rolled back.
func TestUpgrade_FinishBesideThePreviousRelease(t *testing.T) {
	old := testkit.PreviousRelease(t).Program(t)
	for name, leader := range map[string]int{"this release leads": 0, "the previous release leads": 1} {
		t.Run(name, func(t *testing.T) {
			c := newPreviousCluster(t, testkit.FounderAt(t, level.WrittenMin), level.WrittenMin, settings{election: time.Second})
			load := c.startIncrements()
			load.install(0, binary)
			c.mustBeAtLevel(0, level.WrittenMin)
			c.mustRun(binary, "members", "make-leader", c.nodes[leader].config.Peer)
			c.mustRun(binary, "upgrade", "finish")
			load.install(0, old)
			load.stop()
			c.waitConverged()
			c.mustBeAtLevel(0, level.Max)
			load.mustCount(old)
		})
	}
}
