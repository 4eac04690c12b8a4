package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/dial"
)

// This file collects evidence of whether a leader has crashed while it had forwarded calls, so that a call which crashes its
// leader is not retried on every member. retry.Crashes judges the evidence.
//
// A Go client sends a call to several nodes, and each of them sees only a part of the crashes. So this node tells the client
// which leaders it has lost, and leaves the next attempt to the client if its own count may be too low.
//
// All functions run on behalf of one caller, and share no state.

// lostRequest is the error of a request that the leader may have received.
type lostRequest struct {
	error
	// leader lets retry.Crashes find out whether that leader's process is gone.
	leader *retry.Unanswered
}

// withLeaderProbe takes the first call of a request to the leader, and the error of the request, which may be nil. If the
// leader may have received the request, it returns the error as a lostRequest. It sends no probe itself.
func (r *router) withLeaderProbe(ctx context.Context, leader transport.Member, first *quorate.Call, sent time.Time, err error) error {
	if err == nil || errors.Is(err, transport.ErrUnsent) {
		return err
	}
	closed := func() bool { return isBroken(err) }
	if stoppedWaiting := err == errLeaderChanged || ctx.Err() != nil; stoppedWaiting {
		closed = r.port.WatchHangUp(leader, transport.Calls)
	}
	// The Go client finds its own witness. It leaves a node that waits for an election, and would miss the report.
	awaitsElection := !isOfGoClient(first)
	return lostRequest{err, &retry.Unanswered{
		Node: leader.Addr, Sent: sent, Closed: closed,
		Probe:  func() retry.Finding { return r.probe(ctx, leader) },
		IsGone: func() bool { return awaitsElection && r.isReplaced(ctx, leader) },
	}}
}

// probe pings a member.
func (r *router) probe(ctx context.Context, member transport.Member) retry.Finding {
	ctx, cancel := context.WithTimeout(ctx, retry.ProbeTimeout)
	defer cancel()
	_, err := r.port.Call(ctx, member, transport.Control, transport.MethodPing, nil)
	if isBroken(err) {
		// The ping may have used a connection that broke earlier. Knock dials a new connection.
		err = r.port.Knock(ctx, member)
	}
	switch {
	case err == nil:
		return retry.Answers
	case dial.IsRefused(err):
		return retry.Refuses
	}
	return retry.Silent
}

// isReplaced waits until another member leads, or the given leader shows that it still leads. A leader from which only this
// node is cut off is never replaced. It returns false if ctx ends or the node closes before that.
func (r *router) isReplaced(ctx context.Context, leader transport.Member) bool {
	for {
		changed := r.group.Changed()
		current := r.group.Leader().ID
		if current != "" && current != leader.ID {
			return true
		}
		// A ping would not do: a node that was restarted answers pings while this node still takes it for the leader.
		if current == leader.ID && r.stillLeads(ctx, leader, changed) {
			return false
		}
		select {
		case <-changed:
		case <-time.After(retryPauses.Max):
		case <-ctx.Done():
			return false
		case <-r.proposer.retries.Done():
			return false
		}
	}
}

// stillLeads reports whether a member answers a request that only a leader serves.
func (r *router) stillLeads(ctx context.Context, leader transport.Member, changed <-chan struct{}) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.proposer.retries, cancel)()
	return r.settleLeader(ctx, changed) == nil && r.group.Leader().ID == leader.ID
}

// isBroken reports whether an error means that a connection has failed. Silence and this node's own shutdown say nothing
// about the other process.
func isBroken(err error) bool {
	if err == nil || transport.IsSilence(err) {
		return false
	}
	_, answered := errors.AsType[*transport.RemoteError](err)
	return !answered && !errors.Is(err, transport.ErrClosed)
}

// isOfGoClient reports whether a call comes from the Go client. Among the callers of this node, only that client sets Budget.
func isOfGoClient(call *quorate.Call) bool { return bridge.Raw(call).Budget != nil }

// leavesCrashToClient reports whether the Go client, and not this node, must decide about the next attempt at a call that may
// have crashed a leader. In other cases this node continues, so that the client notices no ordinary failover.
func (r *Replica) leavesCrashToClient(ctx context.Context, call *quorate.Call, crashes *retry.Crashes) bool {
	losses := crashes.Losses()
	run, err := r.running()
	if len(losses) == 0 || !isOfGoClient(call) || err != nil {
		return false
	}
	if slices.ContainsFunc(losses, func(loss retry.Loss) bool { return !loss.Crashed }) {
		return true // only the client's witness can tell
	}
	for _, voter := range run.group.OtherVoters() {
		isLost := slices.ContainsFunc(losses, func(loss retry.Loss) bool { return loss.Peer == voter.Addr })
		if !isLost && run.probe(ctx, voter) != retry.Answers {
			return true // an earlier attempt of the client may have crashed that voter
		}
	}
	// If this node executed the call and crashed, the client would never learn of the earlier crash.
	return run.group.IsLeader()
}

// withLosses tells the Go client which leaders were lost with its calls, and returns the replies.
func withLosses(calls []quorate.Call, replies []quorate.Reply, crashes *retry.Crashes) []quorate.Reply {
	if len(calls) > 0 && isOfGoClient(&calls[0]) {
		retry.ReportLosses(replies, crashes.Losses())
	}
	return replies
}
