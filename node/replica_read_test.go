package node_test

import (
	"context"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// getAged reads a counter that may be stale by up to tolerated.
func (c *cluster) getAged(i int, key string, tolerated time.Duration) quorate.Reply {
	c.t.Helper()
	call := mustCalls(c.t, kv.Get{Key: kv.Key(key)})
	call[0].StaleMax = time.Duration(tolerated)
	return c.nodes[i].Execute(c.t.Context(), call)[0]
}

func TestRead_OnAFollower_IsLinearizable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		follower := c.follower()
		for i := range 300 {
			want := c.inc(i%3, "hits")
			began := time.Now()
			if got := c.read(follower, "hits"); got != want {
				t.Fatalf("the follower returned %d after %d was acknowledged", got, want)
			}
			// This network has no latency, so any time is spent waiting.
			if took := time.Since(began); took > 0 {
				t.Fatalf("read %d waited %v for an index that the leader had confirmed", i, took)
			}
		}
	})
}

func TestRead_OnAFollower_CostsOneSmallReply(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		var received [3]atomic.Int64
		c.change = func(i int, config *node.Config) {
			dial := config.Dial
			config.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := dial(ctx, addr)
				return countedConn{conn, &received[i]}, err
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		defer c.close()
		c.ready()
		const size, readers = 100 << 10, 200
		put := kv.Put{Key: "large", Value: values.Bytes(strings.Repeat("x", size))}
		if _, err := quorate.Do(t.Context(), c.nodes[0], put); err != nil {
			t.Fatal(err)
		}
		follower := c.follower()
		time.Sleep(15 * time.Second) // the members have found each other, and look again a minute later
		before := received[follower].Load()
		var reading sync.WaitGroup
		for range readers {
			reading.Go(func() {
				if v, err := quorate.Ask(t.Context(), c.nodes[follower], kv.Get{Key: "large"}); err != nil || len(v.String()) != size {
					t.Errorf("got %d bytes, %v", len(v.String()), err)
				}
			})
		}
		reading.Wait()
		// The connections that it dials carry the replies to its requests: none has the value, and most
		// readers share one.
		if got := received[follower].Load() - before; got == 0 || got > readers*100 {
			t.Errorf("%d reads of %d bytes received %d bytes from other nodes", readers, size, got)
		}
	})
}

type countedConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

// last is an empty table.
var last = quorate.NewTable[string, string]("last")

// Last returns the value of a key.
type Last struct{}

func (Last) Read(view *quorate.View) (string, error) {
	value, _ := last.Get(view, "slow")
	return value, nil
}

// Lazy is Last with a delay after the read.
type Lazy struct{}

func (Lazy) Read(view *quorate.View) (string, error) {
	value, _ := last.Get(view, "slow")
	time.Sleep(100 * time.Millisecond)
	return value, nil
}

func TestRead_Stale_AgeOfTheStateRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		service := quorate.Define("slow", last, quorate.Read[Last]("LAST", ""), quorate.Read[Lazy]("LAZY", ""))
		n, err := node.Start(service, newCluster(t, 1).config(0))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close(t.Context())
		look := func() {
			if _, err := quorate.Ask(t.Context(), n, Last{}); err != nil {
				t.Error(err)
			}
		}
		look()
		lazy := mustCallsOf(t, service, Lazy{})
		lazy[0].StaleMax = time.Duration(time.Minute)
		// During the read, the node confirms a later state.
		time.AfterFunc(50*time.Millisecond, look)
		if r := n.Execute(t.Context(), lazy)[0]; r.Err != nil || r.Age < 100*time.Millisecond {
			t.Errorf("100ms after the read, the age is %v, %v", r.Age, r.Err)
		}
	})
}

func TestRead_OnALaggingNode_IsForwarded(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		slow := make([]atomic.Bool, 3)
		for i := range c.nodes {
			c.disks[i] = errorfs.Wrap(c.disks[i], errorfs.InjectorFunc(func(op errorfs.Op) error {
				if slow[i].Load() && strings.Contains(op.Path, "wal") && (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) {
					time.Sleep(time.Second)
				}
				return nil
			}))
			c.start(i)
		}
		defer c.close()
		c.ready()
		lagging := c.follower()
		slow[lagging].Store(true)
		c.inc(c.leader(), "hits")
		began := time.Now()
		if got := c.read(lagging, "hits"); got != 1 {
			t.Errorf("the follower returned %d, want 1", got)
		}
		if took := time.Since(began); took > 500*time.Millisecond {
			t.Errorf("the read took %v", took)
		}
		slow[lagging].Store(false)
	})
}

