package peers

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
)

// While a node was stopped, it may have been removed, its directory may have been copied or reset, or its cluster may
// have been replaced. Raft notices none of that, and would let the node vote and serve. This file orders the checks
// that come before raft. A node whose node.json names a cluster passes the steps of resume. A new node finds or founds
// a cluster (bootstrap.go). Both then start the replica, which runs raft, and watch the members until they close.
//
// Invariants:
//
//   - Raft starts only after the node is in a cluster and every check has passed.
//   - Until then a member accepts only probe connections, on which nodes describe themselves, so it can still answer
//     the checks of other nodes. A new node has nothing to check, and accepts all connections.
//   - Any exchange with another node may stop this node, which ends ctx. So ctx is checked again after the last
//     exchange.
//   - Run waits for each goroutine that it starts.

// Run brings the node into its cluster, starts its replica, and keeps in touch with the members until the node closes. It
// stops the node if there is no cluster for it.
func (p *Protocols) Run(ctx context.Context) {
	defer p.background.Wait()
	p.background.Go(func() { p.records.run(ctx) })
	if err := p.takePart(ctx); err != nil && !errors.Is(err, context.Canceled) {
		p.config.Fail(err)
	}
}

// takePart returns when ctx ends or the node has been stopped, or with the error for which it has to stop.
func (p *Protocols) takePart(ctx context.Context) error {
	enter := p.resume
	if p.dir.Identity().Cluster == "" {
		enter = p.enterNew
	}
	if err := enter(ctx); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := p.replica.Start(p.forReplica()); err != nil {
		return err
	}
	// A node with Config.Alone must have no other members. Only raft knows them for sure, so this check follows its
	// start.
	if err := p.exchange.node().CheckAlone().Err; err != nil {
		return err
	}
	d := &discovery{exchange: p.exchange}
	p.background.Go(func() { p.finishRejoin(ctx) })
	d.watchMembers(ctx)
	return nil
}

// resume returns nil when a node that is in a cluster may take part in it again.
func (p *Protocols) resume(ctx context.Context) error {
	cluster := p.dir.Identity().Cluster
	if err := p.checkMoved(ctx); err != nil {
		return err
	}
	p.watchDirectory(ctx) // not earlier, because checkMoved writes node.json
	// The node stops if its cluster still belongs to members of a release that cannot read its log.
	if err := p.exchange.checkOwnCluster(ctx); err != nil {
		return err
	}
	// The node has a plan to recover its cluster from the loss of the majority. It stays out of raft until the recovery
	// is cancelled or this node has become the new cluster.
	if p.frozen.Load() {
		if err := p.Recovery.run(ctx); err != nil {
			return err
		}
	}
	// A node that has become a new cluster turns its data into the first snapshot of that cluster. It may have crashed
	// before it did so, so this runs at each start, and does nothing if there is nothing to do.
	h := datadir.History{Dir: p.dir, Data: p.replica.Data(), Log: p.config.Log}
	if err := h.BeginRecovered(); err != nil {
		return err
	}
	// Stored(v0.1.0): the members of a migrated cluster first choose one of their states.
	if p.dir.Identity().Choice != nil {
		choice := stateElection{p.exchange}
		if err := choice.chooseState(ctx); err != nil {
			return err
		}
	}
	if p.dir.Identity().Cluster == cluster { // a cluster that it has just recovered has no other member
		if err := p.announce(ctx); err != nil {
			return err
		}
	}
	// The node waits while another cluster claims its address.
	if err := p.Foreign.outlastRival(ctx); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err // this node may have been refused, or removed
	}
	p.ready.Store(true)
	return nil
}

// enterNew returns nil when a new node is in a cluster.
func (p *Protocols) enterNew(ctx context.Context) error {
	p.ready.Store(true)
	if err := p.bootstrap.run(ctx); err != nil {
		return err
	}
	p.watchDirectory(ctx) // not earlier, because bootstrap writes node.json, and nothing was acknowledged before
	return nil
}

// watchDirectory starts a goroutine that stops the node if its data directory is removed or replaced.
func (p *Protocols) watchDirectory(ctx context.Context) {
	p.background.Go(func() {
		if err := p.dir.Watch(ctx, p.replica.Data()); err != nil {
			p.config.Fail(err)
		}
	})
}

// finishRejoin records the end of a repair once the node serves. A repair is under way if the node has set damaged data
// aside, and has joined as a new member.
func (p *Protocols) finishRejoin(ctx context.Context) {
	rejoin := p.dir.Journal.Record().Rejoin
	if rejoin == nil {
		return
	}
	for p.CanServe() != nil {
		if !backoff.Sleep(ctx, askInterval) {
			return
		}
	}
	p.dir.FinishRejoin(rejoin, p.config.Log)
}

// checkMoved returns an error if this node still runs at its previous address: its data directory
// was copied, and both would serve the same cluster.
func (p *Protocols) checkMoved(ctx context.Context) error {
	id := p.dir.Identity()
	if id.MovedFrom == "" {
		return nil
	}
	if id.MovedFrom != id.Peer {
		if answer := p.exchange.askAll(ctx, []string{id.MovedFrom})[0]; answer.Node == id.Node {
			return fatal.Permanent(fmt.Errorf("node %s still runs at %s: this data directory is a copy; give each node its own directory", id.Node, id.MovedFrom))
		}
	}
	return p.dir.Update(func(id *datadir.Identity) { id.MovedFrom = "" })
}

// announce tells the other members where this node is, before it takes part in the cluster. If it was removed or its
// data is outdated, their answers stop it before it can talk raft to a member that does not know that yet. Silent
// members must not keep a cluster from starting, so announce waits for one election timeout at most.
func (p *Protocols) announce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.config.ElectionTimeout)
	defer cancel()
	answers := p.exchange.askAll(ctx, p.addresses())
	return p.exchange.node().Announce(answers).Err
}

// WhyWaiting says why the node has not started to take part in a cluster.
func (p *Protocols) WhyWaiting() string {
	state, reason := "the cluster has not formed yet", ""
	switch {
	case p.dir.Identity().Cluster != "":
		state = "this node does not take part in its cluster yet"
	case p.presence.joining.Load():
		state = "this node has not joined the cluster yet"
	}
	if awaited := p.presence.awaited.Load(); awaited != nil {
		reason = ": " + *awaited
	}
	return state + reason
}
