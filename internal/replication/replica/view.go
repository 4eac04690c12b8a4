package replica

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/storage"
)

// viewMax bounds how long View may take: the space of keys that are deleted meanwhile is not freed.
const viewMax = 10 * time.Minute

// View runs fn on a snapshot of the state; see node.Node.View.
func (r *Replica) View(ctx context.Context, fn func(view *quorate.View) error, options ...quorate.Option) (err error) {
	began := time.Now()
	api := stats.SourceOf(ctx).API
	defer func() { r.counters.function(api, stats.View, began, err) }()
	actor, err := r.admitFunction(ctx)
	if err != nil {
		return err
	}
	call := quorate.Call{Caller: actor.Caller}
	for _, option := range options {
		option(&call)
	}
	if !r.calls.Add() {
		return inflight.Closing()
	}
	defer r.calls.Done()
	actor.Caller = call.Caller
	actor.Revision = bridge.Raw(&call).Revision
	if answered, err := r.data.Machine.ViewInside(ctx, call.StaleMax, actor, fn); answered {
		return err
	}
	waiting, cancel := r.withDeadline(ctx)
	defer cancel()
	if err := r.awaitFresh(waiting, call.StaleMax); err != nil {
		return core.WithCause(err, retry.ContextError(waiting))
	}
	// Not with waiting: the default timeout is for reaching the leader, and an export takes longer.
	return r.data.Machine.RunView(ctx, r.data.Clock.Reading().Time, actor, viewMax, fn)
}

// AwaitNewest waits until the state of this node reflects everything that was acknowledged before.
func (r *Replica) AwaitNewest(ctx context.Context) error {
	if !r.calls.Add() {
		return inflight.Closing()
	}
	defer r.calls.Done()
	return r.awaitFresh(ctx, 0)
}

// awaitFresh waits until the state of this node is not older than an age; 0 for a state that reflects
// everything that was acknowledged before.
func (r *Replica) awaitFresh(ctx context.Context, age time.Duration) error {
	ctx, cancel := r.withDeadline(ctx)
	defer cancel()
	for attempts := 1; ; attempts++ {
		changed := r.leaderChanged()
		run, err := r.running()
		if err == nil {
			err = run.reader.refreshFor(ctx, age)
		}
		if err == nil {
			return nil
		}
		if !r.pause(ctx, changed, retryPauses.After(attempts)) {
			return asUnavailable(err)
		}
	}
}

// AwaitRevision waits until the state of this node has reached a revision, and returns the one that it has. It fails
// when a stop begins.
func (r *Replica) AwaitRevision(ctx context.Context, revision uint64) (uint64, error) {
	waiting, cancel := r.untilStop(ctx)
	defer cancel()
	reached, err := awaitRevision(waiting, r.data.Machine, revision)
	if err != nil && ctx.Err() == nil {
		err = r.errStopped()
	}
	return reached, err
}

func awaitRevision(ctx context.Context, machine *statemachine.Machine, revision uint64) (uint64, error) {
	for {
		state := machine.Meta()
		if state.Revision >= revision {
			return state.Revision, nil
		}
		if err := machine.Applied().Wait(ctx, state.Index+1); err != nil {
			return state.Revision, err
		}
	}
}

// Snapshot returns the state as a stream, which reflects everything that was acknowledged before. The
// stream does not keep the replica from closing; it then ends with an error.
func (r *Replica) Snapshot(ctx context.Context) (*storage.Snapshot, error) {
	if !r.calls.Add() {
		return nil, inflight.Closing()
	}
	defer r.calls.Done()
	if err := r.data.Machine.Store().RowDamage(); err != nil {
		return nil, quorate.Errorf(quorate.CodeUnavailable, "this node makes no backup, because its state is damaged or suspect: %v", err)
	}
	if err := r.awaitFresh(ctx, 0); err != nil {
		return nil, err
	}
	view, err := r.data.Machine.FlushedView()
	if err != nil {
		return nil, err
	}
	return view.Snapshot(r.config.Data.Group)
}
