package node

import (
	"context"

	"github.com/quorate/quorate/internal/replication/raftgroup"
)

// Legacy(v0.1.0): this file has the names of that release that later releases replaced. They stay, so that its programs
// compile.

// HandOver transfers leadership to another node if this one leads.
//
// Deprecated: Use TransferLeadership.
func (n *Node) HandOver(ctx context.Context) { n.TransferLeadership(ctx) }

// OtherLeader returns the peer address of the leader, or "" if there is none or this node leads. Packages httpapi
// and respapi add it to errors, for clients of release v0.1.0.
//
// Deprecated: Use Status.LeaderPeer.
func (n *Node) OtherLeader() string {
	status := n.replica.Status()
	if status.Role == raftgroup.Leader {
		return ""
	}
	return status.Leader.Addr
}
