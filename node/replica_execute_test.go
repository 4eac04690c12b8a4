package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// Closed is a command that returns the code that a node without a leader returns.
type Closed struct{}

func (Closed) Apply(*quorate.Tx) (int64, error) {
	return 0, quorate.Errorf(quorate.CodeUnavailable, "the shop is closed")
}

func TestExecute_CommandReturnsUnavailable_IsNotRetried(t *testing.T) {
	service := quorate.Define("shop", kv.Service, quorate.Write[Closed]("CLOSED", ""))
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		for i := range c.nodes {
			n, err := node.Start(service, c.config(i))
			if err != nil {
				t.Fatal(err)
			}
			c.nodes[i] = n
		}
		c.ready()
		for i, n := range c.nodes {
			start := time.Now()
			replies := n.Execute(t.Context(), mustCallsOf(t, service, Closed{}, kv.Inc{Key: "hits"}))
			if quorate.CodeOf(replies[0].Err) != quorate.CodeUnavailable || replies[0].Revision == 0 {
				t.Errorf("through node %d the command returned %+v", i, replies[0])
			}
			if replies[1].Err != nil || replies[1].Value.Int() != int64(i+1) {
				t.Errorf("through node %d increment %d returned %s, %v", i, i+1, replies[1].Value, replies[1].Err)
			}
			if took := time.Since(start); took > time.Second {
				t.Errorf("through node %d it took %v", i, took)
			}
		}
		if got := c.read(0, "hits"); got != 3 {
			t.Errorf("the counter is %d after three increments", got)
		}
	})
}

func TestExecute_LargeReplies_ArriveInOrder(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		n := c.nodes[c.follower()]
		if _, err := quorate.Do(t.Context(), n, kv.Put{Key: "page", Value: values.Bytes(strings.Repeat("x", 4<<10))}); err != nil {
			t.Fatal(err)
		}
		calls := make([]quorate.Call, 0, 20_000)
		for range cap(calls) {
			calls = append(calls, mustCalls(t, kv.Get{Key: "page"})...)
		}
		arrived := 0
		for i, r := range n.Execute(t.Context(), calls) {
			switch code := quorate.CodeOf(r.Err); {
			case r.Err == nil && arrived == i:
				arrived++
			case code == quorate.CodeOverloaded && !quorate.OutcomeUnknown(r.Err):
				// The replies of one Execute may take 80 MiB.
			case code != quorate.CodeTooLarge && code != quorate.CodeUnavailable:
				t.Fatalf("reply %d is %v", i, r.Err)
			}
		}
		if arrived < 1000 {
			t.Errorf("%d replies arrived, want 1000 or more", arrived)
		}
	})
}
