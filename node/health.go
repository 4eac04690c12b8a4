package node

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/internal/replication/transport"
)

// notReadyMembers asks the members, and returns why those that answer cannot serve. It returns nil if this node, the
// leader, cannot serve: then no follower can, whatever its own condition.
func (n *Node) notReadyMembers(ctx context.Context) map[transport.NodeID]string {
	// Status has its own time limit. With a context that ends earlier, no member would seem to have a problem.
	status := n.Status(context.WithoutCancel(ctx))
	if n.canServe() != nil {
		return nil
	}
	reasons := make(map[transport.NodeID]string)
	for _, m := range status.Members {
		reasons[transport.NodeID(m.ID)] = m.NotReady
		if m.NotReady != "" && m.Integrity.Damage.ConcernsState() {
			reasons[transport.NodeID(m.ID)] = membership.Damaged
		}
	}
	return reasons
}

// Health returns nil if this node can serve: a call through it would succeed now. Otherwise the error says why not.
// A node that replaces a voter, as after the loss of its disk, also reports an error until it has that voter's vote, so that
// nobody stops the next voter too early. Health does not wait and makes no request. Ready waits for the same condition.
func (n *Node) Health() error {
	if n.ctx.Err() != nil {
		return n.stopped()
	}
	return n.peers.Ready()
}

// canServe is Health without the wait for a vote. It is what the other members are told.
func (n *Node) canServe() error {
	if n.ctx.Err() != nil {
		return n.stopped()
	}
	return n.peers.CanServe()
}

// readyInterval is how often Ready checks.
const readyInterval = 20 * time.Millisecond

// Ready waits until the node can serve: there is a leader that commits, the node and the leader can reach
// each other, and the state of the node has caught up. A node that replaces a voter also waits for that voter's vote.
// Ready returns the error of ctx, or the error of a node that stopped.
func (n *Node) Ready(ctx context.Context) error {
	ticker := time.NewTicker(readyInterval)
	defer ticker.Stop()
	for {
		missing := n.peers.Ready()
		if missing == nil {
			n.replica.ShapeGuard().ReportShapes()
			return nil
		}
		select {
		case <-ctx.Done():
			if command := n.peers.RecoveryAdvice(); command != "" {
				missing = fmt.Errorf("%w; if they are permanently lost: %s", missing, command)
			}
			return notReadyError{missing, ctx.Err()}
		case <-n.ctx.Done():
			return n.stopped()
		case <-ticker.C:
		}
	}
}

// LocallyReady returns nil if the node runs, its state is open and its disk responds. Unlike Ready,
// it does not depend on the other nodes.
func (n *Node) LocallyReady() error {
	if n.ctx.Err() != nil {
		return n.stopped()
	}
	return n.replica.Status().Stalled
}

// LocallyReady is the same as Node.LocallyReady.
func LocallyReady(n *Node) error { return n.LocallyReady() }

// notReadyError says what a node still waits for, and wraps the error of the context that ended first.
type notReadyError struct{ missing, cause error }

func (e notReadyError) Error() string { return e.missing.Error() }

func (e notReadyError) Unwrap() error { return e.cause }
