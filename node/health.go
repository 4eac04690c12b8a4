package node

import (
	"context"
	"strings"

	"github.com/quorate/quorate/internal/replication/transport"
)

// whyWaiting says why the node has not started to take part in a cluster.
func (n *Node) whyWaiting() string {
	state, reason := "the cluster has not formed yet", ": not all of its first members have seen each other"
	switch {
	case n.dir.identity().Cluster != "":
		state, reason = "this node does not take part in its cluster yet", ""
	case n.presence.joining.Load():
		state, reason = "this node has not joined the cluster yet", ""
	}
	if awaited := n.presence.awaited.Load(); awaited != nil {
		reason = ": " + strings.Join(*awaited, "; ")
	}
	return state + reason
}

// notReadyMembers asks the members, and returns why those that answer cannot serve. It returns nil if this node, the
// leader, cannot serve: then no follower can, whatever its own condition.
func (n *Node) notReadyMembers(ctx context.Context) map[transport.NodeID]string {
	// Status has its own time limit. With a context that ends earlier, no member would seem to have a problem.
	status := n.Status(context.WithoutCancel(ctx))
	if status.NotReady != "" {
		return nil
	}
	reasons := make(map[transport.NodeID]string)
	for _, m := range status.Members {
		reasons[transport.NodeID(m.ID)] = m.NotReady
	}
	return reasons
}
