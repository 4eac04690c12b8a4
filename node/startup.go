package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/replication/replica"
	"github.com/quorate/quorate/internal/replication/transport"
)

// checkMoved returns an error if this node still runs at its previous address: its data directory
// was copied, and both would serve the same cluster.
func (e *exchange) checkMoved(ctx context.Context) error {
	id := e.dir.identity()
	if id.MovedFrom == "" {
		return nil
	}
	if id.MovedFrom != id.Peer {
		infos, errs := e.with(ctx, []string{id.MovedFrom})
		if errs[0] == nil && infos[0].Node == id.Node {
			return permanentError{fmt.Errorf("node %s still runs at %s: this data directory is a copy; give each node its own directory", id.Node, id.MovedFrom)}
		}
	}
	return e.dir.update(func(id *identity) { id.MovedFrom = "" })
}

// announce tells the other members where this node is before it takes part in the cluster, so that it
// stops if it was removed, or if its data is outdated, before members hear of it that have not met it
// for long. It waits no longer than a follower for its leader.
func (e *exchange) announce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, e.config.ElectionTimeout)
	defer cancel()
	infos, errs := e.with(ctx, e.addresses())
	var answers []memberInfo
	for i, info := range infos {
		if errs[i] == nil {
			answers = append(answers, info)
		}
	}
	return e.checkSiblings(answers)
}

// checkSiblings returns an error if this node is the only member of its cluster, and other nodes in Config.Join began
// from the same data: each would serve a state of its own.
func (e *exchange) checkSiblings(others []memberInfo) error {
	own := e.dir.identity()
	if len(e.records.profiles()) > 0 {
		return nil
	}
	for _, info := range others {
		if info.Node == own.Node && info.Peer != own.Peer {
			return copyError(info.Peer, own.Node)
		}
		if info.Cluster == own.Cluster || len(info.Lineage) == 0 || len(own.Lineage) == 0 {
			continue
		}
		mine, its := own.Lineage[len(own.Lineage)-1], info.Lineage[len(info.Lineage)-1]
		if mine.Cluster == its.Cluster && !mine.Recovered && !its.Recovered && its.Forked.Before(mine.Forked) {
			return permanentError{fmt.Errorf("the node at %s in --join was also restored from cluster %s, and runs as a cluster of its own: "+
				"restore on one node only; give this node an empty data directory, or stop that node first", info.Peer, its.Cluster)}
		}
	}
	return nil
}

// compareMembers logs a warning if Config.Join or Config.Alone contradict the data directory. It is no
// error: a setting that was changed on all machines must not stop a working cluster, one restart after
// the other.
func (e *exchange) compareMembers() {
	members := e.members()
	switch {
	case e.config.Alone && len(members) > 1:
		e.config.Log.Warn("--alone is ignored: the data directory belongs to a cluster with several members")
	case e.config.hasOthers() && len(members) == 1 && len(e.dir.identity().Lineage) == 0:
		e.config.Log.Warn("the data directory holds a single-node cluster: the nodes in --join can join it, but it does not join them; "+
			"if it should, start it with an empty data directory", "join", strings.Join(e.config.Join, ","))
	}
}

// whyWaiting says why the node has not started to take part in a cluster.
func (n *Node) whyWaiting() string {
	state, reason := "the cluster has not formed yet", ": not all of its first members have seen each other"
	switch {
	case n.dir.identity().Cluster != "":
		state, reason = "this node does not take part in its cluster yet", ""
	case n.presence.joining.Load():
		state, reason = "this node has not joined the cluster yet", ""
	}
	if awaited := n.presence.awaited.Load(); awaited != nil {
		reason = ": " + strings.Join(*awaited, "; ")
	}
	return state + reason
}

func (n *Node) joinCluster() error {
	watch := func() { n.watchDirectory(n.ctx) }
	isNew := n.dir.identity().Cluster == ""
	if cluster := n.dir.identity().Cluster; cluster != "" {
		if err := n.exchange.checkMoved(n.ctx); err != nil {
			return err
		}
		n.background.Go(watch) // not earlier, because checkMoved writes node.json
		if n.exchange.frozen.Load() {
			if err := n.exchange.recover(n.ctx); err != nil {
				return err
			}
		}
		if err := n.beginRecovered(); err != nil {
			return err
		}
		if n.dir.identity().Migration != nil {
			if err := n.exchange.chooseState(n.ctx); err != nil {
				return err
			}
		}
		if n.dir.identity().Cluster == cluster { // a cluster that it has just recovered has no other member
			if err := n.exchange.announce(n.ctx); err != nil {
				return err
			}
		}
		if err := n.outlastRival(n.ctx); err != nil {
			return err
		}
		if err := n.ctx.Err(); err != nil {
			return err // this node may have been refused, or removed
		}
		n.ready.Store(true)
	} else {
		n.ready.Store(true)
		if !n.config.hasOthers() && !n.config.Alone {
			if err := n.wrongCluster.listen(n.ctx); err != nil {
				return err
			}
		}
		bootstrap := bootstrap{exchange: n.exchange}
		if n.config.Alone {
			former, err := n.findFormerCluster(n.ctx)
			if err != nil {
				return err
			}
			bootstrap.former = former
		}
		if err := bootstrap.run(n.ctx); err != nil {
			return err
		}
		// Not earlier, because bootstrap writes node.json, and nothing was acknowledged before.
		n.background.Go(watch)
	}
	if err := n.ctx.Err(); err != nil {
		return err
	}
	id := n.dir.identity()
	members := replica.Members{
		Self: id.Node, Locate: n.exchange.locate, StoredIndex: n.records.StoredIndex, SetStoredIndex: n.records.setStoredIndex, KnownCommit: n.records.knownCommit(),
		Successors: n.exchange.successors, ReplaceAfter: n.config.ReplaceAfter, Missing: n.presence.describeMissing,
		Removed: n.exchange.noteRemoved, Unheard: n.presence.describeUnheard, NotReady: n.notReadyMembers,
		Name: func(id transport.NodeID) string { return n.exchange.profile(id).title() },
	}
	for _, m := range id.InitialMembers {
		members.Initial = append(members.Initial, m.Node)
	}
	if err := n.replica.Start(members); err != nil {
		return err
	}
	n.exchange.compareMembers()
	n.background.Go(n.finishRejoin)
	n.background.Go(func() { n.watchRivals(n.ctx, isNew) })
	n.background.Go(func() { n.exchange.knocker.run(n.ctx) })
	return n.watchMembers(n.ctx)
}