func TestRead_Stale_HasAnAgeAndALimit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		alone := c.follower()
		// Virtual time stands still during the write, so a state that was confirmed before it may have age 0.
		time.Sleep(time.Millisecond)
		if r := c.getAged(alone, "hits", time.Nanosecond); r.Err != nil || r.Value.Int() != 1 || r.Age != 0 {
			t.Errorf("connected, it returned %d, age %v, %v", r.Value.Int(), r.Age, r.Err)
		}
		c.isolate(alone)
		time.Sleep(3 * time.Second) // the others may have elected another leader by now
		other := (alone + 1) % 3
		if c.inc(other, "hits") != 2 {
			t.Error("the other nodes do not count")
		}
		r := c.getAged(alone, "hits", 10*time.Second)
		if r.Err != nil || r.Value.Int() != 1 || r.Age < 3*time.Second || r.Age > 5*time.Second {
			t.Errorf("isolated for 3s or more, it returned %d, age %v, %v", r.Value.Int(), r.Age, r.Err)
		}
		if r := c.getAged(alone, "hits", time.Second); quorate.CodeOf(r.Err) != quorate.CodeTooStale || quorate.OutcomeUnknown(r.Err) {
			t.Errorf("with a limit of 1s it returned %d, age %v, %v", r.Value.Int(), r.Age, r.Err)
		}
		if c.read(other, "hits") != 2 {
			t.Error("the other nodes lost the second increment")
		}
		c.heal()
		time.Sleep(3 * time.Second)
		if r := c.getAged(alone, "hits", time.Millisecond); r.Err != nil || r.Value.Int() != 2 || r.Age > time.Millisecond {
			t.Errorf("connected again, it returned %d, age %v, %v", r.Value.Int(), r.Age, r.Err)
		}
	})
}

// No node has served a read before the majority is lost.
func TestRead_Stale_WithoutMajority(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		time.Sleep(10 * time.Second)
		left := c.follower()
		for i := range 3 {
			if i != left {
				c.stop(i)
			}
		}
		time.Sleep(30 * time.Minute)
		if r := c.getAged(left, "hits", time.Hour); r.Err != nil || r.Value.Int() != 1 || r.Age < 30*time.Minute || r.Age > 31*time.Minute {
			t.Errorf("it returned %d, age %v, %v", r.Value.Int(), r.Age, r.Err)
		}
	})
}

// On an isolated node, a stale view shows an older state immediately, or fails with too_stale.
func TestView_Stale_OnAnIsolatedNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		alone, other := c.follower(), c.leader()
		view := func(options ...quorate.Option) (hits int64, took time.Duration, err error) {
			began := time.Now()
			err = c.nodes[alone].View(t.Context(), func(view *quorate.View) error {
				value, err := kv.Get{Key: "hits"}.Read(view)
				hits = value.Int()
				return err
			}, options...)
			return hits, time.Since(began), err
		}
		if hits, _, err := view(); hits != 1 || err != nil {
			t.Fatalf("connected, it shows %d, %v", hits, err)
		}
		c.isolate(alone)
		time.Sleep(3 * time.Second)
		c.inc(other, "hits")
		if hits, took, err := view(quorate.Stale(time.Minute)); hits != 1 || err != nil || took > 0 {
			t.Errorf("isolated for 3s, it shows %d, %v, after %v", hits, err, took)
		}
		if hits, took, err := view(quorate.Stale(time.Second)); quorate.CodeOf(err) != quorate.CodeTooStale {
			t.Errorf("with a limit of 1s it shows %d, %v, after %v", hits, err, took)
		}
		if hits, _, err := view(); quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("a linearizable view shows %d, %v", hits, err)
		}
		c.heal()
		time.Sleep(3 * time.Second)
		if hits, _, err := view(quorate.Stale(time.Second)); hits != 2 || err != nil {
			t.Errorf("connected again, it shows %d, %v", hits, err)
		}
	})
}

func TestRead_Stale_OnAnIsolatedLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		alone := c.leader()
		c.read(alone, "hits")
		c.isolate(alone)
		time.Sleep(100 * time.Millisecond) // it still considers itself the leader
		if r := c.getAged(alone, "hits", 50*time.Millisecond); quorate.CodeOf(r.Err) != quorate.CodeTooStale {
			t.Errorf("got %d, age %v, %v; want too_stale", r.Value.Int(), r.Age, r.Err)
		}
		if r := c.getAged(alone, "hits", time.Minute); r.Err != nil || r.Age < 100*time.Millisecond {
			t.Errorf("got age %v, %v", r.Age, r.Err)
		}
	})
}

