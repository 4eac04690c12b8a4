package replica

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/batch"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/stats"
)

// This file is where the calls of this node's own clients enter the replica, and where they are retried. A call
// invokes an operation of the user's service: a command, which may write, or a query, which only reads.
//
// An attempt at a call can fail because there is no leader, or because the leader changes. The caller should notice
// neither, and a retry must not apply a command twice. So each call takes these steps:
//
//  1. admit validates the call, and checks the rate limit of its user.
//  2. A command that must take effect exactly once gets an id, if it has none. The leader stores the first reply to
//     an id in the replicated state, and answers each retry with that cached reply. Only a single command on the
//     leader itself is first tried without an id.
//  3. executeWithRetry makes attempts until the reply is final or the deadline passes. The router makes each attempt,
//     on this node or through the leader.
//  4. withCachedReplies looks up the ids of refused calls, because a refused call may be the retry of an applied call.
//
// Two kinds of call may block for long, and leave this path at its start: the step of a watch, which returns the next
// changes of some rows (watch.go), and a call that waits until its operation can proceed (wait.go).
//
// Invariants:
//
//   - Each call gets one reply, and the calls of one slice take effect in their order.
//   - An error says "not applied" only if no attempt has taken effect or still can. Otherwise it says that the outcome
//     is unknown. retry.Attempts keeps that record.
//   - A call is attempted again only if it was surely not applied, or has an id, or only reads.
//   - No call is attempted after its cached reply may have expired: see callTimeMax.
//
// All functions run on the goroutine of the caller, and any number of callers may run them concurrently. The state of
// the retries is local to each caller.

const (
	// defaultTimeout bounds a request to other members whose context has no deadline.
	defaultTimeout = core.ReplyWaitMin
	// callTimeMax bounds how long a call is retried. A reply is cached for an hour, and a retry that arrived later
	// would be applied again.
	callTimeMax = 30 * time.Minute
	// chunkBytesMax bounds the calls of one attempt, so that they fit one message between nodes.
	chunkBytesMax = 4 << 20
	// leadersLostMax is how many leaders may be lost while they have a forwarded call without an id. The call itself
	// may be what crashes them, and further retries would crash one leader after the other.
	leadersLostMax = 2
)

// retryPauses separates the attempts at a call. A change of leader ends a pause early.
var retryPauses = backoff.Schedule{Min: 10 * time.Millisecond, Max: 200 * time.Millisecond}

// Execute executes calls in their order, and returns one reply for each call. It is node.Node.Execute.
func (r *Replica) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	calls = bridge.RefuseWaitsAmong(calls)
	return callreply.WithTypes(r.service, calls, r.execute(ctx, markWhole(r.service, calls)))
}

func (r *Replica) execute(ctx context.Context, calls []quorate.Call) (replies []quorate.Reply) {
	// If the caller is user code inside a transaction, its queries read that transaction.
	enclosing, err := r.data.Machine.Enclosing(ctx, calls)
	if err != nil {
		return refuse(len(calls), err)
	}
	if bridge.IsWatch(r.service, calls) {
		return r.executeWatch(ctx, calls)
	}
	if bridge.Waits(calls) && enclosing.Tx() == nil {
		return r.executeWaiting(ctx, calls)
	}

	began := time.Now()
	api := stats.SourceOf(ctx).API
	firstTally := r.counters.tallyOf(calls)
	defer func() { r.counters.calls(api, firstTally, calls, replies, began) }()
	if !r.calls.Add() {
		return refuse(len(calls), inflight.Closing())
	}
	defer r.calls.Done()

	// admit reads the user from the values of ctx, so it must precede withDeadline, which may return a context with
	// the values of another caller.
	calls, valid, invalid := r.admit(ctx, calls)
	defer dropDecoded(valid)
	if lent, answered := r.data.Machine.ReadInside(ctx, enclosing, valid); answered {
		return invalid.Merge(lent)
	}
	if bridge.Waits(valid) { // the enclosing transaction has ended meanwhile
		return r.executeWaiting(ctx, valid)
	}
	ctx, cancel := r.withDeadline(ctx)
	defer cancel()

	// A leader first tries a single command without an id, which saves the cost of a cached reply. If that reply is
	// not final, the command was surely not applied, so it is safe to start over with an id.
	final := false
	if run, err := r.running(); err == nil {
		replies, final = run.executeWithoutID(ctx, valid)
	}
	if !final {
		identified, numbers := r.assignIDs(&r.sessions, valid)
		defer r.endCalls(&r.sessions, numbers)
		replies = r.executeWithRetry(ctx, identified)
	}
	replies = r.withCachedReplies(ctx, calls, invalid.Merge(replies))
	return retry.Interrupted(ctx, replies)
}

