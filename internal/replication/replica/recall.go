package replica

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/admission"
)

// A call can be refused before the leader looks up its id: by Validate, by a node or a leader that lacks the
// operation, by a rate or a full queue. It may be the retry of a call that was applied. So each node looks up
// the ids of refused calls in its own state, whichever check has refused them. That is a read: a refused call
// enters no log, and is not remembered.

// sharedRoundPause is the time before each round that the users over their rate share.
const sharedRoundPause = 50 * time.Millisecond

// lookups bounds the load of refused calls on the leader. A round is one run of awaitSettled.
type lookups struct {
	// rates counts the rounds of each user, apart from its calls.
	rates admission.Rates
	// roundLock holds a value while a caller runs a shared round. It guards settled.
	roundLock chan struct{}
	// begun counts the shared rounds, and settled is the number of the last successful one.
	begun   atomic.Uint64
	settled uint64
}

// withCachedReplies replaces the refusals among the replies to calls by cached replies, and returns the replies.
func (r *Replica) withCachedReplies(ctx context.Context, calls []quorate.Call, replies []quorate.Reply) []quorate.Reply {
	var open []int // the calls whose replies the state may still lack
	for i := range replies {
		call, reply := &calls[i], &replies[i]
		if reply.Err == nil || reply.Revision != 0 || !retry.Recallable(r.service, call) {
			continue
		}
		failure := reply.Err
		// An error shows again in the second lookup.
		if found, _ := r.data.Machine.Recall(call, reply); !found && needsNewestState(call, reply.Err) {
			open = append(open, i)
		} else if found && leaderMayRestore(call, failure, reply.Err) {
			*reply = quorate.Reply{Err: errReplyOnLeader}
		}
	}
	if len(open) == 0 {
		return replies
	}
	await := r.awaitSettled
	if r.lookups.rates.Admit(r.data.Machine.Users(), bridge.Raw(&calls[open[0]]).Login) != nil {
		await = r.awaitSharedRound
	}
	unsettled := await(ctx)
	for _, i := range open {
		found, err := r.data.Machine.Recall(&calls[i], &replies[i])
		if err = errors.Join(unsettled, err); !found && err != nil {
			replies[i].Err = retry.Unverified(replies[i].Err, err)
		}
	}
	return replies
}

// needsNewestState reports whether an error may be returned only if the newest state has no reply to the call.
func needsNewestState(call *quorate.Call, err error) bool {
	switch quorate.CodeOf(err) {
	case quorate.CodeUnavailable:
		return false // the newest state is out of reach, and the error speaks only of this attempt
	case quorate.CodeTooSlow:
		return false // the leader has looked up the id before it ran the call
	case quorate.CodeOverloaded:
		if bridge.Raw(call).AckedBelow > 0 {
			return false // the owner of a session knows all attempts, and makes another one
		}
	}
	return !retry.OutcomeUnknown(err)
}

// awaitSettled waits until the state of this node reflects the calls that the leader has at this moment. An
// earlier attempt whose caller has given up may be among them.
func (r *Replica) awaitSettled(ctx context.Context) error {
	for attempts := 1; ; attempts++ {
		changed := r.leaderChanged()
		run, err := r.running()
		if err == nil {
			err = run.settle(ctx, changed)
		}
		if err == nil || !r.pause(ctx, changed, retryPauses.After(attempts)) {
			return err
		}
	}
}

// awaitSharedRound is awaitSettled for a user who is over its rate. One round serves all callers that arrived
// before it began.
func (r *Replica) awaitSharedRound(ctx context.Context) error {
	l := &r.lookups
	before := l.begun.Load()
	select {
	case l.roundLock <- struct{}{}:
		defer func() { <-l.roundLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if l.settled > before {
		return nil
	}
	if !r.pause(ctx, nil, sharedRoundPause) {
		return cmp.Or(ctx.Err(), error(inflight.Closing()))
	}
	round := l.begun.Add(1)
	if err := r.awaitSettled(ctx); err != nil {
		return err
	}
	l.settled = round
	return nil
}

// settle is one attempt of awaitSettled. If the leader changes meanwhile, the first entry of the next one decides
// the calls of this one, and the read waits for that entry.
func (r *router) settle(ctx context.Context, changed <-chan struct{}) error {
	if err := r.settleLeader(ctx, changed); err != nil {
		return err
	}
	return r.reader.refresh(ctx)
}

// settleLeader waits until the leader has answered the calls that it has. The request of MethodSettle is that of
// appendTimeLeft, and its reply is empty.
func (r *router) settleLeader(ctx context.Context, changed <-chan struct{}) error {
	if r.group.IsLeader() {
		return r.proposer.batch.Settle(ctx)
	}
	leader := r.group.Leader()
	if leader.ID == "" {
		return r.peers.noLeader()
	}
	body, err := appendTimeLeft(ctx)
	if err != nil {
		return err
	}
	_, err = callLeader(ctx, r.port, leader, transport.Calls, transport.MethodSettle, body, changed)
	if transport.IsNotServed(err, transport.Calls, transport.MethodSettle) {
		return nil // a leader of release v0.2.0 shows only what it has committed
	}
	return err
}

// serveSettle answers settleLeader of a follower.
func (s *server) serveSettle(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	left, _, err := readTimeLeft(body)
	if err != nil {
		reply(nil, err)
		return
	}
	accepted := s.calls.Run(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, left)
		defer cancel()
		if run, err := s.running(); err == nil && run.group.IsLeader() {
			reply(nil, run.proposer.batch.Settle(ctx))
		} else {
			reply(nil, notLeader())
		}
	})
	if !accepted {
		reply(nil, inflight.Closing())
	}
}
