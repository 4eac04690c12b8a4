package clusterpolicy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/text/notation"
)

// A node leaves its cluster for good when it was removed, or when the cluster continues as another one. It notes that in
// node.json and stops. Its next start sets the data aside, and seeks the cluster under a new id.
//
// A member that was removed does not learn it from the log: the leader no longer sends it any (raft.go:
// startStopReplication). But every other member says which configuration it knows. An id never returns after its removal,
// so a configuration that is newer than the one that added this node, and does not have it, is proof.
//
// The leader tells an observer that an operator removes it. The observer could not otherwise tell that from being forgotten, and
// would join again.
//
// Data that a node has set aside is deleted only while the node is in the cluster that covers it. A later recovery or restore may
// lose the writes that it has.

// Hear decides for a member that gets a request or a reply from another node. reports is what the nodes of its cluster
// have recently said, including this message, if that showed the member's removal.
func (n *Node) Hear(other *peerinfo.Info, reports []peerinfo.Info) Action {
	switch {
	case n.Cluster == "", other.Node == n.Node, n.Stored.Removed:
		return Action{}
	case other.Cluster != n.Cluster:
		return n.leaveIfEnded(other)
	case n.Stored.RemovedIn(other.Configuration) && n.believes(other, reports):
		return n.leaveRemoved(cmp.Or(other.ProfileOf(other.Leader).Peer, other.Peer))
	}
	return n.followPlan(other)
}

// ReadLog decides for a member from its own committed configuration. A leader learns in this way that it has removed itself.
func (n *Node) ReadLog() Action {
	if !n.Stored.RemovedIn(n.Configuration) {
		return Action{}
	}
	return n.leaveRemoved(n.ProfileOf(n.Leader).Peer)
}

// Outdated decides for a member that another one refuses with an error, because its directory is an older copy.
func (n *Node) Outdated(err error) Action {
	if !n.NeverVote || len(n.Others) == 0 {
		return Action{Kind: Stop, Err: err}
	}
	// Nobody tends an observer. To the cluster, its new id looks like a lost disk.
	return n.leave(fmt.Errorf("%w: %v", fatal.ErrRestart, err), n.Cluster, "", "")
}

// believes reports whether this node accepts a configuration that shows its removal.
func (n *Node) believes(other *peerinfo.Info, reports []peerinfo.Info) bool {
	if !n.Started {
		// A node that starts believes a single member, so that removed nodes never elect each other. If that member
		// was wrong, the node joins anew.
		return true
	}
	// One member with a bug must not stop the others, so a second member has to agree. Only voters can be expected to
	// answer, since observers may be gone for good.
	c, agree := other.Configuration, 0
	for _, report := range reports {
		if c.Has(report.Node) && report.Configuration.Index == c.Index && slices.Equal(report.Configuration.Members, c.Members) {
			agree++
		}
	}
	return c.Has(other.Node) && agree >= min(2, len(other.KnownVoters()))
}

// leaveRemoved stops a node after its removal. joinAt is the address of a remaining member, or "".
func (n *Node) leaveRemoved(joinAt string) Action {
	err := fatal.ErrRemoved
	switch {
	case !n.Started && len(n.Others) > 0:
		err = fmt.Errorf("%w: it was removed from its cluster while it was stopped", fatal.ErrRestart)
	case n.NeverVote && !n.Dismissed: // the leader first tells an observer that an operator removes
		err = fmt.Errorf("%w: its cluster has forgotten this observer while it was out of reach", fatal.ErrRestart)
	}
	return n.leave(err, n.Cluster, joinAt, n.Cluster)
}

// leaveIfEnded stops a node whose cluster was recovered, even if that cluster has a majority: the operator has declared it lost.
// Only a cluster that serves has that right. A node without a leader may be all that is left of a recovery that was undone.
func (n *Node) leaveIfEnded(other *peerinfo.Info) Action {
	history := other.History()
	// A rehearsal has no other member and no configured address. It may stem from a recovery that was undone.
	mayBeRehearsal := !history.IsRecoveryOf(n.Cluster) && len(other.Profiles) == 0 && !slices.Contains(n.Others, other.Peer)
	if !history.HasEnded(n.Cluster) || mayBeRehearsal || other.Leader == "" {
		return Action{}
	}
	at := other.Lineage[slices.IndexFunc(other.Lineage, func(a datadir.Ancestor) bool { return a.Cluster == n.Cluster })]
	hasMore := n.End.Compare(raftgroup.LogEnd{Term: at.Term, Index: at.Index}) > 0
	more := "its log has no additional entries"
	if hasMore {
		more = fmt.Sprintf("its log ends with entry %d of term %d, so it may have writes that are lost there", n.End.Index, n.End.Term)
	}
	err := fmt.Errorf("%w on %s: the node at %s continues from entry %d of term %d, as cluster %s; this node has kept its data, and %s; start it again with --join to join as a new member",
		fatal.ErrRecovered, notation.FormatTime(at.When.Truncate(time.Second)), other.Peer, at.Index, at.Term, other.Cluster, more)
	// A survivor has taken part in the decision. An observer has nobody to read an error, so it keeps what may be lost.
	if (n.NeverVote || n.Recovery != nil && !hasMore) && len(n.Others) > 0 {
		err = fmt.Errorf("%w: its cluster was recovered from the log of the node at %s, and %s", fatal.ErrRestart, other.Peer, more)
	}
	// Only a log that ends in the same term is surely a prefix of the recovered one (figure 8 of the Raft paper), and it may
	// still grow while the node has a leader. Stored(v0.1.0): before the choice of a state, equal logs say nothing.
	isPrefix := n.End.Index == 0 || !hasMore && n.End.Term == at.Term && n.Choice == nil
	if isPrefix && n.Leader == "" && history.IsRecoveryOf(n.Cluster) {
		return n.leave(err, n.Cluster, other.Peer, other.Cluster)
	}
	return n.leave(err, n.Cluster, other.Peer, "")
}

// leave stops a node, which then seeks a cluster. Unless a cluster covers its data, that stays until an operator deletes it.
func (n *Node) leave(err error, seeks, joinAt, coveredBy string) Action {
	cluster, folder := n.Cluster, ""
	if coveredBy == "" {
		folder = datadir.KeptFolder(n.Now)
	}
	return Action{Kind: Leave, Err: err, Save: func(id *datadir.Identity) {
		if id.Cluster != cluster || id.Removed {
			return // another decision was faster
		}
		id.Removed = true
		id.Seeks = seeks
		id.JoinAt, id.LeftWith = joinAt, ListDigest(n.Others)
		id.Keep, id.CoveredBy = folder, coveredBy
	}}
}
