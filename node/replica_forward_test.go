package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// These tests cover the outcomes of calls that a follower forwards. Errors of raft itself are
// covered in internal/replication/raftgroup; broken connections, lost replies and a paused leader in
// replica_call_id_test.go.

func TestForward_NotSent_IsNotApplied(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, through := c.routed()
		// No connection is closed: the others take it for the leader for a while.
		c.isolate(leader)
		for i := range c.nodes {
			c.net.Break(host(leader), host(i))
		}
		time.Sleep(10 * time.Millisecond) // they notice the broken connections, and fail to dial
		soon, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := quorate.Do(soon, c.nodes[through], kv.Inc{Key: "hits"})
		if quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
			t.Errorf("err = %v, outcome unknown = %v", err, quorate.OutcomeUnknown(err))
		}
		if got := c.read(through, "hits"); got != 2 {
			t.Errorf("under the next leader the counter is %d, want 2", got)
		}
		c.heal()
	})
}

func TestForward_WithoutAMajority_IsUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 5)
		defer c.close()
		leader, through := c.routed()
		for i := range c.nodes {
			if i != leader && i != through {
				c.net.Cut(host(leader), host(i))
				c.net.Cut(host(through), host(i))
			}
		}
		began := time.Now()
		_, err := quorate.Do(t.Context(), c.nodes[through], kv.Inc{Key: "hits"})
		if !quorate.OutcomeUnknown(err) {
			t.Errorf("err = %v, want an unknown outcome", err)
		}
		// Until the deadline the next leader could have decided the outcome.
		if took := time.Since(began); took > 6*time.Second {
			t.Errorf("it took %v", took)
		}
		c.heal()
		time.Sleep(5 * time.Second)
		if got := c.read(through, "hits"); got != 2 && got != 3 {
			t.Errorf("the counter is %d at the end, want 2 or 3", got)
		}
		c.converged()
	})
}

func TestForward_ReturnsTheOutcomeOfTheLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		put := kv.Put{Key: "text", Value: values.Bytes("x")}
		if _, err := quorate.Do(t.Context(), c.nodes[0], put); err != nil {
			t.Fatal(err)
		}
		for i := range c.nodes {
			_, err := quorate.Do(t.Context(), c.nodes[i], kv.Inc{Key: "text"})
			if quorate.CodeOf(err) != quorate.CodeWrongType || quorate.OutcomeUnknown(err) {
				t.Errorf("through node %d: err = %v, outcome unknown = %v", i, err, quorate.OutcomeUnknown(err))
			}
		}
	})
}

func TestForward_AfterTheDeadline_IsNotApplied(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		for i := range c.nodes {
			past, cancel := context.WithDeadline(t.Context(), time.Now())
			_, err := quorate.Do(past, c.nodes[i], kv.Inc{Key: "hits"})
			cancel()
			if quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
				t.Errorf("through node %d: err = %v, outcome unknown = %v", i, err, quorate.OutcomeUnknown(err))
			}
		}
		time.Sleep(time.Second)
		if got := c.read(0, "hits"); got != 1 {
			t.Errorf("the counter is %d at the end, want 1", got)
		}
	})
}
