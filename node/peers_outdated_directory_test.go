package node_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// copyOf returns a copy of a disk in its current state.
func copyOf(disk vfs.FS) *vfs.MemFS {
	return disk.(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
}

// startCopyable is startCluster with disks that copyOf can copy.
func startCopyable(t *testing.T, n int) *cluster {
	t.Helper()
	c := newCluster(t, n)
	for i := range n {
		c.disks[i] = vfs.NewCrashableMem()
		c.start(i)
	}
	c.ready()
	return c
}

// outdated waits until a node has stopped because its disk is an older copy.
func (c *cluster) outdated(i int, want string) {
	c.t.Helper()
	stopped(c.t, c.nodes[i], want)
	if err := c.nodes[i].Err(); !errors.Is(err, node.ErrOutdated) {
		c.t.Errorf("node %d stopped with %v, want ErrOutdated", i, err)
	}
	c.nodes[i] = nil
}

// TestOutdated_OlderCopy_IsRefused covers each way to detect an older copy. The error says to
// restore the newest directory, and that works.
func TestOutdated_OlderCopy_IsRefused(t *testing.T) {
	testkit.Long(t)
	for _, tt := range []struct {
		name   string
		starts int  // of the node after the copy was made
		more   int  // starts on the copy while the node is isolated
		runs   bool // whether the copy is made while the node runs
		want   string
	}{
		{"one start ago", 1, 0, false, "which its data directory does not contain"},
		{"three starts ago", 3, 0, false, "its last known start was 4, but it now reports 2"},
		{"one start ago, and started alone since", 1, 3, false, "which its data directory does not contain"},
		{"of the same start", 0, 0, true, "its log had entry"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				const old = 0
				c := startCopyable(t, 3)
				defer c.close()
				c.inc(1, "hits")
				if !tt.runs {
					c.stop(old)
				}
				older := copyOf(c.disks[old])
				for range tt.starts {
					c.start(old)
					c.ready()
					c.stop(old)
				}
				for range 3 {
					c.inc(1, "hits")
				}
				if tt.runs {
					c.converged()
					c.stop(old)
				}
				newest := c.disks[old]
				c.disks[old] = older
				c.isolate(old)
				for range tt.more {
					c.start(old)
					time.Sleep(5 * time.Second)
					c.stop(old)
				}
				c.heal()
				c.start(old)
				c.outdated(old, tt.want)

				c.disks[old] = newest
				c.start(old)
				c.ready()
				if got := c.inc(old, "hits"); got != 5 {
					t.Errorf("through node %d the counter is %d, want 5", old, got)
				}
			})
		})
	}
}

// The member that remembers the newer state restarts before the older copy returns.
func TestOutdated_AfterARestart_IsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const old = 0
		c := startCopyable(t, 3)
		defer c.close()
		c.stop(old)
		older := copyOf(c.disks[old])
		c.start(old)
		c.ready()
		for i := range c.nodes {
			c.stop(i)
		}
		c.disks[old] = older
		for i := range c.nodes {
			c.start(i)
		}
		c.outdated(old, "which its data directory does not contain")
		c.inc(1, "hits")
	})
}

// TestOutdated_OtherCopies_AreAccepted covers restarts (more than a node can list), power failures,
// failed starts, and copies of all disks made within seconds of each other.
func TestOutdated_OtherCopies_AreAccepted(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCopyable(t, 3)
		defer c.close()
		hits := int64(0)
		count := func() {
			t.Helper()
			c.ready()
			hits++
			if got := c.inc(int(hits)%3, "hits"); got != hits {
				t.Fatalf("the counter is %d, want %d", got, hits)
			}
		}
		c.stop(2) // it misses the starts of the others
		for i := range 20 {
			if i%2 == 0 {
				c.stop(0)
			} else { // power failure
				lost := c.disks[0].(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{})
				_ = c.nodes[0].Close(ended())
				c.disks[0] = lost
			}
			listener, err := c.net.Listen(addr(0))
			if err != nil {
				t.Fatal(err)
			}
			refused(t, c, kv.Service, c.config(0), "open peer port")
			if err := listener.Close(); err != nil {
				t.Fatal(err)
			}
			c.start(0)
			c.ready()
		}
		c.start(2)
		count()

		for range 5 {
			var copies []vfs.FS
			for i := range c.nodes {
				copies = append(copies, copyOf(c.disks[i]))
				count()
				time.Sleep(10 * time.Second)
			}
			for i := range c.nodes {
				c.stop(i)
			}
			c.disks = copies
			for i := range c.nodes {
				c.start(i)
			}
			c.ready()
			hits = c.read(0, "hits")
			count()
		}
	})
}

