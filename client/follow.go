package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/internal/base/lineage"
)

// A restore or a recovery gives a cluster another id. The client follows its cluster to a successor at one of the
// addresses that it knows, and never goes back:
//
//	the new cluster was                          the client follows
//	recovered from its own                       immediately: the old nodes stop when they hear of it
//	restored from its own, in one or more steps  once no node of its own answers: it may be a rehearsal
//	restored from an ancestor of its own         the same, if it began later: its revisions are higher
//
// A restore counts only at an address that a name server confirms: see greet.
//
// An open connection for calls counts as an answer: the refresh of the members ends it if its node is silent.
//
// Only a new connection for calls makes that decision. If a refresh finds that a node has changed its cluster, or a
// connection for waiting calls finds the recovered cluster, the connections to that address are closed, so that the
// client dials again.
//
// Sessions continue. A call number is never used twice, and a restored state has either both the effect and the
// answer of a call, or neither. That is not so after a restore from rows: see history.mayRepeatIn.

// errOtherCluster ends a connection whose node is in another cluster than at the handshake.
var errOtherCluster = errors.New("the node now belongs to another cluster")

// history returns what package lineage compares.
func (c *cluster) history() lineage.History {
	return lineage.History{Cluster: c.id, Ancestors: c.Ancestors, Recovered: c.ended, Revision: c.Revision}
}

// follow changes to the cluster that a node has named, if that has replaced the cluster of the client.
func (c *Client) follow(n *node, named *cluster) {
	c.mu.Lock()
	own, nodes := c.cluster, slices.Clone(c.nodes)
	c.mu.Unlock()
	if own == nil || !named.history().Continues(own.history()) {
		return
	}
	others := slices.DeleteFunc(nodes, func(other *node) bool { return other == n })
	hasPriority := func(found *cluster) bool {
		return found.id == own.id || found.id != named.id && found.history().IsRecoveryOf(own.id) || found.history().Continues(named.history())
	}
	if !named.history().IsRecoveryOf(own.id) && c.anyNames(others, hasPriority) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cluster.id != own.id {
		return // another connection was faster
	}
	if !named.history().IsRecoveryOf(own.id) && slices.ContainsFunc(c.nodes, func(n *node) bool { return len(n.conns) > 0 }) {
		return // one address may lead to both clusters
	}
	c.cluster = named
	c.closeOthers(nil)
	c.config.Log.Warn("the cluster was restored or recovered, and the client follows it", "resp", n.addr, "cluster", named.id, "old_cluster", own.id)
}

// anyNames connects to some nodes at once, and reports whether one names a cluster that meets a condition. A node
// that has no room for the connection may be in such a cluster.
func (c *Client) anyNames(nodes []*node, met func(*cluster) bool) bool {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	var found atomic.Bool
	var asking sync.WaitGroup
	for _, n := range nodes {
		asking.Go(func() {
			wire, err := c.connect(ctx, n)
			if err == nil {
				_ = wire.Close() // nothing is in flight
			}
			if err == nil && met(&wire.cluster) || errors.Is(err, errNoRoom) {
				found.Store(true)
				cancel()
			}
		})
	}
	asking.Wait()
	return found.Load()
}

// redial closes the connections for calls to a node that has named another cluster than that of the client.
func (c *Client) redial(n *node) {
	c.mu.Lock()
	conns := slices.Clone(n.conns)
	c.mu.Unlock()
	for _, cn := range conns {
		cn.close(errOtherCluster)
	}
}

// learn keeps what a node says about the cluster of the client. c.mu must be held.
func (c *Client) learn(named *cluster) {
	// A node that names no descent must not replace the descent that is known.
	if named.Revision >= c.cluster.Revision {
		c.cluster = named
	}
	c.setMembers(named.members)
}
