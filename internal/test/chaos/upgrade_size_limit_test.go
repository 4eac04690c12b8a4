//go:build long

package chaos

import (
	"context"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	goclient "github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// largeValue returns a value over the default size limit, and is different for each key.
func largeValue(key string) string { return strings.Repeat(key, 1_100_000/len(key)) }

// putLarge stores the largeValue of a key with the command line of a program.
func (c *cluster) putLarge(program, key string) {
	c.t.Helper()
	put := c.command(program, "txn", "-") // each release reads a transaction from standard input in the same way
	put.Stdin = strings.NewReader(`{"then":[{"put":{"key":"` + key + `","value":"` + largeValue(key) + `"}}]}`)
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
	old := testkit.PreviousRelease(t).Program(t)
	c := newCluster(t, settings{program: old, resp: true})
	value := strings.Repeat("\x01", 3<<20) // its JSON is over the default limit of a line
	withInput := func(input string, args ...string) *exec.Cmd {
		cmd := c.command(binary, args...)
		cmd.Stdin = strings.NewReader(input)
		return cmd
	}
	c.mustRefuse(withInput(value, "put", "large", "--stdin"), exitUsage, "over the limit of 1048576")
	for i, p := range c.nodes {
		c.stop(i)
		p.program, p.env = binary, []string{"QUORATE_SIZE_LIMIT=4MiB"}
		c.start(i)
		c.waitReady(i)
	}
	c.must(withInput(value, "put", "large", "--stdin").Run())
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
}

// Followers and leaders of both releases forward and serve calls with a trace and without one.
func TestUpgrade_TracedCalls(t *testing.T) {
	old := testkit.PreviousRelease(t).Program(t)
	c := newCluster(t, settings{programs: []string{old, binary, binary}, resp: true})
	traced := quorate.WithTraceParent(testkit.Context(t), "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
	var want int64
	for leader := range 2 {
		c.mustRun(binary, "members", "make-leader", c.nodes[leader].config.Peer)
		for _, p := range c.nodes {
			db, err := goclient.Open(kv.Service, goclient.Config{Addrs: []string{p.config.RESP}, Dial: only(p.config.RESP)})
			c.must(err)
			defer db.Close()
			for _, ctx := range []context.Context{traced, testkit.Context(t)} {
				for _, wait := range []time.Duration{0, time.Second} {
					want++
					if got, err := quorate.Do(ctx, db, kv.Inc{Key: "hits"}, quorate.Wait(wait)); got != want || err != nil {
						t.Fatalf("through node %d to node %d: got %d, %v; want %d", p.index, leader, got, err, want)
					}
				}
			}
		}
	}
}

// only returns a dialer with which a client cannot move to another node.
func only(addr string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
}