// A follower is ahead of a leader that lost entries. It must stop at the first read, before the
// leader's first append.
func TestRead_AheadOfTheLeader_StopsTheNode(t *testing.T) {
	testkit.Long(t)
	const setupsMax = 20
	for range setupsMax {
		checked := false
		inBubble(t, func(t *testing.T) { checked = readAheadOfTheLeader(t) })
		if checked || t.Failed() {
			return
		}
	}
	t.Fatalf("in none of %d setups did the node follow the leader that lost entries", setupsMax)
}

// readAheadOfTheLeader returns false if the setup failed: a node that campaigned before it was closed
// may return with a newer term, and then does not follow the leader.
func readAheadOfTheLeader(t *testing.T) (checked bool) {
	const has, old, missed = 0, 1, 2
	c := startCopyable(t, 3)
	defer c.close()
	var deaf silence
	c.change = func(i int, config *node.Config) {
		if i != has {
			config.Dial = deaf.to(addr(has), config.Dial)
		}
	}
	c.stop(missed)
	c.stop(old)
	yesterday := copyOf(c.disks[old])
	c.start(old)
	c.ready()
	for range 5 {
		c.inc(has, "hits")
	}
	c.stop(old)
	c.stop(has)
	c.disks[old] = yesterday
	for i := range c.nodes {
		if err := c.disks[i].Remove("data/members.json"); err != nil {
			t.Fatal(err)
		}
	}
	c.start(old)
	c.start(missed)
	c.ready()
	deaf.begin()
	c.start(has)
	for range 100 {
		v, err := quorate.Ask(t.Context(), c.nodes[has], kv.Get{Key: "hits"})
		if err == nil && c.nodes[has].Status(t.Context()).Role == node.Leader {
			return false // its newer term has deposed the leader, and it has won the election
		}
		if err == nil {
			t.Fatalf("node %d returned %v, which the leader does not have", has, v)
		}
		if c.nodes[has].Err() != nil {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	if c.nodes[has].Status(t.Context()).Term > c.nodes[old].Status(t.Context()).Term {
		return false
	}
	stopped(t, c.nodes[has], "the leader does not have entry")
	if err := c.nodes[has].Err(); !errors.Is(err, node.ErrPermanent) {
		t.Errorf("a supervisor would restart the node after: %v", err)
	}
	c.nodes[has] = nil
	return true
}

// ended returns a canceled context.
func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// silence breaks the log connections to an address once begin is called. Other connections work.
type silence struct{ begun atomic.Bool }

func (s *silence) begin() { s.begun.Store(true) }

func (s *silence) to(addr string, dial func(context.Context, string) (net.Conn, error)) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := dial(ctx, to)
		if err == nil && to == addr {
			conn = &silentConn{conn, s}
		}
		return conn, err
	}
}

type silentConn struct {
	net.Conn
	silence *silence
}

// Write finds the connection class in the preamble, which is written first.
func (c *silentConn) Write(b []byte) (int, error) {
	if c.silence.begun.Load() && len(b) > 5 && string(b[:4]) == "QRT1" && transport.Class(b[5]) == transport.Log {
		return 0, errors.New("the connection is broken")
	}
	return c.Conn.Write(b)
}

func TestOutdated_CopyFromBeforeJoining_IsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 2)
		defer c.close()
		joining(c)
		c.start(0)
		c.ready()
		c.disks[1] = vfs.NewCrashableMem()
		c.isolate(1)
		c.start(1)
		time.Sleep(time.Second)
		older := copyOf(c.disks[1])
		c.heal()
		c.ready()
		c.voters(2, 0)
		c.stop(1)
		c.disks[1] = older
		c.start(1)
		c.outdated(1, "delete it")
	})
}
