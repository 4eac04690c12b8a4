package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/clocksync"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/stats"
)

// A call that may wait joins the wait queue of the leader (package waiting), directly or through wait_forward.go. The node
// of its caller retries it on each new leader, under one id and with the time that it has waited. The last run of a
// command is remembered under that id, so an attempt that was left behind cannot take effect afterwards.

const (
	// withdrawTimeMax is how long a caller who leaves waits to learn whether its call was being committed.
	withdrawTimeMax = time.Second
	// holdsPerTimeout is the part of an election timeout for which a new leader lets waiters join before any runs.
	// Otherwise the quickest to return would be served first.
	holdsPerTimeout = 4
)

// A wait must end while its call may still be retried.
const _ = uint64(callTimeMax - quorate.WaitMax - time.Minute)

var errWithdrawn = quorate.Errorf(quorate.CodeUnavailable, "the wait was interrupted")

// executeWaiting is execute for one call that may wait.
func (r *Replica) executeWaiting(ctx context.Context, calls []quorate.Call) (replies []quorate.Reply) {
	defer func() { r.counters.waited(ctx, stats.SourceOf(ctx).API, &calls[0], replies[0]) }()
	if !r.calls.Add() {
		return refuse(1, inflight.Closing())
	}
	defer r.calls.Done()
	calls, valid, invalid := r.admit(ctx, calls)
	dropDecoded(valid) // a wait of minutes would keep the budget from other calls
	if len(valid) == 1 {
		replies = r.waitUntilStop(ctx, valid[0])
	}
	recalling, cancel := r.withDeadline(ctx)
	defer cancel()
	return retry.Interrupted(ctx, r.withCachedReplies(recalling, calls, invalid.Merge(replies)))
}

// waitWithRetry lets a valid call wait on one leader after the other. A command has an id.
func (r *Replica) waitWithRetry(ctx context.Context, call quorate.Call) []quorate.Reply {
	began := time.Now()
	wait := *bridge.Raw(&call).Wait
	timeout := callTimeMax
	if _, ok := ctx.Deadline(); !ok {
		timeout = wait.Max + core.ReplyWait(r.config.Data.CallTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(r.closing, cancel)()

	calls := []quorate.Call{call}
	if !writes(r.service, &call) {
		replies := r.readBeforeWaiting(ctx, calls)
		wasEnded := retry.IsInterruptedQuery(replies[0]) || replies[0].Err == error(callreply.ErrNoMemory)
		if replies[0].Err == nil || isMistake(replies[0].Err) || wasEnded {
			return replies
		}
		// A query has no reply to cache.
		calls[0].ID = ""
		bridge.Raw(&calls[0]).AckedBelow = 0
	}

	var crashes retry.Crashes
	var failingSince time.Time
	attempts := r.policy.Start(calls)
	for {
		changed := r.leaderChanged()
		tried := time.Now()
		run, err := r.running()
		replies := refuse(1, err)
		if err == nil {
			replies[0] = run.attemptWaiting(ctx, calls[0], wait.Since(ctx, began), changed)
		}
		if isUnknownToLeader(replies[0]) && bridge.OnlyReads(r.service, &call) {
			if polled := r.pollWhileBlocked(ctx, calls, wait.Since(ctx, began).Max, changed); polled != nil {
				return polled
			}
		}
		crashes.Note(r.service, calls, replies)
		again := attempts.Record(replies)
		if !again {
			return attempts.Replies()
		}
		if failingSince.IsZero() || time.Since(tried) > wait.Patience {
			failingSince = time.Now()
		}
		impatient := wait.Patience > 0 && time.Since(failingSince) >= wait.Patience
		if impatient || r.isFencedOff(bridge.Raw(&call).Fence) || !r.pause(ctx, changed, retryPauses.After(attempts.Count())) ||
			r.leavesCrashToClient(ctx, &call, &crashes) {
			attempts.GiveUp()
			return withLosses(calls, attempts.Replies(), &crashes)
		}
	}
}

// isMistake reports whether a query has hung or panicked. It must not run again on the leader, where it would block all writes.
func isMistake(err error) bool {
	code := quorate.CodeOf(err)
	return code == quorate.CodeTooSlow || code == quorate.CodePanicked
}

// readBeforeWaiting tries a query once as any other. If it is not blocked, it needs no log entry.
func (r *Replica) readBeforeWaiting(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, askerKey{}, ctx), r.config.ElectionTimeout)
	defer cancel()
	changed := r.leaderChanged()
	if run, err := r.running(); err == nil && writes(r.service, &calls[0]) {
		return run.routeLinearizable(ctx, calls, changed) // a TXN of queries, which attempt would send to the leader
	}
	return r.attempt(ctx, calls, changed)
}

