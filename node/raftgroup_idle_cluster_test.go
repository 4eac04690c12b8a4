package node_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// The tests of a cluster with few calls. Their times are virtual.

func TestNewCluster_WritesBeforeAnElectionTimeout(t *testing.T) {
	for _, size := range []int{2, 3, 4, 5} {
		inBubble(t, func(t *testing.T) {
			began := time.Now()
			c := startCluster(t, size)
			defer c.close()
			c.inc(0, "n")
			if took := time.Since(began); took > 500*time.Millisecond {
				t.Errorf("%d nodes took %v until their first write", size, took)
			}
		})
	}
}

// The fourth member has no vote. The pauses find the pipelines busy, about to rest, and at rest.
func TestCommit_ReachesEachMemberInOneMessageDelay(t *testing.T) {
	for _, delay := range []time.Duration{100 * time.Microsecond, 10 * time.Millisecond} {
		inBubble(t, func(t *testing.T) {
			c := startCluster(t, 4)
			defer c.close()
			leader := c.leader()
			for i := range c.nodes {
				c.net.Delay(host(leader), host(i), func() time.Duration { return delay })
			}
			for _, pause := range []time.Duration{3 * time.Second, 0, 70 * time.Millisecond, 300 * time.Millisecond} {
				time.Sleep(pause)
				began := time.Now()
				c.inc(leader, "n")
				revision, _ := c.nodes[leader].AwaitRevision(t.Context(), 0)
				for i, n := range c.nodes {
					if _, err := n.AwaitRevision(t.Context(), revision); err != nil || time.Since(began) > 2*delay {
						t.Errorf("after a pause of %v, node %d has the write after %v instead of two delays of %v: %v", pause, i, time.Since(began), delay, err)
					}
				}
			}
		})
	}
}

func TestIdleCluster_SendsLittle(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader := c.leader()
		c.inc(leader, "n")
		time.Sleep(15 * time.Second)
		before, _ := c.net.Traffic(host(leader))
		time.Sleep(20 * time.Second)
		// The heartbeats take 800 bytes a second, and an append after each CommitTimeout would take 1,600.
		if sent, _ := c.net.Traffic(host(leader)); sent == before || (sent-before)/20 > 2200 {
			t.Errorf("an idle leader sends %d bytes a second", (sent-before)/20)
		}
	})
}

// The timeouts differ while an operator changes them node by node.
func TestIdleLeader_WithALongerTimeout_KeepsItsFollowers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(i int, config *node.Config) {
			config.Name = host(i)
			config.ElectionTimeout = []time.Duration{10 * time.Second, 300 * time.Millisecond, 300 * time.Millisecond}[i]
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		c.makeLeader(0)
		term := c.nodes[0].Status(t.Context()).Term
		time.Sleep(30 * time.Second)
		if now := c.nodes[0].Status(t.Context()).Term; now != term {
			t.Errorf("the term has risen from %d to %d", term, now)
		}
	})
}

// withSlowFollower runs a test with a follower whose syncs take a time, so that the leader's replies overtake its log.
func withSlowFollower(t *testing.T, sync time.Duration, test func(c *cluster, follower int)) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		var slow [3]atomic.Bool
		c.change = func(i int, config *node.Config) {
			platform.Of(config).FS = errorfs.Wrap(c.disks[i], errorfs.InjectorFunc(func(op errorfs.Op) error {
				if slow[i].Load() && op.Kind == errorfs.OpFileWriteAt {
					time.Sleep(sync)
				}
				return nil
			}))
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		follower := c.follower()
		c.inc(follower, "n")
		c.read(follower, "n")
		slow[follower].Store(true)
		test(c, follower)
	})
}

func TestStaleRead_SeesWhatItsNodeHasAcknowledged(t *testing.T) {
	stale := quorate.Stale(time.Hour)
	writes := map[string]func(context.Context, *node.Node, quorate.Value) error{
		"command": func(ctx context.Context, n *node.Node, value quorate.Value) error {
			_, err := quorate.Do(ctx, n, kv.Put{Key: "n", Value: value})
			return err
		},
		"waiting command": func(ctx context.Context, n *node.Node, value quorate.Value) error {
			_, err := quorate.Do(ctx, n, kv.Put{Key: "n", Value: value}, quorate.Wait(time.Second))
			return err
		},
		"Update": func(ctx context.Context, n *node.Node, value quorate.Value) error {
			return n.Update(ctx, func(tx *quorate.Tx) error {
				_, err := kv.Put{Key: "n", Value: value}.Apply(tx)
				return err
			})
		},
	}
	reads := map[string]func(context.Context, *node.Node) (quorate.Value, error){
		"query": func(ctx context.Context, n *node.Node) (quorate.Value, error) {
			return quorate.Ask(ctx, n, kv.Get{Key: "n"}, stale)
		},
		"View": func(ctx context.Context, n *node.Node) (value quorate.Value, err error) {
			err = n.View(ctx, func(view *quorate.View) (err error) {
				value, err = kv.Get{Key: "n"}.Read(view)
				return err
			}, stale)
			return value, err
		},
	}
	for _, sync := range []time.Duration{20 * time.Millisecond, 400 * time.Millisecond} { // the leader answers a query instead
		withSlowFollower(t, sync, func(c *cluster, follower int) {
			n, want := c.nodes[follower], int64(1)
			for writeName, write := range writes {
				for readName, read := range reads {
					want++
					if err := write(c.t.Context(), n, values.Int(want)); err != nil {
						c.t.Fatal(err)
					}
					if got, err := read(c.t.Context(), n); err != nil || got.Int() != want {
						c.t.Errorf("syncs of %v: a %s after a %s has missed it: %v, %v", sync, readName, writeName, got, err)
					}
				}
			}
		})
	}
}

func TestStaleRead_DoesNotWaitForOtherNodesWrites(t *testing.T) {
	withSlowFollower(t, 900*time.Millisecond, func(c *cluster, follower int) {
		c.inc(c.leader(), "n")
		c.read(follower, "n") // the leader answers it
		began := time.Now()
		if _, err := quorate.Ask(c.t.Context(), c.nodes[follower], kv.Get{Key: "n"}, quorate.Stale(time.Hour)); err != nil || time.Since(began) > 0 {
			c.t.Errorf("the read took %v: %v", time.Since(began), err)
		}
	})
}

func TestStaleRead_CutOffAfterItsWrite_IsAnswered(t *testing.T) {
	withSlowFollower(t, 400*time.Millisecond, func(c *cluster, follower int) {
		for range 10 { // more than the leader sends ahead
			c.inc(follower, "n")
		}
		c.isolate(follower)
		defer c.heal()
		if got, err := quorate.Ask(c.t.Context(), c.nodes[follower], kv.Get{Key: "n"}, quorate.Stale(time.Hour)); err != nil || got.Int() > 10 {
			c.t.Errorf("got %v, %v; want an older value", got, err)
		}
	})
}
