package clusterpolicy

import (
	"slices"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A node that finds its log, its vote or its identity damaged does not know what it has promised. It sets its data aside and
// joins as a new member, but only while the other members have a sound majority.

// MayBeRepairedBy reports whether a node leads the cluster of this damaged node, or a cluster that was recovered from it. Of
// this node, only Service, Cluster, Profiles and Settings count. Cluster is empty if node.json cannot be read.
func (n *Node) MayBeRepairedBy(leader *peerinfo.Info, answers []peerinfo.Answer) bool {
	switch {
	case leader.Leader != leader.Node, leader.Service != n.Service, leader.Cluster == "":
		return false
	case n.Cluster != "":
		return leader.Cluster == n.Cluster || leader.History().IsRecoveryOf(n.Cluster)
	}
	// A remembered address may lead to a stranger, but a configured address or a known member does not.
	return countIn(leader.Cluster, n.Others, answers) > 0 || slices.ContainsFunc(n.Profiles, func(p peerinfo.Profile) bool { return leader.Configuration.Has(p.Node) })
}

// HasSoundMajority reports whether a majority of the voters of a leader has answered, knows no damage of its own, and
// has the log up to an end. Until then, the damaged node may have one of the only two copies of an entry.
func HasSoundMajority(leader *peerinfo.Info, answers []peerinfo.Answer, damaged transport.NodeID, end raftgroup.LogEnd) bool {
	voters := leader.KnownVoters()
	sound := slices.DeleteFunc(slices.Clone(voters), func(id transport.NodeID) bool {
		return id == damaged || !slices.ContainsFunc(answers, func(a peerinfo.Answer) bool {
			return a.Node == id && a.Cluster == leader.Cluster && !a.Damaged && a.End.Compare(end) >= 0
		})
	})
	return len(sound) > len(voters)/2
}
