package clusterpolicy

import (
	"fmt"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// A rolling upgrade starts from the previous release. An older node would misread calls, and below level.WrittenMin it cannot read
// the first entry of a leader of this release. The handshake cannot tell the releases apart, because its version has never
// changed, but Info.LevelMax does.
//
//   - In a cluster that an older member could still run, a node shares no raft connection with a member until the member has
//     reported a supported release (see package peers). It can neither win an older member's vote nor follow an older leader.
//   - Such a cluster still belongs to the older members, so a node stops once it finds one, unless a majority of the voters is
//     supported. It also asks before it joins a cluster, and before it starts raft below level.WrittenMin.
//   - An older member stops nobody once the cluster has a level that its release does not support.

// CheckReleases stops a node if an older member answers for a cluster, unless that cluster is known to have a level beyond that
// member's release. The node is a member of the cluster, or is about to join it.
func (n *Node) CheckReleases(cluster string, answers []peerinfo.Answer) Action {
	reached := n.Level
	for _, a := range answers {
		if a.Cluster == cluster {
			reached = max(reached, a.Level) // this node may have been away when the level was raised
		}
	}
	for _, a := range answers {
		// The level is compared only from level.WrittenMin on, because the release of level 1 reports none.
		isLeftBehind := reached >= level.WrittenMin && a.LevelMax < reached
		if a.Cluster == cluster && a.LevelMax < n.PeerLevelMin && !isLeftBehind {
			return stopBeside(&a.Info)
		}
	}
	return Action{}
}

// hasSupportedMajority reports whether a majority of the voters answers, and runs a supported release.
func (n *Node) hasSupportedMajority(answers []peerinfo.Answer) bool {
	voters, supported := n.votingMembers(), 0
	for _, m := range voters {
		if a := n.answerOf(m, answers); a.Node == m.ID && a.Cluster == n.Cluster && a.LevelMax >= n.PeerLevelMin {
			supported++
		}
	}
	return supported > len(voters)/2
}

// stopBeside stops a node that has met an older one.
func stopBeside(older *peerinfo.Info) Action {
	return stop(fmt.Errorf("the node %s runs a release of Quorate before v0.7.0, which cannot share a cluster with this release: "+
		"upgrade to v0.7.0 first, or stop all nodes and upgrade them together", older.Describe()))
}
