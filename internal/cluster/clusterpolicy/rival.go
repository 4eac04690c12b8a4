package clusterpolicy

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// A rival is another cluster of the same service that has a leader, and a member at the address of this node, as after a
// restore while the old nodes still run. Its clients reach this node, which must not serve them from a second state. A cluster
// of several voters never yields, and no member stops or changes its state because of a rival.
//
// A node that has detected a rival refuses calls, but keeps running. The operator may want either cluster, and a restarted
// process would serve until it detected the rival again.

// MeetRival decides for a member that hears from another node. The action is Refuse if its cluster is a rival.
func (n *Node) MeetRival(other *peerinfo.Info) Action {
	isForeign := n.Cluster != "" && other.Cluster != n.Cluster && other.Service == n.Service && !n.History().HasEnded(other.Cluster)
	at := slices.IndexFunc(other.Profiles, func(p peerinfo.Profile) bool { return p.Peer == n.Peer && other.MayHave(p.Node) })
	if !isForeign || other.Leader == "" || at < 0 || !n.IsAlone() {
		return Action{}
	}
	member := other.Profiles[at]
	sameName := n.Name == "" || member.Name == "" || n.Name == member.Name
	if !sameName && !slices.Contains(n.History().Ancestors, other.Cluster) {
		return Action{} // the address has changed hands
	}
	// Unless this cluster continues the rival, this node may be a member that has lost its disk, and the rival has the data.
	next := "stop this node, move its data directory away and start it with --join, or give it another address"
	if n.History().Continues(other.History()) {
		next = "stop the nodes of that cluster, or stop this node, move its data directory away and start it with --join"
	}
	return Action{Kind: Refuse, Err: quorate.Errorf(quorate.CodeUnavailable, "cluster %s also has a member at %s (reported by the node at %s), so this node refuses calls: %s",
		other.Cluster, member.Peer, other.Peer, next)}
}
