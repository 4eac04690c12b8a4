package node_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/legacy"
)

func TestNode_FirstRelease_LeaderInErrors(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, follower := c.routed()
		unavailable := quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "no answer")}
		for i, want := range map[int]string{leader: "", follower: addr(leader)} {
			if got := legacy.Leader(c.nodes[i], unavailable); got != want {
				t.Errorf("node %d names the leader %q, want %q", i, got, want)
			}
		}
	})
}
