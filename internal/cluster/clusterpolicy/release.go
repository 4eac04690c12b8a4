package clusterpolicy

import (
	"fmt"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// A leader of this release raises its cluster to level.WrittenMin with its first entry, which no release before v0.6.0 can
// read. The handshake cannot tell the releases apart, because its version has never changed, but Info.LevelMax does.
//
//   - Below that level the cluster still belongs to the older members, so the newer node stops. It asks before it starts
//     raft, and before it joins a cluster.
//   - An older member may be silent at that time. So a node below that level shares no raft connection with a member until
//     the member has reported a supported release (see package peers). It can neither win an older member's vote nor
//     follow an older leader, and stops once it finds the member, unless a majority of the voters is supported.
//   - Once the cluster has reached that level, an older node stops nobody. It cannot read the log, and stops itself.

// IsTooOld reports whether a node runs a release that cannot share a cluster with a release that supports a level.
func IsTooOld(other *peerinfo.Info, levelMax int) bool {
	// Only in tests is levelMax itself below level.WrittenMin.
	return other.LevelMax < level.WrittenMin && levelMax >= level.WrittenMin
}

// CheckReleases stops a node if an older member answers for a cluster, unless that cluster is known to have reached
// level.WrittenMin. The node is a member of the cluster, or is about to join it.
func (n *Node) CheckReleases(cluster string, answers []peerinfo.Answer) (action Action) {
	if n.Level >= level.WrittenMin {
		return Action{}
	}
	for _, a := range answers {
		switch {
		case a.Cluster != cluster:
		case a.Level >= level.WrittenMin: // this node was away when the level was raised
			return Action{}
		case IsTooOld(&a.Info, n.LevelMax):
			action = stopBeside(&a.Info)
		}
	}
	return action
}

// hasSupportedMajority reports whether a majority of the voters answers, and runs a supported release.
func (n *Node) hasSupportedMajority(answers []peerinfo.Answer) bool {
	voters, supported := n.votingMembers(), 0
	for _, m := range voters {
		if a := n.answerOf(m, answers); a.Node == m.ID && a.Cluster == n.Cluster && !IsTooOld(&a.Info, n.LevelMax) {
			supported++
		}
	}
	return supported > len(voters)/2
}

// stopBeside stops a node that has met an older one.
func stopBeside(older *peerinfo.Info) Action {
	return stop(fmt.Errorf("the node %s runs a release of Quorate before v0.6.0, which cannot share a cluster with this release: "+
		"upgrade to v0.6.0 first, or stop all nodes and upgrade them together", older.Describe()))
}
