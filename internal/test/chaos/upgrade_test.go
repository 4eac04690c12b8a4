//go:build long

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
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

// Three nodes of each release are upgraded under load, and one goes back. No call fails or counts twice. At level 3,
// leaders of both releases send large values to the other release, in log entries and in snapshots.
func TestUpgrade_FromEachRelease(t *testing.T) {
	testkit.ForLevels(t, func(t *testing.T, r testkit.Release, clusterLevel int) {
		old := r.Program(t)
		c := newCluster(t, settings{program: old, env: testkit.EnvAt(clusterLevel), resp: true, snapshot: 16, trailing: 8})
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
			if clusterLevel >= level.LargeRows {
				key := fmt.Sprint("large", len(largeKeys))
				c.putLarge(old, key)
				largeKeys = append(largeKeys, key)
			}
			load.install(i, program)
			c.mustBeAtLevel(i, clusterLevel)
			c.mustHaveLarge(old, largeKeys...)
			putAndRetry()
		}
		for i := range c.nodes {
			install(i, binary)
		}
		install(0, old)
		c.mustBeAtLevel(1, clusterLevel)
		install(0, binary)
		c.mustRun(binary, "upgrade", "finish")
		putAndRetry()
		putAndRetry()
		load.progress()
		load.stop()
		c.waitConverged()
		c.mustBeAtLevel(0, level.Max)
		if got, want := c.mustRun(old, "get", "hits"), fmt.Sprintln(load.calls.Load()); got != want {
			t.Errorf("the counter is %s after %s calls", got, want)
		}
	})
}

// The finish waits for all members, survives the death of the leader, and then keeps v0.2.0 out.
func TestUpgrade_FinishOfLevel2(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.2.0").Program(t)
	c := newCluster(t, settings{program: old, resp: true, snapshot: 16, trailing: 8})
	load := c.startIncrements()
	load.install(0, binary)
	c.mustRefuse(c.command(binary, "upgrade", "finish"), 1, "level 4 needs a newer release on")
	load.install(1, binary)
	load.install(2, binary)
	load.install(0, old)
	c.mustRefuse(c.command(binary, "upgrade", "finish"), 1, "runs Quorate release v0.2.0")
	load.install(0, binary)
	c.mustRun(binary, "members", "--wait", "healthy")
	for _, command := range [][]string{{"status"}, {"members"}, {"upgrade", "status"}} {
		testkit.WaitFor(t, "finish is due", func() error {
			if out := c.mustRun(binary, command...); !strings.Contains(out, "level 1; all members support level 4, so upgrade finish is due") {
				return fmt.Errorf("%s prints %s", command, out)
			}
			return nil
		})
	}
	before, after := filepath.Join(c.dir, "before.qbk"), filepath.Join(c.dir, "after.qbk")
	c.mustRun(binary, "backup", before)

	// The kill comes when the first node records the level, so that the others have not yet.
	leader := c.leader()
	var out testkit.Buffer
	finish := c.command(binary, "upgrade", "finish", "-o", "json")
	finish.Stdout, finish.Stderr = &out, &out
	c.must(finish.Start())
	for end := time.Now().Add(testkit.Timeout); time.Now().Before(end) && !c.anyRecordsLevel(); {
		time.Sleep(100 * time.Microsecond)
	}
	c.kill(leader)
	load.progress()
	c.start(leader)
	var finished node.Upgrade
	if err := finish.Wait(); err != nil || json.Unmarshal([]byte(out.String()), &finished) != nil || finished.Level != level.Max {
		t.Fatalf("upgrade finish: %v: %s", err, out.String())
	}
	c.waitReady(leader)
	load.progress()
	load.stop()
	c.waitConverged()
	// The command line of the old release still works.
	if got, want := c.mustRun(old, "get", "hits"), fmt.Sprintln(load.calls.Load()); got != want {
		t.Errorf("the counter is %s after %s calls", got, want)
	}

	c.mustRun(binary, "backup", after)
	c.must(exec.Command(old, "restore", before, "--data-dir", filepath.Join(c.dir, "before")).Run())
	c.mustRefuse(exec.Command(old, "restore", after, "--data-dir", filepath.Join(c.dir, "after")), 1, "the backup has format 4")
	joiner := c.nodes[0].config
	joiner.Dir, joiner.HTTP, joiner.RESP, joiner.Peer = filepath.Join(c.dir, "joiner"), testkit.FreeAddr(t), "", testkit.FreeAddr(t)
	c.mustRefuse(exec.Command(old, joiner.args()...), 9, "cluster level 4, which needs a release newer than 6dd6c22")
	c.killAll()
	for _, p := range c.nodes {
		c.mustRefuse(exec.Command(old, p.config.args()...), 9, "it has layout version 4 and this program supports 1: run a newer version")
	}
}

// A leader of v0.2.0 knows the operation, but not how to wait.
func TestUpgrade_WaitingCallTakesOverLeadership(t *testing.T) {
	c := newCluster(t, settings{program: testkit.ReleaseNamed(t, "v0.2.0").Program(t)})
	upgraded := c.follower()
	c.stop(upgraded)
	c.nodes[upgraded].program = binary
	c.start(upgraded)
	c.waitReady(upgraded)
	client := newClient(2 * testkit.Timeout)
	defer client.CloseIdleConnections()
	add := call{path: "/inc", body: keyBody("hits"), id: "once", timeout: testkit.Timeout, wait: time.Minute}
	testkit.WaitFor(t, "the call is applied once", func() error {
		if a, out := c.post(t.Context(), client, upgraded, add); out != acknowledged || string(a.Value) != "1" {
			return fmt.Errorf("it gets %v", a)
		}
		return nil
	})
	if leader := c.leader(); leader != upgraded {
		t.Errorf("node %d leads, and the call went through node %d", leader, upgraded)
	}
}

// anyRecordsLevel reports whether a node has begun to record the highest level.
func (c *cluster) anyRecordsLevel() bool {
	return slices.ContainsFunc(c.nodes, func(p *process) bool {
		begun, _ := os.ReadFile(filepath.Join(p.config.Dir, "node.json.new"))
		done, _ := os.ReadFile(filepath.Join(p.config.Dir, "node.json"))
		return strings.Contains(string(begun)+string(done), fmt.Sprintf(`"version": %d`, level.Max))
	})
}
