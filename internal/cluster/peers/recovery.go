package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/text/notation"
)

// A cluster that has permanently lost the majority of its voters continues from the newest log that is left, if
// a person says so: no node can tell machines that are lost from machines behind a broken network.
//
//	planned  node.json has a datadir.RecoveryPlan with the survivors, and the node starts again
//	frozen   it takes no part in raft, so that its log does not change, and tells the plan to every node of
//	         its cluster that answers. They follow it
//	decided  when all survivors are frozen, the one with the newest log writes a new cluster id into its
//	         node.json, and the old one into the lineage. This is the moment that counts
//	formed   all that it has becomes the first snapshot of the new cluster, with itself as the only member (datadir/history.go)
//
// Each step is durable before the next one, and a node continues from there after a crash. All other nodes
// of the old cluster hear of the lineage as soon as they reach the new one, and stop. A survivor then
// joins the new cluster by itself. Until that moment, a leader of the old cluster ends the recovery: then
// the majority is back. docs/internals/decisions/members.md has the reasons.

// Recovery plans and carries out the recovery of a cluster without a majority.
type Recovery struct {
	*exchange
	presence *presence
	// closing ends when the node begins to close.
	closing context.Context
}

// errRecovering restarts a node that follows a plan.
var errRecovering = fmt.Errorf("%w: its cluster has lost the majority and is being recovered", fatal.ErrRestart)

// follow follows the plan of another node, unless one of the two has a leader.
func (r *Recovery) follow(info peerinfo.Info) {
	if info.Recovery == nil || info.Leader != "" || r.replica.Status().Leader.ID != "" {
		return
	}
	if own := r.dir.Identity(); r.frozen.Load() && own.Recovery.Equal(own.Recovery.Merge(info.Recovery, own.Node)) {
		return
	}
	if planned, err := r.savePlan(info.Cluster, info.Recovery); err != nil || planned && !r.frozen.Load() {
		r.config.Fail(errors.Join(errRecovering, err))
	}
}

// savePlan saves a plan for a cluster, unless this node has left that meanwhile.
func (r *Recovery) savePlan(cluster string, plan *datadir.RecoveryPlan) (planned bool, err error) {
	err = r.dir.Update(func(id *datadir.Identity) {
		if planned = id.Cluster == cluster; planned {
			id.Recovery = id.Recovery.Merge(plan, id.Node)
		}
	})
	return planned, err
}

// run returns when this frozen node may continue: its cluster has a leader again, or this node continues
// alone as a new cluster. If another one does, stopSuperseded stops this node.
func (r *Recovery) run(ctx context.Context) error {
	defer r.frozen.Store(false)
	ticker := time.NewTicker(askInterval)
	defer ticker.Stop()
	var led time.Time // since when a leader has answered in each round
	for round := 1; ; round++ {
		infos, _ := r.askAll(ctx, r.addresses())
		if err := ctx.Err(); err != nil {
			return err
		}
		switch leads := slices.ContainsFunc(infos, r.leads); {
		case !leads:
			led = time.Time{}
		case led.IsZero():
			led = time.Now()
		case time.Since(led) > r.config.ElectionTimeout: // one without a majority gives up sooner
			r.config.Log.Warn("the cluster has a leader again, so it is not recovered")
			return r.dir.Update(func(id *datadir.Identity) { id.Recovery = nil })
		}
		missing, err := r.decide(infos)
		if err != nil || missing == "" {
			return err
		}
		if round%warnRounds == 0 {
			r.config.Log.Warn("cluster recovery is waiting", "missing", missing)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}

// leads reports whether a node considers itself the leader of this cluster.
func (r *Recovery) leads(info peerinfo.Info) bool {
	return info.Cluster == r.dir.Identity().Cluster && info.Leader != "" && info.Leader == info.Node
}

// decide makes this node the first member of a new cluster if it has the newest log of all survivors.
// Otherwise it returns what is missing.
func (r *Recovery) decide(infos []peerinfo.Info) (missing string, err error) {
	self, own := r.dir.Identity(), r.info()
	newest, waiting, end := true, slices.Clone(self.Recovery.Survivors), own.End
	for _, info := range append(infos, own) {
		switch {
		case info.Cluster != self.Cluster:
		case info.Leader != "":
			waiting = append(waiting, info.Leader) // it may be alive, and out of reach for this node alone
		case !info.Frozen || !info.Recovery.Equal(self.Recovery):
			waiting = append(waiting, info.Node) // it has just heard of the plan
		default:
			waiting = slices.DeleteFunc(waiting, func(id transport.NodeID) bool { return id == info.Node })
			newest = newest && !info.NewerThan(own)
		}
	}
	switch {
	case len(waiting) > 0:
		return r.describeAll(waiting), nil
	case !newest:
		return "the survivor with the newest log", nil
	case end.Index == 0:
		return "a survivor with data", nil
	case r.replica.Data().Unusable() != nil:
		return "this node has the newest log, but its state is damaged: keep its data directory, stop it, and name it in --lost on another survivor", nil
	}
	now := r.config.Platform.Now().UTC()
	cluster, decided := transport.NewClusterID().String(), false
	err = r.dir.Update(func(id *datadir.Identity) {
		if !id.Recovery.Equal(self.Recovery) {
			return // it heard of another survivor meanwhile
		}
		id.Lineage = datadir.Extend(id.Lineage, datadir.Ancestor{Cluster: id.Cluster, Term: end.Term, Index: end.Index, When: now, Forked: now, Recovered: true})
		id.Cluster, id.Since, id.InitialMembers = cluster, end.Index+1, []datadir.InitialMember{{Node: id.Node, Peer: id.Peer}}
		id.Recovery, id.Legacy, decided = nil, nil, true
	})
	if err != nil || !decided {
		return "another survivor", err
	}
	r.config.Log.Warn("continuing from the log of this node as a new cluster", "cluster", cluster, "old_cluster", self.Cluster, "index", end.Index)
	return "", nil
}

// stopSuperseded stops the node, because its cluster continues as another one. An observer, and a survivor that has nothing
// which the new cluster lacks, join that by themselves.
func (r *Recovery) stopSuperseded(by peerinfo.Info, at *datadir.Ancestor) {
	own, end := r.dir.Identity(), r.replica.LogEnd()
	if own.Removed {
		return
	}
	more := "its log has no additional entries"
	if end.Compare(raftgroup.LogEnd{Term: at.Term, Index: at.Index}) > 0 {
		more = fmt.Sprintf("its log ends with entry %d of term %d, so it may have writes that are lost there", end.Index, end.Term)
	}
	err := fmt.Errorf("%w on %s: the node at %s continues from entry %d of term %d, as cluster %s; this node has kept its data, and %s; start it again with --join to join as a new member",
		fatal.ErrRecovered, notation.FormatTime(at.When.Truncate(time.Second)), by.Peer, at.Index, at.Term, by.Cluster, more)
	hasMore := end.Compare(raftgroup.LogEnd{Term: at.Term, Index: at.Index}) > 0
	if (own.Recovery != nil && !hasMore || r.config.NeverVote) && r.config.HasOthers() {
		err = fmt.Errorf("%w: its cluster was recovered from the log of the node at %s", fatal.ErrRestart, by.Peer)
	}
	r.config.Fail(errors.Join(err, r.dir.Update(func(id *datadir.Identity) {
		markRemoved(id, by.Peer)
		if hasMore && r.config.NeverVote {
			id.Keep = datadir.KeptFolder(r.config.Platform.Now())
		}
	})))
}
