package node_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// dawdle takes some time on the leader.
type dawdle struct{ For time.Duration }

func (d dawdle) Apply(tx *quorate.Tx) (int64, error) {
	time.Sleep(d.For)
	return quorate.DoIn(tx, kv.Inc{Key: "dawdled"})
}

// Beside another caller, slow calls through each node become slower, but none fails within the default timeout.
func TestThrottle_SlowCallsAreRetried(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.service = quorate.Define("kv", kv.Service, quorate.Write[dawdle]("DAWDLE", ""))
		for i := range 3 {
			c.start(i)
		}
		c.ready()
		const length, each = 30 * time.Second, 50 * time.Millisecond
		end := time.Now().Add(length)
		var callers sync.WaitGroup
		repeat := func(on int, caller string, command quorate.Command[int64]) {
			callers.Go(func() {
				for ctx := quorate.WithCaller(context.Background(), caller); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
					if _, err := quorate.Do(ctx, c.nodes[on], command); err != nil {
						t.Errorf("%s through node %d: %v", caller, on, err)
						return
					}
				}
			})
		}
		repeat(0, "polite", kv.Inc{Key: "hits"})
		for i := range 6 {
			repeat(i%3, "loader", dawdle{each})
		}
		callers.Wait()
		if used := time.Duration(c.read(0, "dawdled")) * each; used < length/10 || used > length/3 {
			t.Errorf("the slow calls have taken %v of %v", used, length)
		}
	})
}

// duringAPause runs a test on the leader and on a follower, after slow has earned its caller a pause on the leader.
func duringAPause(t *testing.T, slow func(context.Context, *node.Node) error, test func(ctx context.Context, t *testing.T, n *node.Node)) {
	for role, find := range map[string]func(*cluster) int{"leader": (*cluster).leader, "follower": (*cluster).follower} {
		t.Run(role, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3)
				defer c.close()
				c.service = quorate.Define("kv", kv.Service, quorate.Write[dawdle]("DAWDLE", ""))
				for i := range 3 {
					c.start(i)
				}
				c.ready()
				leader, through := c.nodes[c.leader()], c.nodes[find(c)]
				if _, err := quorate.Do(quorate.WithCaller(t.Context(), "polite"), leader, kv.Inc{Key: "hits"}); err != nil {
					t.Fatal(err)
				}
				ctx := quorate.WithCaller(t.Context(), "loader")
				if err := slow(ctx, leader); err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				test(ctx, t, through)
				if waited := time.Since(began); waited < 2*time.Second {
					t.Errorf("the caller was paused for only %v", waited)
				}
			})
		})
	}
}

func TestThrottle_UpdateIsRetried(t *testing.T) {
	add := func(ctx context.Context, n *node.Node, took time.Duration) (sum int64, err error) {
		err = n.Update(ctx, func(tx *quorate.Tx) (err error) {
			sum, err = dawdle{took}.Apply(tx)
			return err
		})
		return sum, err
	}
	slow := func(ctx context.Context, n *node.Node) error {
		_, err := add(ctx, n, 800*time.Millisecond)
		return err
	}
	duringAPause(t, slow, func(ctx context.Context, t *testing.T, n *node.Node) {
		if sum, err := add(ctx, n, 0); sum != 2 || err != nil {
			t.Errorf("got %d, %v, want 2", sum, err)
		}
	})
}

// The calls behind a throttled call wait with it, although their own operation is not slow.
func TestThrottle_BatchKeepsItsOrder(t *testing.T) {
	slow := func(ctx context.Context, n *node.Node) error {
		_, err := quorate.Do(ctx, n, dawdle{800 * time.Millisecond})
		return err
	}
	duringAPause(t, slow, func(ctx context.Context, t *testing.T, n *node.Node) {
		var calls []quorate.Call
		for _, words := range [][]string{{"INC", "dawdled"}, {"DAWDLE", "0"}, {"INC", "dawdled"}, {"INC", "dawdled"}} {
			calls = append(calls, bridge.Wire{Name: words[0], Args: [][]byte{[]byte(words[1])}, Caller: "loader"}.Call())
		}
		for i, reply := range n.Execute(ctx, calls) {
			if want := values.Int(int64(i + 2)); reply.Err != nil || !reply.Value.Equal(want) {
				t.Errorf("call %d: got %v, %v, want %v", i, reply.Value, reply.Err, want)
			}
		}
	})
}
