package node_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

func TestStatus_PriorityAndHandovers(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		former, preferred := c.leader(), c.follower()
		c.stop(preferred)
		c.change = func(_ int, config *node.Config) { config.LeaderPriority = 7 }
		c.start(preferred)
		time.Sleep(20 * time.Second)
		s := c.nodes[former].Status(t.Context())
		if s.Handovers != 1 || s.LeaderPriority != 0 {
			t.Errorf("the former leader has %d handovers and the priority %d", s.Handovers, s.LeaderPriority)
		}
		for _, m := range s.Members {
			if (m.LeaderPriority == 7) != (m.Peer == addr(preferred)) {
				t.Errorf("%s has the priority %d", m.Name, m.LeaderPriority)
			}
		}
	})
}
