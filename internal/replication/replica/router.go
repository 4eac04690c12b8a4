package replica

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/sys/stopsignal"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// This file decides where one attempt at a slice of calls runs. A call is a command, which may write, or a query,
// which only reads. Only the leader executes commands, but every node can answer queries from its own state:
//
//	calls            on the leader          on a follower
//	any command      proposer (propose.go)  forwarded to the leader (forward.go)
//	only queries     reader (read.go)       reader; forwarded if this node cannot answer
//
// Queries that tolerate an old state first try stale.go. A slice that mixes queries and commands goes to the leader as
// a whole, which preserves its order.
//
// Invariants:
//
//   - The router never retries; execute.go does. It reports whether a failed call was surely not applied or has an
//     unknown outcome. The errors that this file creates all mean "not applied".
//   - An attempt makes at most one hop. A node that receives a forwarded call and does not lead refuses the call, so
//     calls cannot circle between nodes that disagree about the leader.
//   - IsLeader only chooses the path, and may be out of date. Safety comes from the paths: a command is answered after
//     its log entry has committed, and a linearizable query after a majority has confirmed the leader.
//
// The methods run concurrently, on the goroutines of this node's callers and on those that serve forwarded calls. Only
// the last fields of router change after it was built, and they are safe for concurrent use.

// router makes one attempt at calls. It exists once the node is in a cluster.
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
	scripts         core.ScriptCache // may be nil
	hold            *waiterHold
	electionTimeout time.Duration
	// calls counts the calls in flight, and closing is done when the replica begins to close.
	calls   *inflight.Calls
	closing context.Context

	// tags is the next tag: the number by which this node recognizes a call that it has forwarded (see lost.go). It
	// starts at a random value, so that other nodes use other tags.
	tags atomic.Uint64
	// askedVoters has each question that suggestSuccessor is asking, or has asked within askAgainAfter.
	askedVoters syncmap.Map
	// termOfOlderLeader is the last term whose leader has refused MethodExecuteScripts.
	//
	// Mixed(v0.7.0): it saves a round trip for each script.
	termOfOlderLeader atomic.Uint64
}

// route makes one attempt at calls of this node. It may answer only the first calls. changed is closed when there may
// be another leader.
func (r *router) route(ctx context.Context, calls []quorate.Call, changed <-chan struct{}) []quorate.Reply {
	if anyWrites(r.service, calls) {
		return r.routeCommands(ctx, calls, changed)
	}
	if tolerated := bridge.StaleMax(calls); tolerated > 0 {
		return r.routeStale(ctx, calls, tolerated, changed)
	}
	return r.routeLinearizable(ctx, calls, changed)
}

// routeCommands executes calls on the leader. At least one of them is a command.
func (r *router) routeCommands(ctx context.Context, calls []quorate.Call, changed <-chan struct{}) []quorate.Reply {
	if err := r.group.Stall.Err(); err != nil { // the disk of this node hangs
		return refuse(len(calls), err)
	}
	if r.group.IsLeader() {
		return r.proposer.execute(ctx, calls)
	}
	if bridge.Raw(&calls[0]).Fence != 0 {
		// A fence is the only term in which the calls may commit: they come from a function that runs while this node
		// leads (leadership.go). A forwarded call does not carry its fence, so the next leader would execute it.
		return refuse(len(calls), statemachine.ErrDeposed)
	}
	leader := r.group.Leader()
	if leader.ID == "" {
		return refuse(len(calls), r.peers.noLeader())
	}
	replies := r.forward(ctx, leader, calls, changed)
	if isUnknownToLeader(replies[0]) && bridge.OnlyReads(r.service, &calls[0]) {
		// The leader has executed none of the calls, and keeps its office for a query. So this node answers the query, and
		// the next attempt has the other calls.
		return r.routeLinearizable(ctx, calls[:1], changed)
	}
	r.transfers.noteForwarded(r.service, calls, replies)
	return replies
}

// routeLinearizable executes queries on a state that has every write that was acknowledged before the call.
func (r *router) routeLinearizable(ctx context.Context, calls []quorate.Call, changed <-chan struct{}) []quorate.Reply {
	replies, err := r.reader.read(ctx, calls)
	return r.forwardIfNeeded(ctx, calls, changed, replies, err)
}

// forwardIfNeeded takes the replies and the error of a read on this node. It forwards the queries if the leader may
// succeed where this node has failed: if the state of this node is behind or damaged, or if its release of the service
// cannot answer yet. Queries change nothing, so it is safe to run them again.
func (r *router) forwardIfNeeded(ctx context.Context, calls []quorate.Call, changed <-chan struct{}, replies []quorate.Reply, err error) []quorate.Reply {
	// AsIs marks the queries of an API server that follows the state of this node. The leader's reply could have a
	// revision that this state has not reached, so they are not forwarded for being behind.
	behind := errors.Is(err, errBehind) && !bridge.Raw(&calls[0]).AsIs
	if behind || err == raftgroup.ErrDamaged || slices.ContainsFunc(replies, needsOtherRelease) {
		leader := r.group.Leader()
		if leader.ID != "" && !r.group.IsLeader() {
			return blockFailedPolls(calls, r.forwardQueries(ctx, leader, calls, changed))
		}
	}
	if err != nil {
		return refuse(len(calls), err)
	}
	return replies
}