// attemptWaiting lets a call wait on the current leader, until there may be another one.
func (r *router) attemptWaiting(ctx context.Context, call quorate.Call, wait core.Wait, changed <-chan struct{}) quorate.Reply {
	leader := r.group.Leader()
	switch err := r.group.Stall.Err(); {
	case err != nil:
		return quorate.Reply{Err: err}
	case r.group.IsLeader():
		return r.waitHere(ctx, call, wait, nil)
	case bridge.Raw(&call).Fence != 0:
		return quorate.Reply{Err: statemachine.ErrDeposed}
	case leader.ID == "":
		return quorate.Reply{Err: r.peers.noLeader()}
	}
	return r.forwardWaiting(ctx, leader, call, wait, changed)
}

// waitHere lets a call wait on this node while it leads. unreachable may be nil: otherwise it returns why
// the caller must be taken to be gone.
func (r *router) waitHere(ctx context.Context, call quorate.Call, wait core.Wait, unreachable func() error) quorate.Reply {
	p := r.proposer
	gone := func() error {
		switch {
		case ctx.Err() != nil && r.closing.Err() != nil:
			return inflight.Closing()
		case ctx.Err() != nil:
			return errWithdrawn
		case unreachable != nil:
			return unreachable()
		}
		return nil
	}
	over := time.NewTimer(wait.Max)
	defer over.Stop()
	joined := time.Now()
	p.group.AwaitTerm(ctx)
	changed := p.group.Changed()
	term, err := p.group.LeaderTerm()
	if err != nil {
		return quorate.Reply{Err: err}
	}
	// A TTL counts from when its call was sent, so the call may not run in an entry that was stamped before.
	from := max(p.clock.Reading().Time, logtime.Time(r.hold.until.Load()))
	waiters := p.machine.Room()
	w, err := waiters.Join(call, wait.Waited+time.Since(joined), from, gone)
	if err != nil {
		return quorate.Reply{Err: err}
	}
	for err = p.batch.ProposeTime(ctx); err == nil; {
		select {
		case reply := <-w.Reply():
			return reply
		case <-over.C:
			waiters.EndWait(w)
			err = p.batch.ProposeTime(ctx)
		case <-changed:
			changed = p.group.Changed()
			if now, _ := p.group.LeaderTerm(); now != term {
				err = notLeader()
			}
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if ctx.Err() != nil {
		err = gone()
	}
	waiters.Withdraw(w, quorate.Errorf(quorate.CodeUnavailable, "%s", retry.Reason(err)))
	select {
	case reply := <-w.Reply():
		return reply
	case <-time.After(withdrawTimeMax):
		return quorate.Reply{Err: retry.Unknown("the wait ended while the call was being replicated")}
	}
}

// waiterHold lets waiters join a new leader before any of them runs.
type waiterHold struct {
	clock   *clocksync.Clock
	timeout time.Duration // the election timeout
	// until is the log time before which no waiter runs in the newest term of this node.
	until atomic.Int64
}

// begin is called when this node opens a term with so many other voters.
func (h *waiterHold) begin(others int) {
	if others > 0 {
		h.until.Store(int64(h.clock.Reading().Time.Add(h.timeout / holdsPerTimeout)))
	}
}
