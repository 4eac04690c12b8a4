package replica

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// The leader may die, be paused or be cut off before a follower has the replies to the calls that
// it has forwarded. Those with an id are sent again. For the others, the log has the replies
// (entry/forwarded.go).
//
// Only the leader of one term may execute these calls. So once an entry of a later term is
// committed, a call without a reply in the log never takes effect, and is retried.

// sentCalls says which forwarded calls these are, and where the log can have their replies.
type sentCalls struct {
	// term is that of the leader that may execute them. stopWaiting is closed when this node hears of a
	// later one.
	term        uint64
	stopWaiting <-chan struct{}
	// tag is the tag of the first call; those of the others follow.
	tag uint64
	// stateBefore is the position of the state before the calls were sent: their replies come later in
	// the log.
	stateBefore storage.Meta
}

// tagCalls prepares to find the replies to calls that are about to be forwarded.
func (r *router) tagCalls(calls []quorate.Call) sentCalls {
	term := max(1, r.group.Term.Index()) // any leader may execute calls of term 0
	n := uint64(len(calls))
	return sentCalls{term: term, stopWaiting: r.group.Term.Reached(term + 1), tag: r.tags.Add(n) - n, stateBefore: r.proposer.machine.Meta()}
}

// findLost replaces lost replies by those in the log. If ctx ends before the outcome is known, they
// stay.
func (r *router) findLost(ctx context.Context, sent sentCalls, calls []quorate.Call, replies []quorate.Reply) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.proposer.retries, cancel)()
	logged := refuse(len(replies), errNotExecuted)
	for index, revision := sent.stateBefore.Index+1, sent.stateBefore.Revision; anyMissing(replies, logged); index++ {
		e, err := r.group.CommittedEntry(ctx, index)
		if err == nil && e.Term > sent.term {
			break
		}
		var forwarded []byte
		if err == nil && e.Data != nil {
			forwarded, revision, err = statemachine.Forwarded(e, revision)
		}
		if err == nil {
			err = entry.ReadForwarded(forwarded, sent.tag, calls, logged)
		}
		if err != nil {
			return
		}
	}
	for i := range replies {
		if retry.Lost(replies[i]) {
			replies[i] = logged[i]
		}
	}
}

var errNotExecuted = quorate.Errorf(quorate.CodeUnavailable, "the leader was lost before the call was committed")

// isLeaderLost reports whether a call was not applied because its leader was lost.
func isLeaderLost(reply quorate.Reply) bool { return reply.Err == errNotExecuted }

// anyMissing reports whether a reply was lost that was not found in the log either.
func anyMissing(replies, logged []quorate.Reply) bool {
	for i := range replies {
		if retry.Lost(replies[i]) && isLeaderLost(logged[i]) {
			return true
		}
	}
	return false
}

// lostRequest is the error of a request that its leader may have received.
type lostRequest struct {
	error
	leader *retry.Unanswered
}

// withLeaderProbe returns an error of callLeader, which may be nil, as a lostRequest if it is one.
func (r *router) withLeaderProbe(ctx context.Context, leader transport.Member, sent time.Time, err error) error {
	if err == nil || errors.Is(err, transport.ErrUnsent) {
		return err
	}
	probe := func() (down, answers bool) {
		ctx, cancel := context.WithTimeout(ctx, retry.ProbeTimeout)
		defer cancel()
		_, err := r.port.Call(ctx, leader, transport.Control, transport.MethodPing, nil)
		if isBroken(err) { // the ping may have used an old connection
			err = r.port.Knock(ctx, leader)
		}
		return ctx.Err() == nil && isBroken(err), err == nil
	}
	return lostRequest{err, &retry.Unanswered{Node: leader.Addr, Sent: sent, Broken: isBroken(err), Probe: probe}}
}

// isBroken reports whether an error means that another node has closed or refused a connection.
func isBroken(err error) bool {
	if err == nil || err == errLeaderChanged || transport.IsSilence(err) {
		return false
	}
	_, answered := errors.AsType[*transport.RemoteError](err)
	return !answered && !errors.Is(err, transport.ErrClosed) && !retry.IsUnreachable(err)
}
