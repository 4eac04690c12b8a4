//go:build long

package chaos

import (
	"context"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	goclient "github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// largeValue returns a value that needs level 3, and is different for each key.
func largeValue(key string) string { return strings.Repeat(key, 1_100_000/len(key)) }

// putLarge stores the largeValue of a key with the command line of a program.
func (c *cluster) putLarge(program, key string) {
	c.t.Helper()
	put := c.command(program, "put", key, "-")
	put.Stdin = strings.NewReader(largeValue(key))
	if out, err := put.CombinedOutput(); err != nil {
		c.t.Fatalf("put %s: %v: %s", key, err, out)
	}
}

// mustHaveLarge checks with the command line of a program that each key has its largeValue.
func (c *cluster) mustHaveLarge(program string, keys ...string) {
	c.t.Helper()
	for _, key := range keys {
		if got, want := c.mustRun(program, "get", key, "-o", "raw"), largeValue(key); got != want {
			c.t.Fatalf("%s is %.40q with %d bytes, want %.40q with %d", key, got, len(got), want, len(want))
		}
	}
}

func TestUpgrade_RaiseTheSizeLimit(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.3.0").Program(t)
	c := newCluster(t, settings{program: old, resp: true})
	value := strings.Repeat("\x01", 3<<20) // its JSON is over the default limit of a line
	withInput := func(input string, args ...string) *exec.Cmd {
		cmd := c.command(binary, args...)
		cmd.Stdin = strings.NewReader(input)
		return cmd
	}
	for i, p := range c.nodes {
		c.mustRefuse(withInput(value, "put", "large", "-"), 2, "over the limit of 1048576") // by an old node or a new one
		c.stop(i)
		p.program, p.env = binary, []string{"QUORATE_SIZE_LIMIT=4MiB"}
		c.start(i)
		c.waitReady(i)
	}
	c.mustRefuse(withInput(value, "put", "large", "-"), 2, "upgrade finish")
	c.mustRun(binary, "upgrade", "finish")
	c.must(withInput(value, "put", "large", "-").Run())
	exported := c.mustRun(binary, "export", "-")
	c.mustRun(binary, "delete", "large")
	if out, err := withInput(exported, "import", "-").CombinedOutput(); err != nil {
		t.Fatalf("import: %v: %s", err, out)
	}
	c.restartAll(binary)
	for _, program := range []string{binary, old} {
		if got := c.mustRun(program, "export", "-"); got != exported || len(got) < len(value) {
			t.Errorf("%s exports %d bytes, want %d", program, len(got), len(exported))
		}
	}
	c.mustRefuse(c.command(old, "backup", filepath.Join(c.dir, "old.qbk")), 1, "cluster level 3")
	c.killAll()
	c.mustRefuse(exec.Command(old, c.nodes[0].config.args()...), 9, "cluster level 4")
}

// A node of v0.3.0 or older refuses a trace, from a client and from a follower. The call must succeed without it.
func TestUpgrade_TracedCallsBesideAnOlderRelease(t *testing.T) {
	testkit.ForReleases(t, 1, func(t *testing.T, r testkit.Release) {
		c := newCluster(t, settings{program: r.Program(t), resp: true})
		ctx := quorate.WithTraceParent(testkit.Context(t), "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
		var want int64
		mustCount := func(through int, wait time.Duration) {
			t.Helper()
			db, err := goclient.Open(kv.Service, goclient.Config{Addrs: []string{c.nodes[through].config.RESP}, Dial: only(c.nodes[through].config.RESP)})
			c.must(err)
			defer db.Close()
			want++
			if got, err := quorate.Do(ctx, db, kv.Inc{Key: "hits"}, quorate.Wait(wait)); got != want || err != nil {
				t.Fatalf("got %d, %v; want %d", got, err, want)
			}
		}
		mustCount(c.leader(), 0)
		upgraded := c.follower()
		for _, wait := range []time.Duration{0, time.Second} {
			c.stop(upgraded) // it forgets what it knows about the leader
			c.nodes[upgraded].program = binary
			c.start(upgraded)
			c.waitReady(upgraded)
			mustCount(upgraded, wait)
		}
	})
}

// only returns a dialer with which a client cannot move to another node.
func only(addr string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
}
