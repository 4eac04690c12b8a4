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

// fenceKey is the context key of the term in which a function runs on a replica.
type fenceKey struct{ replica *Replica }

// RunOnLeader is node.Node.RunOnLeader.
func (r *Replica) RunOnLeader(ctx context.Context, run func(ctx context.Context, term uint64) error) error {
	for r.awaitTerm(ctx, func(term uint64) bool { return term != 0 }) {
		term := r.leaderTerm()
		if term == 0 {
			continue
		}
		err := r.runInTerm(ctx, term, run)
		// A call of run may have failed because another node leads, before this one knows.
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

func (r *Replica) runInTerm(ctx context.Context, term uint64, run func(ctx context.Context, term uint64) error) error {
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, fenceKey{r}, term))
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		r.awaitTerm(ctx, func(now uint64) bool { return now != term })
		cancel(statemachine.ErrDeposed)
	})
	// A token that is ahead of the clock could come again after a restore.
	if wait := snapshots.TermWait(term, r.config.Data.Platform.Now()); wait > 0 && !backoff.Sleep(ctx, wait) {
		return context.Cause(ctx)
	}
	return run(ctx, term)
}

// leaderTerm returns the term in which the replica serves as the leader; 0 if it does not.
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
		changed := r.leaderChanged()
		if met(r.leaderTerm()) {
			return true
		}
		select {
		case <-changed:
		case <-time.After(retryPauses.Max): // there is no channel before the replica has started
		case <-ctx.Done():
		case <-r.closing.Done():
		}
	}
	return false
}

// ConfirmTerm is node.Node.ConfirmTerm. Terms only rise, so a round between two moments at which the replica leads
// in a term is a round of that term.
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
		if err == nil && r.leaderTerm() == term {
			return nil
		}
		if err != nil && !r.pause(ctx, changed, retryPauses.After(attempts)) {
			return core.WithCause(asUnavailable(err), retry.ContextError(ctx))
		}
	}
	return quorate.Errorf(quorate.CodeUnavailable, "this node does not lead in term %d", term)
}

// stillLeads reports whether a majority still follows this replica in a term.
func (r *Replica) stillLeads(ctx context.Context, term uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	err := r.confirmLeader(ctx)
	return err == nil && r.leaderTerm() == term
}

// confirmLeader makes one round in which a majority confirms this replica as the leader.
func (r *Replica) confirmLeader(ctx context.Context) error {
	run, err := r.running()
	if err == nil {
		_, err = run.reader.confirmLeader(ctx)
	}
	return err
}

// fenceOf returns the term in which the commands of a context must be executed; 0 for any.
func (r *Replica) fenceOf(ctx context.Context) uint64 {
	term, _ := ctx.Value(fenceKey{r}).(uint64)
	return term
}

// isFencedOff reports whether a fence refuses all commands from now on.
func (r *Replica) isFencedOff(fence uint64) bool { return fence != 0 && r.leaderTerm() != fence }

// withFence returns calls that only the leader of a term executes, if any of them writes.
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
