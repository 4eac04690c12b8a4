package node

import (
	"context"
)

// RunOnLeader calls run whenever this node becomes the leader. If every node calls it, one of them does the
// work. It returns the result of run if run returns while the node still leads. Otherwise it waits for the
// next term, until ctx ends or the node closes.
//
// The context passed to run ends when the node loses leadership, but a node that is paused or partitioned finds out late.
// Two nodes may therefore briefly execute run at the same time, but only one of them can write: a command or Update that
// is made on this node with that context, or with a context derived from it, is committed in this term or never.
// Afterwards it fails with quorate.CodeUnavailable, and is not forwarded to the next leader. For systems outside the
// cluster, term is a fencing token: it is greater than the term of every earlier leader, even across a restore or a
// recovery. Terms then continue from Unix time in seconds, and run is not called before the clock has reached its term:
// that can take a second for each election right after the restore.
//
// A function that answers requests from memory checks its term with ConfirmTerm.
func (n *Node) RunOnLeader(ctx context.Context, run func(ctx context.Context, term uint64) error) error {
	return n.withStopCause(n.replica.RunOnLeader(ctx, run))
}

// ConfirmTerm returns nil if this node still leads in a term that RunOnLeader passed to its function, and no
// later leader had been elected when ConfirmTerm was called. A leader that serves from memory calls it after a
// request has arrived and before it answers. The answer is then as safe as a linearizable read, even on a node
// that was paused or cut off.
//
// Like such a read, it takes one round trip to a majority, which concurrent calls share. It writes nothing and depends on
// no clock. Its error has quorate.CodeUnavailable. If ctx has no deadline, it takes at most 5 s.
//
// Ask and View do not confirm a term, even with the context of RunOnLeader: they read the newest state through
// any leader.
func (n *Node) ConfirmTerm(ctx context.Context, term uint64) error {
	if err := n.peers.Foreign.Refusal(); err != nil {
		return n.withStopCause(err)
	}
	return n.withStopCause(n.replica.ConfirmTerm(ctx, term))
}

// Term returns the newest raft term that this node knows; 0 while its cluster forms. It sends no request.
func (n *Node) Term() uint64 { return n.replica.Term() }