// forwardQueries is forward for queries, which may be long. A stop waits for them no longer than for queries on this node.
func (r *router) forwardQueries(ctx context.Context, leader transport.Member, calls []quorate.Call, changed <-chan struct{}) []quorate.Reply {
	forwarding, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watch := time.AfterFunc(r.reader.machine.Timeout(), func() {
		defer stopsignal.AfterFunc(ctx, func() { cancel(retry.ErrQueryStopped) })()
		select {
		case <-r.reader.stopping:
			cancel(retry.ErrQueryStopped)
		case <-forwarding.Done():
		}
	})
	defer watch.Stop()
	replies := r.forward(forwarding, leader, calls, changed)
	if context.Cause(forwarding) == retry.ErrQueryStopped && retry.Unserved(replies[0]) {
		return refuse(len(calls), retry.ErrQueryStopped)
	}
	return replies
}

// blockFailedPolls marks the errors of forwarded polls as blocked. A poll is a query that its client repeats for as
// long as the query reports that it is blocked. The leader's reply does not carry that mark, and without it the client
// would stop waiting early.
func blockFailedPolls(calls []quorate.Call, replies []quorate.Reply) []quorate.Reply {
	for i, reply := range replies {
		if bridge.Raw(&calls[i]).Polls && reply.Err != nil && retry.Decided(reply) {
			replies[i].Err = quorate.Blocked(reply.Err)
		}
	}
	return replies
}

// needsOtherRelease reports whether a query has failed only because a rolling upgrade of the service is under way, so
// that the leader's release may answer it.
func needsOtherRelease(reply quorate.Reply) bool {
	return needsOlderRelease(reply) || index.UnknownToLeader(reply.Err)
}

// needsOlderRelease reports whether a query needs a migration of a table that has not begun. The leader either runs the
// older release, which reads the table as it is, or transfers its leadership to a node that does.
func needsOlderRelease(reply quorate.Reply) bool {
	return reply.Err != nil && schema.NotBegun(reply.Err)
}

// executeWithoutID is the fast path for a single command that must take effect exactly once, if this node leads.
//
// Such a command usually gets an id, under which the state caches its reply for retries. That costs more than a small
// command. The leader needs no id: it has the reply in memory, and even if it is deposed, its own state shows whether
// the entry took effect (see proposer.awaitOutcomes).
//
// If final is false, the command was surely not applied, and the caller retries it with an id.
func (r *router) executeWithoutID(ctx context.Context, calls []quorate.Call) (replies []quorate.Reply, final bool) {
	if len(calls) != 1 || !bridge.Raw(&calls[0]).Once || calls[0].ID != "" || !writes(r.service, &calls[0]) {
		return nil, false
	}
	if !r.group.IsLeader() || r.group.Stall.Err() != nil {
		return nil, false
	}
	replies = r.proposer.execute(ctx, calls)
	// An unknown outcome must be final. This attempt had no id, so no leader could recognize a retry as a duplicate.
	mayRetry := retry.Unserved(replies[0]) || retry.IsThrottled(replies[0])
	return replies, !mayRetry
}

// routeForwarded executes calls that another node has forwarded, if this node leads. It never forwards them again.
func (r *router) routeForwarded(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	switch {
	case !r.group.IsLeader():
		return refuse(len(calls), notLeader())
	case anyWrites(r.service, calls):
		return r.proposer.execute(ctx, calls)
	}
	return r.reader.readOnLeader(ctx, calls)
}

// countSupported returns how many of the first forwarded calls this node's release of the service knows. If that is
// not all of them, it also returns the error for the remaining calls.
//
// The sender has validated the calls. So an unknown operation or argument is not the caller's mistake, but belongs to a
// newer release. The error has CodeUnavailable, so that the sender retries while suggestSuccessor moves the leadership
// to a voter that knows the call, or answers the call itself if it is a query.
func (r *router) countSupported(from transport.NodeID, calls []quorate.Call) (int, error) {
	for i := range calls {
		if bridge.Raw(&calls[i]).Refusal != nil || knowsCall(r.service, &calls[i]) {
			continue
		}
		advice := ""
		if r.peers.NeverVotes(from) {
			advice = "; an observer cannot lead, so upgrade the voters"
		}
		return i, core.ReasonOlderLeader.Errorf(core.CodeUnavailable, core.OlderLeaderText+", which does not know this form of %.64q yet%s",
			bridge.QualifiedName(&calls[i]), advice)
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

// writes reports whether a call is a command. It takes a pointer, because a copy of the call would escape to the heap.
func writes(service *quorate.Service, call *quorate.Call) bool {
	op, ok := bridge.Lookup(service, call)
	return ok && op.Writes()
}

// refuse returns n replies that all have the same error.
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
