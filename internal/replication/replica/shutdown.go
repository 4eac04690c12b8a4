package replica

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
)

const (
	// closingRetryMax is how long calls are retried while the node closes: the other nodes elect
	// a leader sooner, if they can.
	closingRetryMax = 3 * time.Second
	// lateMax is how long Close waits for calls beyond the time that one may take.
	lateMax = time.Second
)

// TransferLeadership transfers leadership to another node if this one leads. It returns when
// another node leads, when ctx ends, or after 2 s.
func (r *Replica) TransferLeadership(ctx context.Context) {
	if router := r.router.Load(); router != nil && r.closing.Err() == nil {
		router.group.TransferLeadership(ctx, "")
	}
}

// Abort makes a replica that has failed close without waiting for calls. It returns at once.
func (r *Replica) Abort() {
	r.aborted.Store(true)
	r.calls.force()
}

// Stop transfers leadership, answers the calls in flight, refuses new ones, and takes no further
// part in the group. When ctx ends it waits for neither. The port must still be open, and the
// context of New must have ended.
func (r *Replica) Stop(ctx context.Context) {
	r.background.Wait()
	r.integrity.Wait()
	router := r.router.Load()
	if !r.aborted.Load() {
		r.drain(ctx, router)
		r.integrity.SaveProgress()
	}
	// Calls that are still in flight are answered as raft and the port close.
	r.calls.force()
	if router != nil {
		router.feed.Close()
		router.reader.close()
		router.group.Close()
		router.proposer.batch.Close()
	}
}

// drain transfers leadership and waits for the calls in flight, until ctx ends or the replica is
// aborted. In this order: a leader that refuses calls refuses them for the whole cluster.
func (r *Replica) drain(ctx context.Context, router *router) {
	ctx, cancel := context.WithCancel(raftgroup.ForShutdown(ctx))
	defer cancel()
	defer context.AfterFunc(r.calls.forced, cancel)()
	defer time.AfterFunc(closingRetryMax, r.stopRetries).Stop()
	for idle := false; !idle && ctx.Err() == nil; {
		if router != nil {
			router.group.TransferLeadership(ctx, "") // again if the others made this node lead again
		}
		waiting, cancel := context.WithTimeout(ctx, time.Second)
		idle = r.calls.wait(waiting)
		cancel()
	}
	if router != nil {
		router.group.TransferLeadership(ctx, "")
	}
}

// Close closes the log and the state, after Stop and after the port was closed. A state that was
// flushed saves the next start the work of applying the log again.
func (r *Replica) Close() error {
	// A query or a function of a user may never return. It holds nothing that is closed here.
	r.calls.force()
	late, cancel := context.WithTimeout(context.Background(), r.config.CallTimeout+lateMax)
	idle := r.calls.wait(late)
	cancel()
	if idle {
		r.calls.goroutines.Wait()
	}
	var errs []error
	if r.machine != nil {
		if !r.aborted.Load() && r.machine.Store().Unusable() == nil {
			errs = append(errs, r.unlessRepairable(r.machine.Flush()))
		}
		errs = append(errs, r.unlessRepairable(r.machine.Close()))
		if store := r.machine.Store(); store.Unusable() != nil {
			store.Release() // a restart in this process needs its lock
		}
	}
	if r.wal != nil {
		err := r.wal.Close()
		if !r.aborted.Load() {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
