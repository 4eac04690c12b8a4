package node_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// once increments a counter with a call ID.
func (c *cluster) once(ctx context.Context, i int, id quorate.CallID, key string, by int64) quorate.Reply {
	c.t.Helper()
	call := mustCalls(c.t, kv.Inc{Key: kv.Key(key), By: new(by)})
	call[0].ID = id
	return c.nodes[i].Execute(ctx, call)[0]
}

// unrepeated makes calls that must not be retried, as the HTTP and Redis servers do.
func unrepeated(t *testing.T, operations ...any) []quorate.Call {
	t.Helper()
	calls := mustCalls(t, operations...)
	for i := range calls {
		bridge.Raw(&calls[i]).Once = false
	}
	return calls
}

func TestCallID_IsRetriedOnTheNextLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		old, through := c.routed()
		c.isolate(old)
		r := c.once(t.Context(), through, "the-third", "hits", 1)
		if r.Err != nil || r.Value.Int() != 3 {
			t.Fatalf("the third increment returned %d, %v", r.Value.Int(), r.Err)
		}
		c.heal()
		time.Sleep(5 * time.Second)
		for i := range c.nodes {
			if again := c.once(t.Context(), i, "the-third", "hits", 1); again.Err != nil || again.Value.Int() != 3 || again.Revision != r.Revision {
				t.Errorf("repeated through node %d it returned %d at %d, %v; at first it was at %d", i, again.Value.Int(), again.Revision, again.Err, r.Revision)
			}
			if got := c.read(i, "hits"); got != 3 {
				t.Errorf("node %d reads %d, want 3", i, got)
			}
		}
	})
}

func TestCallID_LostReply_IsFetchedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, through := c.routed()
		// The call is applied, but its reply is lost.
		c.net.CutOneWay(host(leader), host(through))
		var calling sync.WaitGroup
		calling.Go(func() {
			if r := c.once(t.Context(), through, "lost", "hits", 1); r.Err != nil || r.Value.Int() != 3 {
				t.Errorf("Inc = %d, %v; want 3", r.Value.Int(), r.Err)
			}
		})
		time.Sleep(time.Second)
		if got := c.read(leader, "hits"); got != 3 {
			t.Errorf("the leader reads %d, want 3", got)
		}
		c.net.Break(host(leader), host(through))
		c.heal()
		calling.Wait()
		if got := c.read(through, "hits"); got != 3 {
			t.Errorf("the counter is %d at the end, want 3", got)
		}
	})
}

func TestCallID_RefusedRetry_KeepsTheOutcomeUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		alone := c.leader()
		c.isolate(alone)
		// The first attempt is appended to the log of an isolated leader. Once that leader has
		// stepped down, there is no leader to retry on.
		r := c.once(t.Context(), alone, "doubtful", "hits", 1)
		if quorate.CodeOf(r.Err) != quorate.CodeUnavailable || !quorate.OutcomeUnknown(r.Err) {
			t.Errorf("got %d, %v, outcome unknown = %v", r.Value.Int(), r.Err, quorate.OutcomeUnknown(r.Err))
		}
		c.heal()
		time.Sleep(5 * time.Second)
		if r := c.once(t.Context(), alone, "doubtful", "hits", 1); r.Err != nil || r.Value.Int() != 2 {
			t.Errorf("repeated, it returned %d, %v; want 2", r.Value.Int(), r.Err)
		}
		if got := c.read(alone, "hits"); got != 2 {
			t.Errorf("the counter is %d at the end, want 2", got)
		}
	})
}

