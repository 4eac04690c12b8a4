package peers

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// Package clusterpolicy decides which cluster a node belongs to, but does no I/O. This file is its input and its
// output: node collects what this node knows, a method of clusterpolicy.Node returns an Action, and act carries that
// out.
//
// Invariants:
//
//   - A description takes its cluster from one version of node.json, the durable identity of this node, so it never
//     mixes the stored fields of two clusters.
//   - The change of an action is saved before the action stops the node, so the next start finds it. If the save fails,
//     the node stops too.
//   - Decisions run concurrently, without a common lock. Action.Save therefore gets the newest identity, and can check
//     whether the decision still applies.
//
// A node is frozen while it stays out of raft, so that its log cannot change during a recovery from the loss of a
// majority.

// localNode describes this node to other nodes and to package clusterpolicy, and carries out the decisions of that
// package. It sends no message. It is safe for concurrent use.
type localNode struct {
	*Roster
	// waiting holds what the node observes while it is in no cluster.
	waiting *waiting
	// thawing is the leader that has answered this frozen node in the last round; nil if none has. If the leader lasts,
	// the node gives the recovery up.
	thawing atomic.Pointer[peerinfo.Info]
	// dismissed is when the leader last said that an operator removes this node; may be nil.
	dismissed atomic.Pointer[time.Time]
}

// info returns the peerinfo.Info of this node.
func (l *localNode) info() peerinfo.Info { return l.infoOf(l.dir.Identity()) }

// infoOf returns the peerinfo.Info of this node for one version of node.json.
func (l *localNode) infoOf(id *datadir.Identity) peerinfo.Info {
	info := peerinfo.Info{Profile: l.Own(), Service: id.Service, Cluster: id.Cluster, LevelMax: l.dir.LevelMax}
	if id.Cluster == "" {
		// A node in no cluster has no raft state. It reports what init needs to decide whether founding a cluster is
		// safe.
		info.Join, info.Seeks, info.Waiting = l.config.Join, id.Seeks, l.waiting.describe()
		info.Waiting.Restore, info.Waiting.Repairs = l.config.RestoreFrom, l.dir.Journal.Record().Rejoin != nil
		return info
	}
	info.Level = id.Version
	info.Configuration, info.Leader, info.Profiles = l.replica.Configuration(), l.replica.Status().Leader.ID, l.memberProfiles()
	info.Lineage, info.Recovery, info.Frozen, info.End = id.Lineage, id.Recovery, l.frozen.Load(), l.replica.LogEnd()
	info.Choice, info.Damaged = id.Choice, l.replica.Data().Damage() != nil
	// Other nodes do not follow the recovery plan of a node that names a leader. Otherwise two nodes that give a
	// recovery up at different times would freeze each other again and again.
	if leader := l.thawing.Load(); leader != nil {
		info.Leader = leader.Node
	}
	for _, m := range l.replica.Members() {
		if m.Voter {
			info.Voters = append(info.Voters, m.ID)
		}
	}
	for _, m := range id.InitialMembers {
		info.First, info.Began = append(info.First, m.Node), id.Since
	}
	// The number of voters from init does not apply to a later cluster that was recovered or restored from that
	// cluster.
	if id.InitialVoters.Cluster == id.Cluster {
		info.FirstVoters = id.InitialVoters.Count
	}
	return info
}

// node returns what this node knows without asking, for a decision.
func (l *localNode) node() *clusterpolicy.Node {
	id, dismissed := l.dir.Identity(), l.dismissed.Load()
	n := &clusterpolicy.Node{
		Info: l.infoOf(id), Settings: l.settings, Stored: id, Members: l.Members(), Started: l.replica.Status().Started,
		Unusable: l.replica.Data().Unusable(), PeerLevelMin: l.dir.PeerLevelMin,
		Dismissed: dismissed != nil && time.Since(*dismissed) <= removalInterval, Now: l.config.Platform.Now(),
	}
	n.Silent, n.Pinging = l.presence.observations()
	return n
}

// save makes the change of an action durable, if it has one.
func (l *localNode) save(action clusterpolicy.Action) error {
	if action.Save == nil {
		return nil
	}
	return l.dir.Update(action.Save)
}

// act saves the change of an action, and stops the node if the action has an error or the save fails. It reports
// whether it has stopped the node.
func (l *localNode) act(action clusterpolicy.Action) (stopped bool) {
	err := l.save(action)
	// Freeze stops the node only so that it restarts without raft. That is needless if the node is frozen already, or
	// if it has no plan because its recovery has ended meanwhile. So both are read after the save.
	needsNoRestart := action.Kind == clusterpolicy.Freeze && (l.frozen.Load() || l.dir.Identity().Recovery == nil)
	if !needsNoRestart {
		err = errors.Join(action.Err, err)
	}
	if err != nil {
		l.config.Fail(err)
	}
	return err != nil
}
