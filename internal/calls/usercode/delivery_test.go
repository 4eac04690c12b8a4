package usercode_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
)

// One crash is an ordinary failover. A call that crashes every node reaches two.
var crashTests = []struct {
	fatalRuns int64
	want      quorate.Code
}{{1, ""}, {9, quorate.CodePanicked}}

func TestClient_FatalCall_ReachesTwoNodes(t *testing.T) {
	for _, option := range []quorate.Option{quorate.Stale(time.Hour), quorate.Wait(time.Minute)} {
		for _, test := range crashTests {
			withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
				var runs atomic.Int64
				c.read = func(*quorate.View) error { return nil }
				c.received = func(i int) {
					if runs.Add(1) <= test.fatalRuns {
						c.crash(i)
					}
				}
				wantCode(t, errorOf(quorate.Ask(within(t, time.Minute), c.client, query{}, option)), test.want)
				if test.want != "" && runs.Load() != 2 {
					t.Errorf("%d nodes have crashed", runs.Load())
				}
			})
		}
	}
}

func TestClient_ResetConnections_AreNoCrashes(t *testing.T) {
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		var runs atomic.Int64
		c.received = func(i int) {
			if runs.Add(1) <= 6 {
				c.net.Break("c", fmt.Sprint("n", i))
			}
		}
		c.must(errorOf(quorate.Do(within(t, time.Minute), c.client, add{})))
	})
}

func TestFollower_FatalCall_ReachesTwoLeaders(t *testing.T) {
	for _, test := range crashTests {
		withCluster(t, 5, 0, func(t *testing.T, c *cluster) {
			through := (c.leading() + 1) % 5
			var runs atomic.Int64
			// The follower must not be elected, so it reaches only the leader.
			follow := func(leader int) {
				for i := range c.nodes {
					c.net.Cut(fmt.Sprint("n", through), fmt.Sprint("n", i))
				}
				c.net.Heal(fmt.Sprint("n", through), fmt.Sprint("n", leader))
			}
			follow(c.leading())
			c.apply = func(*quorate.Tx) error {
				if runs.Add(1) <= test.fatalRuns {
					c.crash(c.leading())
				}
				return nil
			}
			time.AfterFunc(10*time.Second, func() { follow(c.leading()) })
			_, err := quorate.Do(within(t, time.Minute), c.nodes[through], command{})
			wantCode(t, err, test.want)
			if runs.Load() != 2 || quorate.OutcomeUnknown(err) != (err != nil) {
				t.Errorf("after %d runs: %v", runs.Load(), err)
			}
		})
	}
}

func TestResult_IsDeliveredOrRolledBack(t *testing.T) {
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		clientOf := func(i int) quorate.Executor { return c.dial(fmt.Sprintf("n%d:7301", i%3)) }
		for name, test := range map[string]struct {
			on    quorate.Executor
			limit int
		}{
			"follower": {c.follower(), 24 << 20}, "client of the leader": {clientOf(c.leading()), 48 << 20}, "client of a follower": {clientOf(c.leading() + 1), 24 << 20},
		} {
			ctx := within(t, time.Minute)
			for _, wait := range []time.Duration{0, time.Second} {
				_, err := quorate.Do(ctx, test.on, add{name, test.limit}, quorate.Wait(wait))
				if quorate.CodeOf(err) != quorate.CodeTooLarge || quorate.OutcomeUnknown(err) || c.count(name) != 0 {
					t.Errorf("%s: the counter is %d after %v", name, c.count(name), err)
				}
			}
			large, _ := service.Call(add{name, 17 << 20})
			small, _ := service.Call(add{Key: name})
			for i, reply := range test.on.Execute(ctx, slices.Repeat([]quorate.Call{large, small}, 3)) {
				if reply.Err != nil || int(reply.Value.Text()[0]) != i+1 {
					t.Errorf("%s: reply %d is %.1q, %v", name, i, reply.Value.Text(), reply.Err)
				}
			}
		}
	})
}

func TestResult_ManyLargeOnes_ShareAConnection(t *testing.T) {
	withCluster(t, 3, 0, func(t *testing.T, c *cluster) {
		c.net.LimitBandwidth(fmt.Sprint("n", c.leading()), 1<<30)
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() { wantCode(t, errorOf(quorate.Do(t.Context(), c.follower(), add{Bytes: 8 << 20})), "") })
		}
		callers.Wait()
	})
}

func TestClient_Waiter_SurvivesTwoUnrelatedCrashes(t *testing.T) {
	withCluster(t, 5, 0, func(t *testing.T, c *cluster) {
		var runs atomic.Int64
		c.received = func(i int) {
			if runs.Add(1) <= 2 {
				time.AfterFunc(4*time.Second, func() { c.crash(i) })
			}
		}
		due := time.Now().Add(15 * time.Second)
		c.apply = func(tx *quorate.Tx) error {
			if tx.Now().Before(due) {
				return quorate.BlockedUntil(due, quorate.Errorf(quorate.CodeNotFound, "too early"))
			}
			return nil
		}
		c.must(errorOf(quorate.Do(within(t, time.Minute), c.client, command{}, quorate.Wait(time.Minute))))
	})
}
