package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/statemachine"
)

// Leadership runs functions of the program while its replica leads.
type Leadership struct{ *Replica }

// fenceKey is the context key of the term in which a function runs on a replica.
type fenceKey struct{ replica *Replica }

// Run is node.Node.RunOnLeader.
func (l Leadership) Run(ctx context.Context, run func(ctx context.Context, term uint64) error) error {
	for l.wait(ctx, func(term uint64) bool { return term != 0 }) {
		term := l.term()
		if term == 0 {
			continue
		}
		err := l.runInTerm(ctx, term, run)
		// A call of run may have failed because another node leads, before this one knows.
		if ctx.Err() == nil && l.closing.Err() == nil && l.confirm(ctx, term) {
			return err
		}
		l.pause(ctx, l.changed(), retryMax)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return closed()
}

func (l Leadership) runInTerm(ctx context.Context, term uint64, run func(ctx context.Context, term uint64) error) error {
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, fenceKey{l.Replica}, term))
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		l.wait(ctx, func(now uint64) bool { return now != term })
		cancel(statemachine.ErrDeposed)
	})
	return run(ctx, term)
}

// term returns the term in which the replica serves as the leader; 0 if it does not.
func (l Leadership) term() uint64 {
	router := l.router.Load()
	if router == nil {
		return 0
	}
	term, _ := router.group.LeaderTerm() // 0 with an error
	return term
}

// wait waits until the result of term meets a condition. It returns false if ctx ends or the replica closes.
func (l Leadership) wait(ctx context.Context, met func(term uint64) bool) bool {
	for ctx.Err() == nil && l.closing.Err() == nil {
		changed := l.changed()
		if met(l.term()) {
			return true
		}
		select {
		case <-changed:
		case <-time.After(retryMax): // there is no channel before the replica has started
		case <-ctx.Done():
		case <-l.closing.Done():
		}
	}
	return false
}

// confirm reports whether a majority still follows this replica in a term.
func (l Leadership) confirm(ctx context.Context, term uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	_, err := l.router.Load().reader.confirmLeader(ctx)
	return err == nil && l.term() == term
}

// fenceOf returns the term in which the commands of a context must be executed; 0 for any.
func (l Leadership) fenceOf(ctx context.Context) uint64 {
	term, _ := ctx.Value(fenceKey{l.Replica}).(uint64)
	return term
}

// isOver reports whether a fence refuses all commands from now on.
func (l Leadership) isOver(fence uint64) bool { return fence != 0 && l.term() != fence }

// withFence returns calls that only the leader of a term executes, if any of them writes.
func withFence(service *quorate.Service, calls []quorate.Call, fence uint64) []quorate.Call {
	if fence == 0 || !anyWrites(service, calls) {
		return calls
	}
	calls = slices.Clone(calls) // the caller may use its slice with another context
	for i := range calls {
		internal.Raw(&calls[i]).Fence = fence
	}
	return calls
}