// All nodes lose power, and one comes back. Its state is at most two minutes older than the crash, and says so.
func TestRead_Stale_AfterARestartWithoutALeader(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		for i := range c.nodes {
			c.disks[i] = vfs.NewCrashableMem()
			c.start(i)
		}
		c.ready()
		alone := c.follower()
		c.inc(0, "hits")
		time.Sleep(3 * time.Minute)
		c.inc(0, "hits")
		c.crash(rand.New(rand.NewPCG(1, 2)), 0, 1, 2)
		c.start(alone)
		time.Sleep(time.Minute)
		r := c.getAged(alone, "hits", time.Hour)
		if r.Err != nil || r.Value.Int() != 1 || r.Age < 4*time.Minute || r.Age > 5*time.Minute {
			t.Errorf("it returned %d, age %v, %v", r.Value.Int(), r.Age, r.Err)
		}
		if r = c.getAged(alone, "hits", 3*time.Minute); quorate.CodeOf(r.Err) != quorate.CodeTooStale {
			t.Errorf("with a limit of 3 minutes it returned %d, age %v, %v", r.Value.Int(), r.Age, r.Err)
		}
	})
}

// mustReadStale checks that a query and a view with an age of 100 ms, which begin now, see a value of the counter "hits".
func (c *cluster) mustReadStale(i int, want int64) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	const tolerated = 100 * time.Millisecond
	var both sync.WaitGroup
	both.Go(func() {
		calls := mustCalls(c.t, kv.Get{Key: "hits"})
		calls[0].StaleMax = tolerated
		if r := c.nodes[i].Execute(ctx, calls)[0]; r.Err != nil || r.Value.Int() != want || r.Age > tolerated {
			c.t.Errorf("the query returned %d, age %v, %v", r.Value.Int(), r.Age, r.Err)
		}
	})
	var value quorate.Value
	err := c.nodes[i].View(ctx, func(view *quorate.View) (err error) {
		value, err = kv.Get{Key: "hits"}.Read(view)
		return err
	}, quorate.Stale(tolerated))
	if err != nil || value.Int() != want {
		c.t.Errorf("the view shows %v, %v", value, err)
	}
	both.Wait()
}

func TestRead_Stale_OnALaggingNode_IsLinearizable(t *testing.T) {
	withSlowFollower(t, 900*time.Millisecond, func(c *cluster, follower int) {
		time.Sleep(200 * time.Millisecond)
		c.mustReadStale(follower, c.inc(c.leader(), "hits"))
	})
}

func TestRead_Stale_OutlastsAnOutage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		for _, pick := range []func() int{c.follower, c.leader} {
			alone := pick()
			hits := c.inc(alone, "hits")
			c.isolate(alone)
			time.Sleep(200 * time.Millisecond)
			time.AfterFunc(8*time.Second, c.heal)
			c.mustReadStale(alone, hits)
		}
	})
}

// No state was flushed yet. An empty state is as old as the cluster.
func TestRead_Stale_AfterACrashOfANewCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		for i := range c.nodes {
			c.disks[i] = vfs.NewCrashableMem()
			c.start(i)
		}
		c.ready()
		time.Sleep(time.Second)
		began := time.Now()
		c.inc(0, "hits")
		time.Sleep(time.Second)
		c.crash(rand.New(rand.NewPCG(1, 2)), 0, 1, 2)
		for i := range c.nodes {
			c.start(i)
			time.Sleep(time.Second)
			if r := c.getAged(i, "hits", time.Hour); quorate.CodeOf(r.Err) != quorate.CodeNotFound || r.Age < time.Since(began) {
				t.Errorf("n%d returned %v, age %v, %v", i, r.Value, r.Age, r.Err)
			}
			c.stop(i)
		}
	})
}

func TestRead_Stale_TheStrictestCallDecides(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		alone := c.follower()
		c.read(alone, "hits")
		c.isolate(alone)
		time.Sleep(time.Second)
		calls := mustCalls(t, kv.Get{Key: "hits"}, kv.Get{Key: "hits"})
		calls[0].StaleMax = time.Duration(time.Hour)
		for i, r := range c.nodes[alone].Execute(t.Context(), calls) {
			if quorate.CodeOf(r.Err) != quorate.CodeUnavailable {
				t.Errorf("in a slice with a linearizable read, read %d returned %v", i, r.Err)
			}
		}
		calls[1].StaleMax = time.Duration(time.Minute)
		for i, r := range c.nodes[alone].Execute(t.Context(), calls) {
			if r.Err != nil || r.Age < time.Second {
				t.Errorf("read %d returned age %v, %v", i, r.Age, r.Err)
			}
		}
	})
}
