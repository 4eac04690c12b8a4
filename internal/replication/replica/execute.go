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

const (
	// defaultTimeout bounds a request to other members whose context has no deadline.
	defaultTimeout = core.ReplyWaitMin
	// callTimeMax bounds how long a call is retried. Replies are cached for an hour, and nothing
	// may be sent again after that.
	callTimeMax = 30 * time.Minute
	// chunkBytesMax bounds the calls of one attempt. It fits a frame between nodes.
	chunkBytesMax = 4 << 20
	// leadersLostMax is how many leaders may be lost while they have a call without an id. The call
	// may be the reason, and must not end one leader after the other.
	leadersLostMax = 2
)

// retryPauses separates the attempts at a call. A change of leader ends a pause early.
var retryPauses = backoff.Schedule{Min: 10 * time.Millisecond, Max: 200 * time.Millisecond}

// Execute is node.Node.Execute without the conversions for older programs.
func (r *Replica) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	calls = bridge.RefuseWaitsAmong(calls)
	return callreply.WithTypes(r.service, calls, r.execute(ctx, calls))
}

func (r *Replica) execute(ctx context.Context, calls []quorate.Call) (replies []quorate.Reply) {
	tx, err := r.data.Machine.EnclosingTx(calls)
	if err != nil {
		return refuse(len(calls), err)
	}
	if bridge.IsWatch(r.service, calls) {
		return r.executeWatch(ctx, calls)
	}
	if bridge.Waits(calls) && tx == nil {
		return r.executeWaiting(ctx, calls)
	}
	began, api, first := time.Now(), stats.SourceOf(ctx).API, r.counters.tallyOf(calls)
	defer func() { r.counters.calls(api, first, calls, replies, began) }()
	if !r.calls.Add() {
		return refuse(len(calls), inflight.Closing())
	}
	defer r.calls.Done()
	calls, valid, invalid := r.admit(ctx, calls) // first: a context with a shared deadline may have another origin
	if tx != nil {
		return invalid.Merge(r.data.Machine.ReadIn(tx, valid))
	}
	ctx, cancel := r.withDeadline(ctx)
	defer cancel()
	final := false
	if run, err := r.running(); err == nil {
		replies, final = run.executeWithoutID(ctx, valid)
	}
	if !final {
		valid, numbers := r.assignIDs(&r.sessions, valid)
		defer r.endCalls(&r.sessions, numbers)
		replies = r.executeWithRetry(ctx, valid)
	}
	return retry.Interrupted(ctx, r.withCachedReplies(ctx, calls, invalid.Merge(replies)))
}

// admit returns calls with what their context says about them, and separates the valid ones as check does.
func (r *Replica) admit(ctx context.Context, calls []quorate.Call) (all, valid []quorate.Call, invalid retry.Refused) {
	calls = withOrigin(ctx, calls)
	calls = r.withShapeRefusals(calls)
	calls = withFence(r.service, calls, r.fenceOf(ctx))
	users := r.data.Machine.Users()
	validated := r.data.Machine.Guard().Validate(r.service, calls)
	valid, invalid = check(r.service, validated, func(call *quorate.Call) error {
		if err := r.checkSizeAtLevel(call); err != nil {
			return err
		}
		return r.rates.AdmitCall(users, call)
	})
	return calls, valid, invalid
}

// withDeadline gives a context without a deadline one, and limits all others to callTimeMax.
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

// executeWithRetry executes calls in their order, with as many attempts as it takes until each call has
// a final reply or ctx ends.
func (r *Replica) executeWithRetry(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	attempts, leadersLost := r.policy.Start(calls), 0
	var crashes retry.Crashes
	for len(attempts.Pending()) > 0 {
		changed, pending := r.leaderChanged(), attempts.Pending()
		replies := r.attempt(ctx, pending[:chunkLen(pending)], changed)
		crashes.Note(r.service, pending, replies)
		if slices.ContainsFunc(replies, isLeaderLost) {
			leadersLost++
		}
		if attempts.Record(replies) && (leadersLost == leadersLostMax || leftToClient(&pending[len(replies)-1], replies[len(replies)-1]) ||
			r.isFencedOff(bridge.Raw(&pending[0]).Fence) || !r.pause(ctx, changed, retryPauses.After(attempts.Count()))) {
			attempts.GiveUp()
		}
	}
	return attempts.Replies()
}

// leftToClient reports whether the Go client, and not this node, must retry a refused call. To reclaim space may take
// minutes, and a pause for slow calls takes seconds. Meanwhile the call would block its connection, which also carries upkeep.
// Only the frames of that client have a budget.
func leftToClient(call *quorate.Call, reply quorate.Reply) bool {
	return bridge.Raw(call).Budget != nil && (admission.IsReclaiming(reply.Err) || retry.IsThrottled(reply))
}

// attempt makes one attempt at calls.
func (r *Replica) attempt(ctx context.Context, calls []quorate.Call, changed <-chan struct{}) []quorate.Reply {
	run, err := r.running()
	if err != nil {
		return refuse(len(calls), err)
	}
	return run.route(ctx, calls, changed)
}

// chunkLen returns how many of the first calls fit one attempt.
func chunkLen(calls []quorate.Call) int {
	size := 0
	for i := range calls {
		if size += entry.CallSize(&calls[i]); i > 0 && size > chunkBytesMax || i == entry.CallsMax {
			return i
		}
	}
	return len(calls)
}

// The calls of one chunk must fit one batch.
const _ = uint(chunkBytesMax - batch.BytesMax)

// pause waits before calls are retried. It returns false if there is no time left, or no node.
func (r *Replica) pause(ctx context.Context, changed <-chan struct{}, wait time.Duration) bool {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-r.retries.Done():
	case <-changed:
	case <-timer.C:
	}
	_, forming := r.running()
	// While this node closes, the next leader answers the calls in flight.
	return ctx.Err() == nil && r.retries.Err() == nil && (r.closing.Err() == nil || forming == nil)
}

// leaderChanged is closed when there may be another leader. It is nil until Start.
func (r *Replica) leaderChanged() <-chan struct{} {
	if run, err := r.running(); err == nil {
		return run.group.Changed()
	}
	return nil
}
