package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// This file runs a user's function for as long as this node leads, so that one node of the cluster does some work.
//
// A node learns late that it was deposed, if it was paused or cut off. So the function can run on two nodes at once, and
// canceling its context cannot prevent that. Instead the function is fenced: its context carries the term in which it
// was started, and each command or transaction that is made with the context gets that term as its fence.
//
// Invariants:
//
//   - A fenced write commits in the term of its fence, or never. The state machine refuses it in any other term, the
//     router does not forward it to another leader, and its retries end with the term.
//   - RunOnLeader returns the function's result only if a majority has confirmed the term after the function returned.
//     Otherwise the function runs again as soon as this node leads. That is the same term if only the confirmation failed.
//   - The term that the function receives is higher than the term of every earlier leader, even across a restore from a
//     backup if the clocks are right. So it can serve as a fencing token outside the cluster.
//
// Calls that only read are not fenced. A function that answers requests from its own memory calls ConfirmTerm instead.
//
// Goroutines: the function runs on the goroutine that calls RunOnLeader. While it runs, a second goroutine watches the
// term and cancels the function's context; runInTerm waits for that goroutine. This file keeps no shared state.

// fenceKey is the context key of a fence. It includes the replica, because a process may run several replicas, and a
// term of one means nothing to the others.
type fenceKey struct{ replica *Replica }

// RunOnLeader calls run in each term that this node leads, until run returns while the node still leads, ctx ends or the
// replica closes. See node.Node.RunOnLeader.
func (r *Replica) RunOnLeader(ctx context.Context, run func(ctx context.Context, term uint64) error) error {
	leads := func(term uint64) bool { return term != 0 && r.config.Data.FrozenAt == nil }
	for r.awaitTerm(ctx, leads) {
		term := r.leaderTerm()
		if term == 0 {
			continue // deposed since awaitTerm returned
		}
		err := r.runInTerm(ctx, term, run)
		// run may have returned only because its writes were fenced off, before this node knows that it was deposed.
		// That is not the end of the work. So the result counts only if a majority confirms the term.
		if ctx.Err() == nil && r.closing.Err() == nil && r.stillLeads(ctx, term) {
			return err
		}
		r.pause(ctx, r.leaderChanged(), retryPauses.Max)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return inflight.Closing()
}

// runInTerm calls run with a context that has term as its fence, and that ends when this node no longer leads in term.
func (r *Replica) runInTerm(ctx context.Context, term uint64, run func(ctx context.Context, term uint64) error) error {
	ctx = context.WithValue(ctx, fenceKey{r}, term)
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil) // runs before Wait, and ends the watcher
	watching.Go(func() {
		r.awaitTerm(ctx, func(now uint64) bool { return now != term })
		cancel(statemachine.ErrDeposed)
	})
	// A restored cluster does not know the last term of its predecessor, so its terms continue from Unix time in
	// seconds. Quick elections can then take the term ahead of the clock, and another restore could repeat that term.
	// So the term is not handed out as a token before the clock has reached it.
	wait := snapshots.TermWait(term, r.config.Data.Platform.Now())
	if wait > 0 && !backoff.Sleep(ctx, wait) {
		return context.Cause(ctx)
	}
	return run(ctx, term)
}

// leaderTerm returns the term in which this node believes that it leads and is ready to serve; 0 if there is none.
func (r *Replica) leaderTerm() uint64 {
	run, err := r.running()
	if err != nil {
		return 0
	}
	term, _ := run.group.LeaderTerm() // 0 with an error
	return term
}

// awaitTerm waits until the result of leaderTerm meets a condition. It returns false if ctx ends or the replica closes.
func (r *Replica) awaitTerm(ctx context.Context, met func(term uint64) bool) bool {
	for ctx.Err() == nil && r.closing.Err() == nil {
		changed := r.leaderChanged() // before the check, so that no change is missed
		if met(r.leaderTerm()) {
			return true
		}
		select {
		case <-changed:
		case <-time.After(retryPauses.Max): // changed is nil until the replica has started
		case <-ctx.Done():
		case <-r.closing.Done():
		}
	}
	return false
}

// ConfirmTerm returns nil if this node leads in term, and no later leader had been elected when ConfirmTerm was called.
// It retries for as long as the node believes that it leads in term. See node.Node.ConfirmTerm.
func (r *Replica) ConfirmTerm(ctx context.Context, term uint64) error {
	if !r.calls.Add() {
		return inflight.Closing()
	}
	defer r.calls.Done()
	ctx, cancel := r.withDeadline(ctx)
	defer cancel()
	for attempts := 1; term != 0 && r.leaderTerm() == term; attempts++ {
		changed := r.leaderChanged()
		err := r.confirmLeader(ctx)
		// The round confirms whichever term this node leads, and the node may have been deposed and elected again.
		// Terms only rise, so if it leads in term both before and after the round, the round has confirmed term.
		if err == nil && r.leaderTerm() == term {
			return nil
		}
		if err != nil && !r.pause(ctx, changed, retryPauses.After(attempts)) {
			return core.WithCause(asUnavailable(err), retry.ContextError(ctx))
		}
	}
	return quorate.Errorf(quorate.CodeUnavailable, "this node does not lead in term %d", term)
}

// stillLeads reports whether a majority confirms this node as the leader of term. It makes only one attempt.
func (r *Replica) stillLeads(ctx context.Context, term uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	err := r.confirmLeader(ctx)
	return err == nil && r.leaderTerm() == term
}

// confirmLeader waits for one round in which a majority confirms this node as the leader, as for a linearizable read.
func (r *Replica) confirmLeader(ctx context.Context) error {
	run, err := r.running()
	if err == nil {
		_, err = run.reader.confirmLeader(ctx)
	}
	return err
}

// fenceOf returns the only term in which the writes of a context may commit; 0 for any term.
func (r *Replica) fenceOf(ctx context.Context) uint64 {
	term, _ := ctx.Value(fenceKey{r}).(uint64)
	return term
}

// isFencedOff reports whether the term of a fence is over. A node never leads the same term twice, so no retry of a
// write with that fence can succeed.
func (r *Replica) isFencedOff(fence uint64) bool { return fence != 0 && r.leaderTerm() != fence }

// withFence returns calls with a fence, if any of them writes. All calls get the fence, including the queries, because
// the router and the retry loop check only the first call.
func withFence(service *quorate.Service, calls []quorate.Call, fence uint64) []quorate.Call {
	if fence == 0 || !anyWrites(service, calls) {
		return calls
	}
	calls = slices.Clone(calls) // the caller may use its slice with another context
	for i := range calls {
		bridge.Raw(&calls[i]).Fence = fence
	}
	return calls
}
