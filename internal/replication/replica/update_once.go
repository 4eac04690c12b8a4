package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// This file runs a function as a transaction under an id that the caller has chosen, for quorate.UpdateOnce.
//
// In update.go each run of a function has its own id, so a caller that gets an unknown outcome cannot retry. Here all
// runs share the caller's id, also across nodes and processes. The leader caches the first answer under that id in the
// replicated state, as for a command, and every later run gets that answer instead of committing.
//
// Invariants:
//
//   - The function's first answer is final, whether it is a result or an error. So a follower, which runs the function
//     on its own state, sends the leader even a run that has failed or has written nothing.
//   - An error that is not the function's own answer is not cached, so the id stays free. In particular, the function
//     runs again after a conflict: when something that it has read on a follower has changed before the commit.
//
// The function runs on the goroutine of its caller, which owns the update. commitRun runs in a command on the leader.
//
// A request of MethodUpdateOnce is a request of MethodUpdate, with this in place of the transaction:
//
//	┌─────────────────┬───────────────────┬──────────────────────────┐
//	│ uvarint: length │ answer of the run │ transaction              │
//	│ of the answer   │ entry.AppendReply │ empty if it has no write │
//	└─────────────────┴───────────────────┴──────────────────────────┘
//
// If all of it is missing, the leader answers as after a conflict.

// updateOnce is Update under the id of the caller.
func (r *Replica) updateOnce(ctx context.Context, once *core.Once, fn func(tx *quorate.Tx) error) error {
	// Read the values of ctx before withDeadline, which may return a context with the values of another caller.
	actor, refusal := r.admitFunction(ctx)
	first := update{replica: r, actor: actor, fence: r.fenceOf(ctx), id: quorate.CallID(once.ID), once: true}
	ctx, cancel := r.withDeadline(ctx)
	defer cancel()
	calls := []quorate.Call{first.lookupCall()}
	replies := []quorate.Reply{{Err: refusal}}
	if refusal == nil {
		var policy retry.Policy
		attempts := policy.Start(calls)
		for len(attempts.Pending()) > 0 {
			changed := r.leaderChanged()
			u := first
			u.runOnce(ctx, once, fn)
			again := attempts.Record([]quorate.Reply{u.reply})
			if !again {
				break
			}
			// The pause is random, so that two functions that write the same rows do not stay in step.
			if r.isFencedOff(u.fence) || !r.pause(ctx, changed, retryPauses.Jittered(attempts.Count())) {
				attempts.GiveUp()
			}
		}
		replies = attempts.Replies()
	}
	// Even a function that is refused now, for example by a rate limit, may have committed under this id before.
	replies = r.withCachedReplies(ctx, calls, replies)
	reply := retry.Interrupted(ctx, replies)[0]
	if reply.Err != nil {
		return reply.Err
	}
	once.Result = reply.Value
	return nil
}

// lookupCall returns a call with which the cached reply of the function can be found. It cannot be executed.
func (u *update) lookupCall() quorate.Call {
	call := bridge.Function(u.replica.service, nil)
	call.ID = u.id
	call.Caller = u.actor.Caller
	bridge.Raw(&call).Login = u.actor.Login
	return call
}

// runOnce runs the function once under the id of the caller. Unlike run, it need not decide a lost reply: if that run has
// committed, the next run gets its cached reply.
func (u *update) runOnce(ctx context.Context, once *core.Once, fn func(tx *quorate.Tx) error) {
	u.fn = func(tx *quorate.Tx) error {
		u.began = true
		err := fn(tx)
		u.result = once.Produced
		return err
	}
	run, err := u.replica.running()
	if err != nil {
		u.reply.Err = err
		return
	}
	u.router = run.router
	u.runByRole(ctx)
}

// findCachedReply sets the reply if the state of this node has one under the id, and reports whether it has.
func (u *update) findCachedReply() bool {
	call := u.lookupCall()
	found, _ := u.replica.data.Machine.Recall(&call, &u.reply) // a closed state also fails the run
	return found
}

// commitAnswer sends the leader the outcome of a run on a follower: its transaction and result, or its error.
func (u *update) commitAnswer(ctx context.Context, transaction []byte, failed error) quorate.Reply {
	answer := quorate.Reply{Value: u.result}
	if failed != nil {
		answer = quorate.Reply{Err: core.ReplicableError(failed)}
	}
	if failed != nil && (!u.began || quorate.CodeOf(failed) == quorate.CodeTooSlow) {
		// This node has refused or abandoned the function. That must not be cached, because a later run may succeed.
		return answer
	}
	if err := entry.Check(answer); err != nil {
		return quorate.Reply{Err: quorate.Errorf(quorate.CodeFailed, "the result of the function cannot be encoded: %v", err)}
	}
	if size := entry.ReplySize(answer) + len(transaction); size > transactionBytesMax+statemachine.InputCheckBytesMax {
		return quorate.Reply{Err: quorate.Errorf(quorate.CodeTooLarge,
			"a transaction of %d bytes, with its result and the keys that it saw, is over the limit of %d", size, transactionBytesMax)}
	}
	encoded := entry.AppendReply(nil, answer)
	run := append(binary.AppendUvarint(nil, uint64(len(encoded))), encoded...)
	return u.commit(ctx, append(run, transaction...))
}

// commitRun commits on the leader what commitAnswer has sent, and returns the answer of the run.
func commitRun(tx *quorate.Tx, run []byte) (quorate.Value, error) {
	if len(run) == 0 {
		return quorate.Value{}, errRunAgain
	}
	answer, transaction, err := readRun(run)
	if err != nil {
		return quorate.Value{}, fmt.Errorf("read the answer of a transaction: %w", err)
	}
	if len(transaction) == 0 {
		return answer.Value, answer.Err
	}
	err = statemachine.CommitTransaction(tx, transaction)
	if quorate.CodeOf(err) == statemachine.CodeConflict {
		return quorate.Value{}, errRunAgain
	}
	return answer.Value, err
}

func readRun(run []byte) (answer quorate.Reply, transaction []byte, err error) {
	length, size := binary.Uvarint(run)
	if size <= 0 || length > uint64(len(run)-size) {
		return answer, nil, errors.New("it is truncated")
	}
	end := size + int(length)
	answer, err = entry.ReadReply(run[size:end])
	return answer, run[end:], err
}

// errRunAgain is the reply to a run whose reads are out of date. It is not cached, and its code causes a retry.
var errRunAgain = core.ReasonKeptChanging.Errorf(core.CodeUnavailable, "%w", uncached(core.KeptChangingText))

// uncached is the cause of an error that is not the function's own answer.
type uncached string

func (e uncached) Error() string { return string(e) }

// Awaited tells the state machine not to cache the reply, so that the id stays free: see index.Awaited.
func (uncached) Awaited() {}
