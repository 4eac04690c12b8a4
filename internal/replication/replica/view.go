package replica

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/stats"
)

// viewMax bounds how long View may take: the space of keys that are deleted meanwhile is not freed.
const viewMax = 10 * time.Minute

// View runs fn on a snapshot of the state; see node.Node.View.
func (r *Replica) View(ctx context.Context, fn func(view *quorate.View) error, options ...quorate.Option) (err error) {
	began, api := time.Now(), stats.SourceOf(ctx).API
	defer func() { r.counters.function(api, stats.View, began, err) }()
	actor, err := r.admitFunction(ctx)
	if err != nil {
		return err
	}
	call := quorate.Call{Caller: actor.Caller}
	for _, option := range options {
		option(&call)
	}
	if !r.calls.add() {
		return closed()
	}
	defer r.calls.remove()
	waiting, cancel := r.withDeadline(ctx)
	defer cancel()
	if err := r.awaitFresh(waiting, call.StaleMax); err != nil {
		return bridge.WithCause(err, bridge.ContextError(waiting))
	}
	actor.Caller = call.Caller
	return r.machine.RunView(r.clock.Reading().Time, actor, viewMax, fn)
}

// awaitFresh waits until the state of this node is not older than an age; 0 for a state that reflects
// everything that was acknowledged before.
func (r *Replica) awaitFresh(ctx context.Context, age time.Duration) error {
	ctx, cancel := r.withDeadline(ctx)
	defer cancel()
	for attempts := 1; ; attempts++ {
		changed := r.changed()
		err := error(r.forming())
		if router := r.router.Load(); router != nil {
			err = router.reader.refreshFor(ctx, age)
		}
		if err == nil {
			return nil
		}
		if quorate.CodeOf(err) == quorate.CodeTooStale || !r.pause(ctx, changed, retryPauses.After(attempts)) {
			return asUnavailable(err)
		}
	}
}

// AwaitRevision waits until the state of this node has reached a revision, and returns the one that it has.
func (r *Replica) AwaitRevision(ctx context.Context, revision uint64) (uint64, error) {
	for {
		state := r.machine.Meta()
		if state.Revision >= revision {
			return state.Revision, nil
		}
		if err := r.machine.Applied().Wait(ctx, state.Index+1); err != nil {
			return state.Revision, err
		}
	}
}
