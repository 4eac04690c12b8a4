package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// router makes one attempt at calls: from the state of this node, in the log if it leads, or by
// forwarding them to the leader. It exists once the node is in a cluster.
type router struct {
	service         *quorate.Service
	policy          *retry.Policy
	port            *transport.Transport
	group           *raftgroup.Group
	reader          *reader
	proposer        *proposer
	transfers       *transferReasons
	peers           Members
	counters        counters
	shapes          *forwardedShapes
	hold            *waiterHold
	electionTimeout time.Duration
	// calls and closing are as in Replica.
	calls   *inflight.Calls
	closing context.Context
	// tags numbers forwarded calls. It begins anywhere, so that calls of other nodes have other
	// numbers.
	tags atomic.Uint64
	// untraced is the last leader that did not accept traces.
	untraced legacyLeader
	// askedVoters has the id of each voter that suggestSuccessor is asking, or has asked within askAgainAfter.
	askedVoters sync.Map
}

// route executes queries on the state of this node, and all other calls on the leader.
// Changed is closed when there may be another leader.
func (r *router) route(ctx context.Context, calls []quorate.Call, changed <-chan struct{}) []quorate.Reply {
	if anyWrites(r.service, calls) {
		if err := r.group.Stall.Err(); err != nil {
			return refuse(len(calls), err)
		}
		if r.group.IsLeader() {
			return r.proposer.execute(ctx, calls)
		}
		if bridge.Raw(&calls[0]).Fence != 0 {
			return refuse(len(calls), statemachine.ErrDeposed)
		}
		leader := r.group.Leader()
		if leader.ID == "" {
			return refuse(len(calls), r.peers.noLeader())
		}
		replies := r.forward(ctx, leader, calls, changed)
		r.transfers.noteForwarded(calls, replies)
		return replies
	}
	if tolerated := bridge.StaleMax(calls); tolerated > 0 {
		return r.routeStale(ctx, calls, tolerated, changed)
	}
	return r.routeLinearizable(ctx, calls, changed)
}

// routeLinearizable executes queries on a state that has everything that was acknowledged before.
func (r *router) routeLinearizable(ctx context.Context, calls []quorate.Call, changed <-chan struct{}) []quorate.Reply {
	replies, err := r.reader.read(ctx, calls)
	return r.forwardIfNeeded(ctx, calls, changed, replies, err)
}

// forwardIfNeeded takes the results of a read on this node, and returns the leader's replies instead if those are better.
func (r *router) forwardIfNeeded(ctx context.Context, calls []quorate.Call, changed <-chan struct{}, replies []quorate.Reply, err error) []quorate.Reply {
	// A server that follows the state of this node must not get a revision that the state has not reached.
	behind := errors.Is(err, errBehind) && !bridge.Raw(&calls[0]).AsIs
	if behind || err == raftgroup.ErrDamaged || slices.ContainsFunc(replies, needsOtherRelease) {
		if leader := r.group.Leader(); leader.ID != "" && !r.group.IsLeader() {
			return blockFailedPolls(calls, r.forward(ctx, leader, calls, changed))
		}
	}
	if err != nil {
		return refuse(len(calls), err)
	}
	return replies
}

// blockFailedPolls treats each forwarded poll that has failed as blocked, because the leader's reply does not tell.
func blockFailedPolls(calls []quorate.Call, replies []quorate.Reply) []quorate.Reply {
	for i, reply := range replies {
		if bridge.Raw(&calls[i]).Polls && reply.Err != nil && retry.Decided(reply) {
			replies[i].Err = quorate.Blocked(reply.Err)
		}
	}
	return replies
}

// needsOtherRelease reports whether the leader's release may answer a query that this release cannot.
func needsOtherRelease(reply quorate.Reply) bool {
	return needsOlderRelease(reply) || index.UnknownToLeader(reply.Err)
}

// needsOlderRelease reports whether a query waits for a migration that has not begun. The leader either runs the
// older release, or transfers its leadership to that.
func needsOlderRelease(reply quorate.Reply) bool {
	return reply.Err != nil && schema.NotBegun(reply.Err)
}

// executeWithoutID executes a single command that is to take effect once without giving it an id, if this node leads: it
// learns the outcome from its own state. If the reply is not final, the command was surely not applied.
func (r *router) executeWithoutID(ctx context.Context, calls []quorate.Call) (replies []quorate.Reply, final bool) {
	if len(calls) != 1 || !bridge.Raw(&calls[0]).Once || calls[0].ID != "" || !writes(r.service, &calls[0]) ||
		!r.group.IsLeader() || r.group.Stall.Err() != nil {
		return nil, false
	}
	replies = r.proposer.execute(ctx, calls)
	reply := replies[0]
	if retry.IsThrottled(reply) {
		return replies, false
	}
	return replies, quorate.CodeOf(reply.Err) != quorate.CodeUnavailable || reply.Revision != 0 || retry.OutcomeUnknown(reply.Err)
}

// routeForwarded executes calls that another node forwarded, if this node leads. Queries without a
// command among them are executed on the state once this node is confirmed as the leader; with one,
// all of them are executed in their order.
func (r *router) routeForwarded(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	switch {
	case !r.group.IsLeader():
		return refuse(len(calls), notLeader())
	case anyWrites(r.service, calls):
		return r.proposer.execute(ctx, calls)
	}
	return r.reader.readOnLeader(ctx, calls)
}

// countSupported returns how many of the first calls that another node forwarded this release of the
// service supports, and the error of the call after them. The other node has checked the calls:
// what this node does not know is newer, and not wrong. So they are to be retried, and soon on the
// node that supports them: it gets the leadership, unless it never votes.
func (r *router) countSupported(from transport.NodeID, calls []quorate.Call) (int, error) {
	for i := range calls {
		if bridge.Raw(&calls[i]).Refusal != nil || knowsCall(r.service, &calls[i]) {
			continue
		}
		next := ""
		if r.peers.NeverVotes(from) {
			next = "; an observer cannot lead, so upgrade the voters"
		}
		return i, quorate.Errorf(quorate.CodeUnavailable, olderLeaderText+", which does not know this form of %.64q yet%s", bridge.QualifiedName(&calls[i]), next)
	}
	return len(calls), nil
}

func anyWrites(service *quorate.Service, calls []quorate.Call) bool {
	for i := range calls {
		if writes(service, &calls[i]) {
			return true
		}
	}
	return false
}

// writes returns true for a command. It takes a pointer, because a copy of a call would be
// allocated.
func writes(service *quorate.Service, call *quorate.Call) bool {
	op, ok := bridge.Lookup(service, call)
	return ok && op.Writes()
}

// refuse returns n replies with one error.
func refuse(n int, err error) []quorate.Reply {
	replies := make([]quorate.Reply, n)
	for i := range replies {
		replies[i].Err = err
	}
	return replies
}

func notLeader() *quorate.Error {
	return quorate.Errorf(quorate.CodeUnavailable, "the node that the call was forwarded to is not the leader")
}
