package replica

import (
	"context"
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
	if run, err := r.running(); err == nil && r.closing.Err() == nil {
		run.group.TransferLeadership(ctx, "")
	}
}

// Abort makes a replica that has failed close without waiting for calls. It returns immediately.
func (r *Replica) Abort() {
	r.data.Abort()
	r.calls.Force()
}

// Stop transfers leadership, answers the calls in flight, refuses new ones, and takes no further
// part in the group. When ctx ends it waits for neither. The port must still be open, and the
// context of New must have ended.
func (r *Replica) Stop(ctx context.Context) {
	r.background.Wait()
	r.integrity.Wait()
	run, _ := r.running()
	if !r.data.Aborted() {
		r.drain(ctx, run)
		r.integrity.SaveProgress()
	}
	r.calls.Force()
	if run != nil {
		run.close()
		if !r.data.Aborted() {
			run.group.SnapshotAfterClose()
		}
	}
}

// drain transfers leadership and waits for the calls in flight, until ctx ends or the replica is
// aborted. In this order: a leader that refuses calls refuses them for the whole cluster. run is nil before Start.
func (r *Replica) drain(ctx context.Context, run *running) {
	ctx, cancel := context.WithCancel(raftgroup.ForShutdown(ctx))
	defer cancel()
	defer context.AfterFunc(r.calls.Forced, cancel)()
	defer time.AfterFunc(closingRetryMax, r.stopRetries).Stop()
	for idle := false; !idle && ctx.Err() == nil; {
		if run != nil {
			run.group.TransferLeadership(ctx, "") // again if the others made this node lead again
		}
		waiting, cancel := context.WithTimeout(ctx, time.Second)
		idle = r.calls.Wait(waiting)
		cancel()
	}
	if run != nil {
		run.group.TransferLeadership(ctx, "")
	}
}

// Close closes the log and the state, after Stop and after the port was closed.
func (r *Replica) Close() error {
	// A query or a function of a user may never return. It holds nothing that is closed here.
	r.calls.Force()
	late, cancel := context.WithTimeout(context.Background(), r.config.Data.CallTimeout+lateMax)
	idle := r.calls.Wait(late)
	cancel()
	if idle {
		r.calls.Goroutines.Wait()
	}
	return r.data.Close()
}