// The node adds an ID to a command without one, and retries it under that ID.
func TestDo_LostReply_IsAppliedOnce(t *testing.T) {
	for name, lose := range map[string]func(c *cluster, leader, through int){
		"reply lost on the network": func(c *cluster, leader, through int) {
			c.net.CutOneWay(host(leader), host(through))
			time.Sleep(time.Second)
			if got := c.read(leader, "hits"); got != 3 {
				c.t.Errorf("the leader reads %d, want 3", got)
			}
			c.net.Break(host(leader), host(through))
			c.heal()
		},
		"reply lost with the leader": func(c *cluster, leader, through int) {
			c.net.CutOneWay(host(leader), host(through))
			time.Sleep(10 * time.Millisecond) // the call is committed
			c.isolate(leader)
			time.Sleep(4 * time.Second)
			c.net.Break(host(leader), host(through))
			c.heal()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startCluster(t, 3)
				defer c.close()
				leader, through := c.routed()
				var calling sync.WaitGroup
				calling.Go(func() {
					time.Sleep(time.Millisecond) // the network drops replies by now
					if n, err := quorate.Do(t.Context(), c.nodes[through], kv.Inc{Key: "hits"}); n != 3 || err != nil {
						t.Errorf("Inc = %d, %v; want 3", n, err)
					}
				})
				lose(c, leader, through)
				calling.Wait()
				if got := c.read(through, "hits"); got != 3 {
					t.Errorf("the counter is %d at the end, want 3", got)
				}
			})
		})
	}
}

// A leader is cut off with a command of its own process in its last entry, and gets a snapshot when it is back. Whether
// the others have committed that entry or not, the command succeeds and takes effect once.
func TestDo_OnADeposedLeader_SurvivesASnapshot(t *testing.T) {
	testkit.Concurrent(t)
	for _, reachesOthers := range []bool{true, false} {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 3)
			defer c.close()
			c.change = func(_ int, config *node.Config) { config.SnapshotEntries, config.TrailingEntries = 5, 2 }
			for i := range c.nodes {
				c.start(i)
			}
			c.ready()
			old := c.leader()
			other := (old + 1) % 3
			c.inc(old, "hits")
			time.Sleep(time.Second)
			c.net.CutOneWay(host(other), host(old))
			c.net.CutOneWay(host((old+2)%3), host(old))
			if !reachesOthers {
				c.isolate(old)
			}
			var calling sync.WaitGroup
			calling.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				if n, err := quorate.Do(ctx, c.nodes[old], kv.Inc{Key: "hits"}); n != 2 || err != nil {
					t.Errorf("reaches others %t: Inc = %d, %v; want 2", reachesOthers, n, err)
				}
			})
			time.Sleep(10 * time.Millisecond)
			c.isolate(old)
			time.Sleep(30 * time.Second) // the others have a leader, and the connections have ended
			for range 40 {
				c.inc(other, "other")
			}
			time.Sleep(5 * time.Second) // the log is truncated
			if committed := c.read(other, "hits") == 2; committed != reachesOthers {
				t.Errorf("reaches others %t: committed %t", reachesOthers, committed)
			}
			c.heal()
			calling.Wait()
			if got, status := c.read(other, "hits"), c.nodes[old].Status(t.Context()); got != 2 || status.SnapshotIndex < 30 {
				t.Errorf("reaches others %t: the counter is %d, and the snapshot at %d", reachesOthers, got, status.SnapshotIndex)
			}
		})
	}
}

// A query before a command in the same slice does not see the command, even if both replies are
// lost and both calls are retried.
func TestExecute_QueryBeforeACommand_DoesNotSeeIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, through := c.routed()
		before, err := kv.Service.Call(kv.Get{Key: "hits"})
		if err != nil {
			t.Fatal(err)
		}
		inc, err := kv.Service.Call(kv.Inc{Key: "hits"})
		if err != nil {
			t.Fatal(err)
		}
		var calling sync.WaitGroup
		calling.Go(func() {
			time.Sleep(time.Millisecond) // the network drops replies by now
			replies := c.nodes[through].Execute(t.Context(), []quorate.Call{before, inc})
			if replies[0].Value.Int() != 2 || replies[1].Value.Int() != 3 || replies[0].Revision >= replies[1].Revision {
				t.Errorf("got %+v", replies)
			}
		})
		c.net.CutOneWay(host(leader), host(through))
		time.Sleep(time.Second)
		c.net.Break(host(leader), host(through))
		c.heal()
		calling.Wait()
	})
}

