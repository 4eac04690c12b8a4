package node_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// Callers increment a counter through a follower, in calls without an id, while the leader is lost.
// Each increment is answered, and gets its own number.
func TestForward_LeaderLost_CallsWithoutAnIDAreAnswered(t *testing.T) {
	testkit.Concurrent(t)
	for name, lose := range map[string]func(c *cluster, leader int){
		"killed": func(c *cluster, leader int) {
			c.isolate(leader)
			for i := range c.nodes {
				c.net.Break(host(leader), host(i))
			}
		},
		"cut off": (*cluster).isolate,
		// Its replies are lost and its entries are not: some calls are committed.
		"replies lost": func(c *cluster, leader int) {
			for i := range c.nodes {
				c.net.CutOneWay(host(leader), host(i))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				const callers, each = 8, 40
				c := startCluster(t, 3)
				defer c.close()
				c.spread(200 * time.Microsecond)
				leader, through := c.routed()
				var mu sync.Mutex
				var got []int64
				var calling sync.WaitGroup
				for range callers {
					calling.Go(func() {
						for range each {
							r := c.nodes[through].Execute(t.Context(), unrepeated(t, kv.Inc{Key: "hits"}))[0]
							if r.Err != nil {
								t.Error(r.Err)
								continue
							}
							mu.Lock()
							got = append(got, r.Value.Int())
							mu.Unlock()
						}
					})
				}
				time.Sleep(7 * time.Millisecond)
				lose(c, leader)
				time.Sleep(4 * time.Second)
				c.heal()
				calling.Wait()
				slices.Sort(got)
				for i, n := range got {
					if n != int64(i+3) {
						t.Fatalf("of %d increments, number %d returned %d", len(got), i+1, n)
					}
				}
				c.converged()
			})
		})
	}
}

// Calls of one slice have taken effect, their replies are lost, and then their leader is.
func TestForward_LeaderLost_SliceKeepsItsReplies(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, through := c.routed()
		calls := unrepeated(t, kv.Inc{Key: "hits"}, kv.Inc{Key: "hits"}, kv.Get{Key: "hits"}, kv.Inc{Key: "hits"})
		calls[1].ID = "second"
		c.net.CutOneWay(host(leader), host(through))
		var calling sync.WaitGroup
		calling.Go(func() {
			for i, r := range c.nodes[through].Execute(t.Context(), calls) {
				if want := []int64{3, 4, 4, 5}[i]; r.Err != nil || r.Value.Int() != want {
					t.Errorf("call %d returned %v, %v; want %d", i, r.Value, r.Err, want)
				}
			}
		})
		time.Sleep(20 * time.Millisecond)
		c.isolate(leader)
		calling.Wait()
		if got := c.read(through, "hits"); got != 5 {
			t.Errorf("the counter is %d, want 5", got)
		}
		c.heal()
	})
}

// fatal is a command that ends its leader.
type fatal struct{}

// executing is how often fatal was executed.
var executing atomic.Int64

func (fatal) Apply(*quorate.Tx) (int64, error) {
	executing.Add(1)
	time.Sleep(500 * time.Millisecond)
	return 0, nil
}

func TestForward_CallThatEndsItsLeader_IsNotSentToAThird(t *testing.T) {
	testkit.Concurrent(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.service = quorate.Define("mortal", kv.Service, quorate.Write[fatal]("FATAL", ""))
		const through = 4 // never leads
		c.change = func(i int, config *node.Config) {
			if i == through {
				config.ElectionTimeout = 10 * time.Second
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		defer c.close()
		c.ready()
		for c.leader() == through {
			c.nodes[through].TransferLeadership(t.Context())
		}
		c.inc(through, "hits")
		call, err := c.service.Call(fatal{})
		if err != nil {
			t.Fatal(err)
		}
		bridge.Raw(&call).Once = false
		executing.Store(0)
		var calling sync.WaitGroup
		calling.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			r := c.nodes[through].Execute(ctx, []quorate.Call{call})[0]
			if quorate.CodeOf(r.Err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(r.Err) {
				t.Errorf("err = %v, outcome unknown = %v", r.Err, quorate.OutcomeUnknown(r.Err))
			}
		})
		for n := range int64(2) {
			for executing.Load() == n {
				time.Sleep(time.Millisecond)
			}
			c.isolate(c.follows(through))
		}
		calling.Wait()
		if got := c.read(through, "hits"); got != 1 || executing.Load() != 2 {
			t.Errorf("it was executed %d times, and the counter is %d; want 2 and 1", executing.Load(), got)
		}
		c.heal()
	})
}

// follows returns the leader that a node knows.
func (c *cluster) follows(i int) int {
	return slices.Index(c.addrs(), c.nodes[i].Status(c.t.Context()).LeaderPeer)
}
