package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
)

// Recovery describes the surviving part of a cluster that has lost its majority.
type Recovery struct {
	// Cluster is the id of the old cluster. The recovered cluster gets a new id.
	Cluster string     `json:"cluster"`
	Members []Survivor `json:"members"`
	// Newest is the name of the member with the newest log, from which the cluster continues.
	Newest string `json:"newest"`
	// Complete is a time up to which that log is complete: it has every write acknowledged before that time, by
	// the clock of the leader at the time. It is zero if no such time is known. Later writes are lost if only the
	// lost members had them.
	Complete time.Time `json:"complete,omitzero"`
	// Led is true if that member was the last leader, as far as it knows. In that case it has every
	// acknowledged write, unless the lost members continued without it after Complete.
	Led bool `json:"led"`
	// Contact is the time of that member's last contact with another leader; zero if the member has restarted
	// since. AtRisk estimates, from the earlier write rate, the maximum number of writes lost if that leader
	// failed at that time. The other members may have continued without the member.
	Contact time.Time `json:"contact,omitzero"`
	AtRisk  uint64    `json:"at_risk,omitempty"`
}

// Survivor is a member of a cluster without a majority.
type Survivor struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Peer string `json:"peer"`
	// Lost is true if the member does not answer, and Error says why.
	Lost  bool   `json:"lost"`
	Error string `json:"error,omitempty"`
	// Term and Index identify the member's last log entry, in its log or in its state.
	Term  uint64 `json:"term,omitempty"`
	Index uint64 `json:"index,omitempty"`
}

// PlanRecovery returns what Recover would do, and changes nothing.
func (n *Node) PlanRecovery(ctx context.Context, lost ...string) (Recovery, error) {
	found, _, err := n.exchange.planRecovery(ctx, lost)
	return found, err
}

// Recover recovers a cluster that has permanently lost the majority of its voters. The survivor with
// the newest log forms a new cluster, which the others join. Without a majority, this node cannot verify
// that the unresponsive members are lost. If they are still running behind a network partition, they stop
// as soon as they reach the new cluster, and any writes that they acknowledged in the meantime are lost.
// The argument lost lists the lost members by name, id or peer address; if it is empty, all members that do
// not respond count as lost. To exclude a survivor of a recovery that is in progress, you must list it. The
// members have 1 s to answer. If ctx ends first, nothing is changed.
//
// All survivors, including this node, stop with ErrRestart right after Recover has returned, and continue
// the recovery when they restart. The same holds after a crash at any point.
func (n *Node) Recover(ctx context.Context, lost ...string) (Recovery, error) {
	found, plan, err := n.exchange.planRecovery(ctx, lost)
	if err != nil {
		return found, err
	}
	planned, err := n.exchange.plan(found.Cluster, plan)
	if err != nil { // the plan may be on the disk
		return found, retry.Unknown(fmt.Sprintf("save the plan of the recovery: %v", err))
	}
	if !planned {
		return found, nil // the cluster was recovered meanwhile
	}
	n.config.Log.Warn("recovering the cluster without a majority", "survivors", n.exchange.describeAll(plan.Survivors), "newest", found.Newest)
	var others []string
	for _, m := range found.Members {
		if !m.Lost && m.ID != string(n.dir.identity().Node) {
			others = append(others, m.Peer)
		}
	}
	n.exchange.with(ctx, others) // tells them, before this node is away for a moment
	if !n.exchange.frozen.Load() {
		time.AfterFunc(restartDelay, func() { n.fail(errRecovering) })
	}
	return found, nil
}

// RecoverDirectory is like Recover, for the data directory of a stopped node. That node becomes the only
// survivor: it recovers the cluster at its next start, unless the cluster has a leader by then. This also
// works for a node that was removed. Unless confirmed is true, nothing is changed.
func RecoverDirectory(service *quorate.Service, dir string, confirmed bool) (found Recovery, err error) {
	p := platform.Platform{}.WithDefaults()
	d := &directory{fs: p.FS, path: dir, levelMax: p.LevelMax, updating: make(chan struct{}, 1)}
	id, err := d.load()
	if err != nil {
		return found, fmt.Errorf("read the data directory %s: %w", dir, err)
	}
	if d.lock, err = d.fs.Lock(d.join(lockFile)); err != nil {
		return found, fmt.Errorf("data directory %s is in use: stop the node, or recover it with its address: %w", dir, err)
	}
	defer func() { err = errors.Join(err, d.close()) }()
	if err := d.check(id, service.Name()); err != nil {
		return found, err
	}
	if id.Cluster == "" {
		return found, errors.New("the node of this data directory has not joined a cluster yet")
	}
	d.saved.Store(&id)
	err = localdata.Use(localdata.Config{Group: group, Service: service, Dir: dir, Platform: p, CallTimeout: time.Second}, func(data *localdata.Data) error {
		own := profileOf(Config{}, &id)
		end := data.LogEnd()
		found = Recovery{Cluster: id.Cluster, Newest: own.title(), Complete: end.Complete}
		found.Members = []Survivor{{ID: string(id.Node), Name: own.title(), Peer: own.Peer, Term: end.Term, Index: end.Index}}
		return nil
	})
	if err != nil {
		return found, err
	}
	others, err := d.loadMembers()
	for _, other := range others {
		if other.Profile.Node != "" {
			found.Members = append(found.Members, Survivor{ID: string(other.Node), Name: other.Profile.title(), Peer: other.Profile.Peer, Lost: true, Error: "not asked"})
		}
	}
	found.sort()
	if err != nil || !confirmed {
		return found, err
	}
	return found, d.update(func(id *identity) {
		plan := recoveryPlan{Attempt: 1, Survivors: []transport.NodeID{id.Node}}
		if id.Recovery != nil {
			plan.Attempt = id.Recovery.Attempt + 1
		}
		id.Recovery, id.Removed = &plan, false
	})
}