// Connections break and each direction is cut in turn. Still each call through any node succeeds
// and gets its own number.
func TestDo_LostReplies_EachCallIsAppliedOnce(t *testing.T) {
	testkit.Concurrent(t)
	inBubble(t, func(t *testing.T) {
		const callers, each = 6, 50
		c := startCluster(t, 3)
		defer c.close()
		c.spread(200 * time.Microsecond)
		var counted [callers*each + 1]atomic.Int64
		var calling sync.WaitGroup
		for i := range callers {
			calling.Go(func() {
				for range each {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					n, err := quorate.Do(ctx, c.nodes[i%3], kv.Inc{Key: "hits"})
					cancel()
					if err != nil || n < 1 || n > callers*each {
						t.Errorf("through node %d: got %d, %v", i%3, n, err)
						continue
					}
					counted[n].Add(1)
					time.Sleep(5 * time.Millisecond)
				}
			})
		}
		for i := range 30 {
			from, to := host(i%3), host((i+1+i/3%2)%3)
			c.net.CutOneWay(from, to)
			time.Sleep(7 * time.Millisecond)
			c.net.Break(from, to)
			c.heal()
			time.Sleep(3 * time.Millisecond)
		}
		calling.Wait()
		for n := range counted[1:] {
			if times := counted[n+1].Load(); times != 1 {
				t.Errorf("%d was returned %d times", n+1, times)
			}
		}
		if got := c.read(0, "hits"); got != callers*each {
			t.Errorf("%d calls increased the counter to %d", callers*each, got)
		}
		c.converged()
	})
}

func TestCallWithoutID_IsNotRetried(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, through := c.routed()
		c.net.CutOneWay(host(leader), host(through))
		r := c.nodes[through].Execute(t.Context(), unrepeated(t, kv.Inc{Key: "hits"}))[0]
		if !quorate.OutcomeUnknown(r.Err) {
			t.Errorf("err = %v, want an unknown outcome", r.Err)
		}
		c.heal()
		time.Sleep(5 * time.Second)
		if got := c.read(through, "hits"); got != 3 {
			t.Errorf("the counter is %d at the end, want 3", got)
		}
	})
}

func TestCallWithoutID_LostTogether_AreAllUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, through := c.routed()
		// The calls after the one without an ID could be retried, but must not overtake it.
		calls := unrepeated(t, kv.Inc{Key: "hits"}, kv.Inc{Key: "hits"}, kv.Get{Key: "hits"}, kv.Inc{Key: "hits"})
		calls[1].ID, calls[3].ID = "second", "fourth"
		c.net.CutOneWay(host(leader), host(through))
		for i, r := range c.nodes[through].Execute(t.Context(), calls) {
			if i != 2 && !quorate.OutcomeUnknown(r.Err) {
				t.Errorf("call %d returned %v, %v", i, r.Value, r.Err)
			}
		}
		c.heal()
		time.Sleep(5 * time.Second)
		if got := c.read(through, "hits"); got != 5 {
			t.Errorf("the counter is %d at the end, want 5", got)
		}
	})
}

