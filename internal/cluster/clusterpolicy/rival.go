package clusterpolicy

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// A rival is another cluster of the same service that has a member at the address of this node. Clients of the rival
// reach this node, so the node must not serve them from a second state. A node with Config.Alone has no other address
// to ask, so the members of the rival come to it: they knock at the address of each absent member (peers/knock.go).
//
//   - A new node with Config.Alone listens before it forms a cluster. If it has a rival, it has lost its
//     disk, and joins the rival.
//   - A node that is alone in its cluster refuses calls while it has a rival with a leader.
//
// A foreign dial alone proves nothing: the node asks the dialer for its members. A cluster of several members never
// yields, and no member stops or changes its state because of a rival.

// claimOf returns the member that the cluster of another node has at the address of this node; nil if that cluster is no rival.
func (n *Node) claimOf(dialer *peerinfo.Info) *peerinfo.Profile {
	if dialer.Cluster == "" || dialer.Cluster == n.Cluster || dialer.Service != n.Service || n.History().HasEnded(dialer.Cluster) {
		return nil
	}
	at := slices.IndexFunc(dialer.Profiles, func(p peerinfo.Profile) bool { return p.Peer == n.Peer && dialer.MayHave(p.Node) })
	if at < 0 {
		return nil
	}
	return &dialer.Profiles[at]
}

// BeforeFounding decides for a new node with Config.Alone that another node has dialed, until it is in a cluster.
func (n *Node) BeforeFounding(dialer *peerinfo.Info) Action {
	member := n.claimOf(dialer)
	switch {
	case member == nil:
		return Action{}
	case n.Restores || member.Name != n.Name: // a founder with the same command has the same name
		return Action{Kind: Stop, Err: AddressTaken(n.Peer, dialer.Cluster, dialer.Peer)}
	}
	cluster, addr := dialer.Cluster, cmp.Or(dialer.ProfileOf(dialer.Leader).Peer, dialer.Peer)
	// The first dialer may be the remains of an earlier cluster, or may go away. One that names a leader corrects that.
	if n.Seeks != "" && (dialer.Leader == "" || cluster == n.Seeks && addr == n.Stored.JoinAt) {
		return Action{}
	}
	return Action{Kind: Search, In: dialer, Save: func(id *datadir.Identity) {
		id.Seeks = cluster
		id.JoinAt = addr
	}}
}

// AddressTaken is the error of a new node that must not form a cluster, because the node at another address says that
// its address is that of a member.
func AddressTaken(addr, cluster, saidBy string) error {
	return fatal.Permanent(fmt.Errorf("the address %s belongs to a member of the cluster %s (reported by the node at %s), so this node does not start a cluster of its own: "+
		"start it with --join and the peer addresses of all members, or give it another address", addr, cluster, saidBy))
}

// MeetRival decides for a member that a node of another cluster has dialed. isNew is true shortly after the member has entered
// its cluster.
func (n *Node) MeetRival(dialer *peerinfo.Info, isNew bool) Action {
	member := n.claimOf(dialer)
	if member == nil || !n.IsAlone() {
		return Action{}
	}
	sameName := n.Name == "" || member.Name == "" || n.Name == member.Name
	if !sameName && !slices.Contains(n.History().Ancestors, dialer.Cluster) {
		return Action{} // the address has changed hands
	}
	// The remains of a lost cluster must not block the one that was restored from it. But a cluster of two has no leader
	// after its founder has lost its disk.
	beganEmpty := n.Stored.Since <= 1
	if dialer.Leader == "" && !(beganEmpty && (isNew || n.Stored.Rival)) {
		return Action{}
	}
	return Action{Kind: Refuse, Err: quorate.Errorf(quorate.CodeUnavailable, "cluster %s also has a member at %s (reported by the node at %s), so this node refuses calls: "+
		"stop the nodes of that cluster, or stop this node, move its data directory away and start it with --join", dialer.Cluster, member.Peer, dialer.Peer)}
}