// admit attaches the user and the fence (see leadership.go) in ctx to calls, and checks the calls. It returns all
// calls, the valid calls, and the errors of the invalid calls. invalid.Merge puts those errors back among the replies
// to the valid calls. The caller must pass the valid calls to dropDecoded.
func (r *Replica) admit(ctx context.Context, calls []quorate.Call) (all, valid []quorate.Call, invalid retry.Refused) {
	calls = withOrigin(ctx, calls)
	calls = r.withShapeRefusals(calls)
	calls = withFence(r.service, calls, r.fenceOf(ctx))
	users := r.data.Machine.Users()
	validated := r.data.Machine.Guard().Validate(r.service, calls, &r.decoded)
	valid, invalid = check(r.service, validated, &r.decoded, func(call *quorate.Call) error {
		return r.rates.AdmitCall(users, call)
	})
	return calls, valid, invalid
}

// withDeadline adds the default deadline to a context that has none, and limits any other deadline to callTimeMax.
//
// To save a timer for each call, callers without a deadline share contexts. The result may therefore have the values
// of another caller's context: read the values of ctx before calling withDeadline.
func (r *Replica) withDeadline(ctx context.Context) (context.Context, func()) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return r.deadlines.Within(ctx, core.ReplyWait(r.config.Data.CallTimeout))
	}
	if time.Until(deadline) > callTimeMax {
		return context.WithTimeout(ctx, callTimeMax)
	}
	return ctx, func() {}
}

// executeWithRetry executes calls in their order. It makes attempts until each call has a final reply, ctx ends, or
// another attempt would be useless or harmful.
func (r *Replica) executeWithRetry(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	attempts := r.policy.Start(calls)
	leadersLost := 0
	var crashes retry.Crashes
	for len(attempts.Pending()) > 0 {
		// Take the channel before the attempt chooses a leader, so that no change of leader is missed.
		changed := r.leaderChanged()
		pending := attempts.Pending()
		replies := r.attempt(ctx, pending[:chunkLen(pending)], changed)

		// crashes.Note changes the replies: it makes their errors final if these calls seem to crash the nodes that receive them.
		crashes.Note(r.service, pending, replies)
		if slices.ContainsFunc(replies, isLeaderLost) {
			leadersLost++
		}
		again := attempts.Record(replies)
		if !again {
			continue // with the next chunk, if there is one
		}

		last := len(replies) - 1
		switch {
		case leadersLost == leadersLostMax, leftToClient(&pending[last], replies[last]):
			attempts.GiveUp()
		case retry.IsInterruptedQuery(replies[last]):
			attempts.GiveUp()
		case r.isFencedOff(bridge.Raw(&pending[0]).Fence):
			// The calls may be executed only in one term of this node, and that term is over.
			attempts.GiveUp()
		case !r.pause(ctx, changed, retryPauses.After(attempts.Count())):
			attempts.GiveUp()
		case r.leavesCrashToClient(ctx, &pending[last], &crashes):
			attempts.GiveUp()
		}
	}
	return withLosses(calls, attempts.Replies(), &crashes)
}

// leftToClient reports whether the Go client, and not this node, must retry a refused call.
//
// Two refusals last long: the leader may need minutes to reclaim disk space, and it throttles a caller of slow commands
// for seconds. If this node retried for so long, the call would block the client's connection, which also carries the
// renewals of the client's sessions and locks. Among the callers of this node, only the Go client sets Budget.
func leftToClient(call *quorate.Call, reply quorate.Reply) bool {
	return bridge.Raw(call).Budget != nil && (admission.IsReclaiming(reply.Err) || retry.IsThrottled(reply))
}

// attempt makes one attempt at calls. It may answer only the first calls, but answers at least one.
func (r *Replica) attempt(ctx context.Context, calls []quorate.Call, changed <-chan struct{}) []quorate.Reply {
	run, err := r.running()
	if err != nil {
		return refuse(len(calls), err)
	}
	return run.route(ctx, calls, changed)
}

// chunkLen returns how many of the first calls fit one attempt. The first call always fits.
func chunkLen(calls []quorate.Call) int {
	size := 0
	for i := range calls {
		size += entry.CallSize(&calls[i])
		if (i > 0 && size > chunkBytesMax) || i == entry.CallsMax {
			return i
		}
	}
	return len(calls)
}

// This fails to compile if a chunk is too small for the calls of one batch.
const _ = uint(chunkBytesMax - batch.BytesMax)

// pause waits before a retry, for the time wait or until changed is closed. It reports whether the caller may retry.
func (r *Replica) pause(ctx context.Context, changed <-chan struct{}, wait time.Duration) bool {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-r.retries.Done():
	case <-changed:
	case <-timer.C:
	}
	if ctx.Err() != nil || r.retries.Err() != nil {
		return false
	}
	// A node that closes keeps retrying until r.retries ends, so that the next leader answers its calls in flight.
	// But a node that closes before it has joined a cluster will never have a leader.
	_, err := r.running()
	hasStarted := err == nil
	return r.closing.Err() == nil || hasStarted
}

// leaderChanged returns a channel that is closed at the next change of this node's role, term or leader. It returns nil
// until Start.
func (r *Replica) leaderChanged() <-chan struct{} {
	if run, err := r.running(); err == nil {
		return run.group.Changed()
	}
	return nil
}
