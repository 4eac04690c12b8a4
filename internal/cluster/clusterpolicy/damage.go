package clusterpolicy

import (
	"slices"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A node that finds its log, its vote or its identity damaged does not know what it has promised. It sets its data aside and
// joins as a new member, but only while the other members have a sound majority.

// LeadsClusterOf reports whether a node leads the cluster of a damaged node, or a cluster that was recovered from it. The
// identity is empty if it cannot be read.
func LeadsClusterOf(info *peerinfo.Info, own datadir.Identity, service string) bool {
	return info.Leader == info.Node && info.Service == service &&
		(own.Cluster == "" || info.Cluster == own.Cluster || info.History().IsRecoveryOf(own.Cluster))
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
