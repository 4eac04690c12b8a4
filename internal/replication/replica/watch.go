package replica

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/state/feed"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage/wal"
)

// newFeed returns the feed of a replica that has joined its group.
func (r *Replica) newFeed(group *raftgroup.Group, reader *reader) *feed.Feed {
	f := feed.New(r.data.Machine, committedLog{r.data.WAL, group}, r.data.Platform.Memory, func(ctx context.Context, age time.Duration) error {
		if age > 0 && group.CheckState() == nil && reader.age.isAtMost(age) {
			return nil
		}
		return r.awaitFresh(ctx, 0)
	})
	f.RequireHealth(r.readyForWatches, r.config.ElectionTimeout)
	return f
}

// executeWatch answers one step of a watch from the log and the state of this node; a step is never forwarded.
// It is not counted as a call: most of its time it waits for a change.
func (r *Replica) executeWatch(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	if !r.calls.Add() {
		return refuse(1, inflight.Closing())
	}
	defer r.calls.Done()
	calls = withOrigin(ctx, calls)
	valid, invalid := check(r.service, calls, nil, func(call *quorate.Call) error { return r.rates.Admit(r.data.Machine.Users(), bridge.Raw(call).Login) })
	if len(valid) == 0 {
		return invalid.Merge(nil)
	}
	run, err := r.running()
	if err != nil {
		return refuse(1, err)
	}
	ctx, cancel := r.untilStop(ctx)
	defer cancel()
	if !r.hasStopped(ctx) { // a listing, or a step with news, would not notice its context
		reply := run.feed.Execute(ctx, &valid[0])
		if !retry.Unserved(reply) || !r.hasStopped(ctx) {
			return []quorate.Reply{reply}
		}
	}
	return []quorate.Reply{{Err: r.errStopped()}}
}

// committedLog implements feed.Log.
type committedLog struct {
	wal   *wal.Log
	group *raftgroup.Group
}

// FirstIndex implements feed.Log.
func (l committedLog) FirstIndex() uint64 { return l.wal.FirstIndex() }

// HasAfter implements feed.Log.
func (l committedLog) HasAfter(index uint64) bool {
	return l.wal.IsWriting() || l.wal.LastIndex() > index
}

// Entry implements feed.Log.
func (l committedLog) Entry(ctx context.Context, index uint64) (statemachine.Entry, error) {
	e, err := l.group.CommittedEntry(ctx, index)
	if errors.Is(err, wal.ErrNotFound) || errors.Is(err, wal.ErrCorrupt) {
		err = feed.ErrGone
	}
	return e, err
}