func TestCallID_CachedReply_SurvivesRestartsAndSnapshots(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.change = func(_ int, config *node.Config) { config.SnapshotEntries, config.TrailingEntries = 5, 2 }
		for i := range c.nodes {
			c.start(i)
		}
		defer c.close()
		c.ready()
		first := c.once(t.Context(), 0, "kept", "hits", 5)
		cas := mustCalls(t, kv.Cas{Key: "hits", Value: values.Int(1)})
		cas[0].ID = "refused"
		refusal := c.nodes[1].Execute(t.Context(), cas)[0]
		if first.Err != nil || quorate.CodeOf(refusal.Err) != quorate.CodeConflict {
			t.Fatal(first.Err, refusal.Err)
		}
		late := c.follower()
		c.stop(late)
		for i := range 40 {
			c.inc(c.leader(), fmt.Sprint("other", i))
		}
		time.Sleep(5 * time.Second) // snapshots are taken and the log is truncated
		c.start(late)               // receives a snapshot
		c.ready()
		for i := range c.nodes {
			if i != late {
				c.stop(i)
				c.start(i)
			}
		}
		c.ready()
		for i := range c.nodes {
			if r := c.once(t.Context(), i, "kept", "hits", 5); r.Err != nil || r.Value.Int() != 5 || r.Revision != first.Revision {
				t.Errorf("node %d returned %d at %d, %v; at first it was at %d", i, r.Value.Int(), r.Revision, r.Err, first.Revision)
			}
			r := c.nodes[i].Execute(t.Context(), cas)[0]
			if quorate.CodeOf(r.Err) != quorate.CodeConflict || r.Revision != refusal.Revision || r.Err.Error() != refusal.Err.Error() {
				t.Errorf("node %d returned %v at %d; at first it was %v at %d", i, r.Err, r.Revision, refusal.Err, refusal.Revision)
			}
			if r := c.once(t.Context(), i, "kept", "hits", 6); quorate.CodeOf(r.Err) != quorate.CodeIDReused {
				t.Errorf("with other arguments node %d returned %d, %v", i, r.Value.Int(), r.Err)
			}
			if got := c.read(i, "hits"); got != 5 {
				t.Errorf("node %d reads %d, want 5", i, got)
			}
		}
	})
}

func TestCallID_TwiceInOneSlice_IsAppliedOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		for i := range c.nodes {
			key := kv.Key(fmt.Sprint("hits", i))
			calls := mustCalls(t, kv.Inc{Key: key}, kv.Inc{Key: key}, kv.Get{Key: key})
			calls[0].ID, calls[1].ID = quorate.CallID(key), quorate.CallID(key)
			replies := c.nodes[i].Execute(t.Context(), calls)
			for p, r := range replies {
				if r.Err != nil || r.Value.Int() != 1 {
					t.Errorf("through node %d, call %d returned %v, %v; want 1", i, p, r.Value, r.Err)
				}
			}
		}
	})
}

// A call whose outcome only a majority can tell does not hold up Close until its deadline.
func TestNode_Close_WhileAnOutcomeIsUnknown(t *testing.T) {
	for _, onLeader := range []bool{true, false} {
		inBubble(t, func(t *testing.T) {
			c := startCluster(t, 3)
			defer c.close()
			leader, through := c.routed()
			calls := unrepeated(t, kv.Inc{Key: "hits"})
			if onLeader {
				through, calls = leader, mustCalls(t, kv.Inc{Key: "hits"})
			}
			c.isolate(through)
			var calling sync.WaitGroup
			n := c.nodes[through]
			calling.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				if err := n.Execute(ctx, calls)[0].Err; !quorate.OutcomeUnknown(err) {
					t.Errorf("on the leader %t: got %v, want an unknown outcome", onLeader, err)
				}
			})
			time.Sleep(3 * time.Second)
			began := time.Now()
			c.stop(through)
			if took := time.Since(began); took > 10*time.Second {
				t.Errorf("on the leader %t: Close took %v", onLeader, took)
			}
			calling.Wait()
		})
	}
}

// Release v0.1.0 sent both increments in the same form. Only its own replies are compared in that form.
func TestOnce_OtherCallWithTheSameOldForm_IsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		if _, err := quorate.Do(t.Context(), c.nodes[0], kv.Inc{Key: "hits", By: new(int64(0))}, quorate.Once("id")); err != nil {
			t.Fatal(err)
		}
		if _, err := quorate.Do(t.Context(), c.nodes[0], kv.Inc{Key: "hits"}, quorate.Once("id")); quorate.CodeOf(err) != quorate.CodeIDReused {
			t.Errorf("another call with the id: %v", err)
		}
	})
}
