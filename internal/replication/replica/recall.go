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

// This file gives a refused retry the reply to its first attempt.
//
// A command may have an id, under which the replicated state caches its first reply. A retry with the same id must get
// that reply. The leader looks up the id when it executes the call, but a call can be refused before it gets that far:
// by validation, by a node whose release lacks the operation, by a rate limit or by a full queue. If an earlier attempt
// was applied, such a refusal would wrongly tell the caller "not applied". So each node looks up the ids of the calls
// that were refused, whichever check has refused them, in its own state:
//
//  1. If the state has a cached reply, that is the answer.
//  2. Otherwise the state may be behind, or an earlier attempt may still be queued or in flight on the leader. So the
//     node waits until the leader has answered the calls that it has, and then until its own state has caught up, as
//     for a linearizable read. These two waits are a round.
//  3. The node looks up the id again. If there is still no reply, the refusal stands. If the round has failed, the
//     error says that the outcome is unknown.
//
// Invariants:
//
//   - A refusal that needs the newest state (see needsNewestState) stands only after a round has succeeded that began
//     after the refusal.
//   - A lookup only reads. A refused call enters no log, and its refusal is not cached.
//   - A user cannot escape a rate limit by causing rounds: beyond the rate, rounds are shared and paced.
//
// Goroutines: a lookup runs on the goroutine that has the refused call. Only the shared rounds have common state, in
// lookups. On the leader, serveSettle starts a goroutine for each request.

// sharedRoundPause is the pause before each shared round, which limits those rounds to 20 a second on each node.
const sharedRoundPause = 50 * time.Millisecond

// lookups bounds the load that refused calls put on the leader. A round is one run of awaitSettled.
type lookups struct {
	// rates counts the rounds of each user, separately from the user's calls.
	rates admission.Rates
	// roundLock is a lock whose waiters can give up: it holds a value while a caller runs a shared round. It guards
	// settled.
	roundLock chan struct{}
	// begun is the number of the newest shared round that has begun.
	begun atomic.Uint64
	// settled is the number of the newest shared round that has succeeded.
	settled uint64
}

// withCachedReplies replaces the refusals in replies by the cached replies of their calls, and returns replies.
func (r *Replica) withCachedReplies(ctx context.Context, calls []quorate.Call, replies []quorate.Reply) []quorate.Reply {
	var unverified []int // the positions of the calls that need a second lookup
	for i := range replies {
		call := &calls[i]
		reply := &replies[i]
		// A reply with a revision comes from the log, and is no refusal. Only a command with an id is Recallable.
		if reply.Err == nil || reply.Revision != 0 || !retry.Recallable(r.service, call) {
			continue
		}
		refusal := reply.Err
		// Recall overwrites the reply if it finds one. If it fails, the second lookup reports the error.
		found, _ := r.data.Machine.Recall(call, reply)
		switch {
		case !found && needsNewestState(call, reply.Err):
			unverified = append(unverified, i)
		case found && leaderMayRestore(call, refusal, reply.Err):
			// The reply was too large for the state, which has cached only an error. The leader may still have the
			// reply in memory, so the client should try again instead of taking that error as final.
			*reply = quorate.Reply{Err: errReplyOnLeader}
		}
	}
	if len(unverified) == 0 {
		return replies
	}

	var roundErr error
	if r.lookups.rates.Admit(r.data.Machine.Users(), bridge.Raw(&calls[unverified[0]]).Login) == nil {
		roundErr = r.awaitSettled(ctx)
	} else {
		roundErr = r.awaitSharedRound(ctx)
	}
	for _, i := range unverified {
		found, lookupErr := r.data.Machine.Recall(&calls[i], &replies[i])
		err := errors.Join(roundErr, lookupErr)
		if !found && err != nil {
			// A cached reply is valid in any state that has it. But its absence proves nothing without a round.
			replies[i].Err = retry.Unverified(replies[i].Err, err)
		}
	}
	return replies
}

// needsNewestState reports whether a refusal may be returned only if the newest state has no reply to the call.
func needsNewestState(call *quorate.Call, err error) bool {
	switch quorate.CodeOf(err) {
	case quorate.CodeUnavailable:
		// The newest state is out of reach, and this code speaks only of the present attempt.
		return false
	case quorate.CodeTooSlow:
		// The call ran, so the leader has looked up its id before.
		return false
	case quorate.CodeOverloaded:
		if bridge.Raw(call).AckedBelow > 0 {
			// The id belongs to a client session. The owner of the session knows the outcomes of all its attempts,
			// and makes another attempt.
			return false
		}
	}
	// An error of unknown outcome is true whatever the state has.
	return !retry.OutcomeUnknown(err)
}

// awaitSettled runs a round: it waits until the state of this node reflects the calls that the leader has at this
// moment. An earlier attempt whose caller has given up may be among them. It retries until ctx ends or the node closes.
func (r *Replica) awaitSettled(ctx context.Context) error {
	for attempts := 1; ; attempts++ {
		changed := r.leaderChanged()
		run, err := r.running()
		if err == nil {
			err = run.settle(ctx, changed)
		}
		if err == nil {
			return nil
		}
		if !r.pause(ctx, changed, retryPauses.After(attempts)) {
			return err
		}
	}
}

// awaitSharedRound is awaitSettled for a user who has exceeded its rate. One round serves all callers that arrived
// before the round began.
func (r *Replica) awaitSharedRound(ctx context.Context) error {
	l := &r.lookups
	begunAtArrival := l.begun.Load()
	select {
	case l.roundLock <- struct{}{}:
		defer func() { <-l.roundLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// A round that was already under way at arrival does not count: the earlier attempt may have reached the leader
	// after that round's request.
	if l.settled > begunAtArrival {
		return nil
	}
	if !r.pause(ctx, nil, sharedRoundPause) {
		return cmp.Or(ctx.Err(), error(inflight.Closing()))
	}
	// The round gets its number after the pause, so that it also serves the callers that have arrived meanwhile.
	round := l.begun.Add(1)
	if err := r.awaitSettled(ctx); err != nil {
		return err
	}
	l.settled = round
	return nil
}

// settle is one attempt of awaitSettled.
//
// It is also correct if the leader changes between the two steps. The first entry of the new leader decides every call
// of the old leader, and refresh, which is the wait of a linearizable read, waits for that entry.
func (r *router) settle(ctx context.Context, changed <-chan struct{}) error {
	if err := r.settleLeader(ctx, changed); err != nil {
		return err
	}
	return r.reader.refresh(ctx)
}

// settleLeader waits until the leader has answered the calls that it has queued or in flight. The request of
// MethodSettle is the result of appendTimeLeft, and the reply is empty.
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
		run, err := s.running()
		if err != nil || !run.group.IsLeader() {
			// The empty queue of a follower proves nothing about the calls that the leader has.
			reply(nil, notLeader())
			return
		}
		reply(nil, run.proposer.batch.Settle(ctx))
	})
	if !accepted {
		reply(nil, inflight.Closing())
	}
}
