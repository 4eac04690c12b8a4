package node

import "github.com/quorate/quorate/internal/replication/raftgroup"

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
