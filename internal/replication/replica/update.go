package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
)

// This file runs a caller's Go function as one transaction, on any node.
//
// Only the leader executes writes, but a function cannot be sent to another process. So there are two ways to run it:
//
//   - On the leader, the function takes its turn among the commands of a batch. No other write runs meanwhile, so it
//     cannot conflict.
//   - On a follower, the function runs optimistically, on a linearizable snapshot of the follower's state. The follower
//     sends the leader the writes, and the keys and ranges that the function has read. The leader commits the writes
//     if none of those keys has changed. Otherwise it reports a conflict, and the function runs again.
//
// Invariants:
//
//   - The function may run many times, but at most one run takes effect. It runs again only when the previous run is
//     known not to have committed, and never will.
//   - Each run has its own id, and the replicated state caches the first reply to an id. That decides a run whose reply
//     was lost: see update.run. If the deadline passes first, the error says that the outcome is unknown.
//   - A function that fails on a deposed leader runs again, because it may have read an old state.
//
// Goroutines: the function always runs on the goroutine of its caller, so that its panic reaches the caller. That
// goroutine owns the update. On the leader, a second goroutine waits for the commit, and the command that stands for
// the function in the batch lends its transaction to the caller: see runOnLeader. The leader also starts a goroutine
// for each transaction of a follower.
//
// update_once.go has the variant in which the caller chooses one id for all runs.

// Update executes fn as one atomic transaction; see node.Node.Update.
func (r *Replica) Update(ctx context.Context, fn func(tx *quorate.Tx) error) (err error) {
	began := time.Now()
	api := stats.SourceOf(ctx).API
	defer func() { r.counters.function(api, stats.Update, began, err) }()
	if !r.calls.Add() {
		return inflight.Closing()
	}
	defer r.calls.Done()
	if err := r.data.Machine.AdmitUpdate(ctx); err != nil {
		return err
	}
	if once := core.AcceptOnce(ctx); once != nil {
		return r.updateOnce(ctx, once, fn)
	}
	// Read the values of ctx before withDeadline, which may return a context with the values of another caller.
	actor, err := r.admitFunction(ctx)
	if err != nil {
		return err
	}
	fence := r.fenceOf(ctx)
	ctx, cancel := r.withDeadline(ctx)
	defer cancel()
	for attempts := 1; ; attempts++ {
		changed := r.leaderChanged()
		wait := retryPauses.After(attempts)
		u := update{replica: r, fn: fn, actor: actor, fence: fence}
		u.run(ctx)
		switch {
		case u.reply.Err == nil:
			return nil
		case quorate.CodeOf(u.reply.Err) == statemachine.CodeConflict:
			// Retry after a random pause, which a change of leader does not end. Otherwise two functions that write
			// the same rows could stay in step, and conflict again.
			changed = nil
			wait = retryPauses.Jittered(attempts)
			u.reply.Err = core.ReasonKeptChanging.Errorf(core.CodeConflict, core.KeptChangingText) // returned if there is no time left
		case retry.Unserved(u.reply):
			// The run was surely not applied. Retry even if fn has failed: on a deposed leader, it may have failed
			// because of a state that was old or never committed.
		case retry.IsThrottled(u.reply):
			// Retry. The leader has refused the run because earlier calls of this caller were slow, which ends soon.
		case u.fnErr != nil && !retry.Lost(u.reply):
			// fn has failed. The caller gets the error value that fn returned, unchanged.
			return u.fnErr
		default:
			// The run was refused permanently, or its outcome is unknown and another run could apply fn twice.
			return retry.Interrupted(ctx, []quorate.Reply{u.reply})[0].Err
		}
		if r.isFencedOff(fence) || !r.pause(ctx, changed, wait) {
			return core.WithCause(u.reply.Err, retry.ContextError(ctx))
		}
	}
}

// update is one run of a function.
type update struct {
	replica *Replica
	router  *router
	fn      func(*quorate.Tx) error
	// actor is the caller and the user for whom fn runs.
	actor statemachine.Actor
	// fence is the only term in which the run may commit, with this node as the leader; 0 for any term and leader.
	fence uint64
	// id is the id of the run. Unless once is set, it is a new number in a session of this node. ackedBelow then tells
	// the leader that the cached replies to the lower numbers of that session are no longer needed.
	id         quorate.CallID
	ackedBelow uint64

	// fnErr is the error that fn has returned.
	fnErr error
	// reply is the outcome of the run.
	reply quorate.Reply

	// once is true if the caller has chosen the id; see update_once.go. The two fields below are set only then.
	once bool
	// began is set when fn is called, and result is the result of fn.
	began  bool
	result quorate.Value
}

// run runs the function once under a new id, and sets u.reply. The reply is lost, in the sense of retry.Lost, only if
// ctx has ended or the node closes before the outcome is known.
func (u *update) run(ctx context.Context) {
	r := u.replica
	run, err := r.running()
	if err != nil {
		u.reply.Err = err
		return
	}
	u.router = run.router
	numbers := r.sessions.Begin(1)
	defer r.endCalls(&r.sessions, numbers)
	u.id = quorate.CallID(numbers.ID(0))
	u.ackedBelow = numbers.AckedBelow
	u.runByRole(ctx)

	// If the reply was lost, the run may have committed, or may still be on its way to the log. The function must not
	// run again before that is decided. So send an empty transaction under the same id, which always conflicts. If the
	// run came first, the leader answers with the run's cached reply. Otherwise it caches the conflict under the id,
	// and the run can no longer commit.
	for attempts := 1; retry.Lost(u.reply); attempts++ {
		if !r.pause(ctx, r.leaderChanged(), retryPauses.After(attempts)) {
			return
		}
		answer := u.commit(ctx, nil)
		// A refusal of the empty transaction says nothing about the run. retry.Decided takes CodeTooLarge for such a
		// refusal, but an empty transaction is never too large: with a revision, that error is the run's reply.
		runTooLarge := answer.Revision > 0 && quorate.CodeOf(answer.Err) == quorate.CodeTooLarge
		if retry.Decided(answer) || runTooLarge {
			u.reply = answer
		}
	}
}

// runByRole runs the function in the way that the role of this node requires.
func (u *update) runByRole(ctx context.Context) {
	switch {
	case u.router.group.IsLeader():
		u.runOnLeader(ctx)
	case u.fence != 0:
		// The run may commit only while this node leads, so it must not be sent to another leader.
		u.reply.Err = statemachine.ErrDeposed
	default:
		u.runOnFollower(ctx)
	}
}

// errNotRun returns the error of a function whose caller gave up before the function could run. The state does not
// cache this error, so an id that the caller has chosen stays free for a retry.
func errNotRun(ctx context.Context) error {
	return quorate.Errorf(quorate.CodeUnavailable, "%w", uncached(retry.Ended(ctx)+" before the function could run"))
}

// runOnLeader runs the function on this node, which leads.
//
// It proposes a command that stands for the function. When the batch reaches that command, the command passes its
// transaction to the goroutine of the caller, and blocks until the function has returned there.
func (u *update) runOnLeader(ctx context.Context) {
	turn := make(chan *quorate.Tx)    // the command lends its transaction
	ended := make(chan error, 1)      // the function has returned
	callerGone := make(chan struct{}) // nobody receives from turn any more
	defer close(callerGone)
	call := bridge.FunctionWithResult(u.replica.service, func(tx *quorate.Tx) (quorate.Value, error) {
		select {
		case turn <- tx:
			err := <-ended // the caller has set u.result before it sends
			return u.result, err
		case <-callerGone:
			return quorate.Value{}, errNotRun(ctx)
		}
	})
	call.ID = u.id
	call.Caller = u.actor.Caller
	call.TraceParent = u.actor.TraceParent
	raw := bridge.Raw(&call)
	raw.AckedBelow = u.ackedBelow
	raw.Login = u.actor.Login
	raw.Fence = u.fence

	writer := u.replica.data.Machine.Guard().Writer()
	answered := make(chan quorate.Reply, 1)
	u.replica.calls.Goroutines.Go(func() { answered <- u.router.proposer.execute(ctx, []quorate.Call{call})[0] })
	ran := false
	for {
		select {
		case tx := <-turn:
			ran = true
			writer.Join(tx, func() { u.fnErr = runInTurn(tx, u.fn, ended) })
		case u.reply = <-answered:
			// The proposer reports an unknown outcome if ctx ends after the command has entered a batch. But if the
			// function has not run by now, it never will, so it was surely not applied.
			//
			// The exception is an id that the caller has chosen. There, an unknown outcome other than a lost reply is
			// about an earlier run, whose cached reply cannot be read. That error must stay.
			aboutEarlierRun := u.once && !retry.Lost(u.reply)
			if !ran && retry.OutcomeUnknown(u.reply.Err) && !aboutEarlierRun {
				u.reply.Err = errNotRun(ctx)
			}
			return
		}
	}
}

// runInTurn runs a function in a borrowed transaction. It sends to ended however the function ends, even by a panic or
// by runtime.Goexit, because the batch waits for that. A panic then continues in the caller.
func runInTurn(tx *quorate.Tx, fn func(*quorate.Tx) error, ended chan<- error) (err error) {
	returned := false
	defer func() {
		p := recover()
		if !returned {
			err = usercode.Panicked("Update", p)
		}
		ended <- err
		if p == core.ErrAbandoned {
			// This panic is how the transaction stops a function that has exceeded its time limit. It is not the
			// caller's panic, and the reply reports the timeout.
			err = nil
		} else if p != nil {
			panic(p)
		}
	}()
	err = bridge.RunTx(tx, fn)
	returned = true
	return err
}

// runOnFollower runs the function on the state of this node, and asks the leader to commit the transaction.
func (u *update) runOnFollower(ctx context.Context) {
	// A run that fails or writes nothing is answered without the leader's check for conflicts. So the snapshot itself
	// must be linearizable.
	if err := u.router.reader.refresh(ctx); err != nil {
		u.reply.Err = asUnavailable(err)
		return
	}
	if u.once && u.findCachedReply() {
		return
	}
	machine := u.replica.data.Machine
	if machine.Meta().Clock.Time == 0 {
		// The function may ask for the time of day, which a state knows only once an entry has carried a timestamp.
		// An empty transaction makes the leader write such an entry, and its conflict causes another run.
		u.reply = u.commit(ctx, nil)
		return
	}
	view := machine.View()
	defer view.Release()
	u.actor.ID = u.id
	transaction, err := machine.RunTransaction(view, u.replica.data.Clock.Reading().Time, u.actor, u.fn)
	switch {
	case u.router.group.CheckState() != nil:
		// The state was found damaged meanwhile. Writes that were computed from it must not reach the other nodes.
		u.reply.Err = raftgroup.ErrDamaged
	case err != nil && view.Err() != nil:
		// A closed state looks empty, so the error is not the function's true answer.
		u.reply.Err = quorate.Errorf(quorate.CodeUnavailable, "the state was closed while the function ran")
	case index.Awaited(err):
		// The function needs an index or a table that is not ready yet. That is not its answer either.
		u.reply.Err = err
	case u.once:
		view.Release()
		u.reply = u.commitAnswer(ctx, transaction, err)
	case err != nil:
		u.fnErr = err
		u.reply = quorate.Reply{Revision: view.Meta().Revision, Err: err}
	case transaction == nil: // the function has only read
		u.reply = quorate.Reply{Revision: view.Meta().Revision}
	case len(transaction) > transactionBytesMax+statemachine.InputCheckBytesMax:
		u.reply.Err = quorate.Errorf(quorate.CodeTooLarge, "a transaction of %d bytes, with the keys that it saw, is over the limit of %d", len(transaction), transactionBytesMax)
	default:
		view.Release() // it is not needed during the wait for the leader
		u.reply = u.commit(ctx, transaction)
	}
}

const (
	// transactionBytesMax bounds a transaction on its way to the leader. It is less than a message between nodes holds.
	transactionBytesMax = quorate.TxBytesMax + 4<<20
	// transactionsBytesMax bounds the transactions of other nodes that wait on a leader. The limits of the batcher's
	// queue do not cover them, because each is hidden in the closure of a command.
	transactionsBytesMax = 64 << 20
)

// commit asks the leader to commit a transaction under the id of the run. A nil transaction writes nothing: its reply
// is the cached reply of the id if there is one, and otherwise a conflict.
func (u *update) commit(ctx context.Context, transaction []byte) quorate.Reply {
	reply := u.send(ctx, transaction)
	if e, ok := errors.AsType[*quorate.Error](reply.Err); ok && e.Code == statemachine.CodeDiffers {
		// The leader has another value for a row that the function has read, although no write has changed the row.
		// So one of the two states is damaged, and the leader has refused the transaction. Doubt makes the members
		// compare the row, whose key is the value of the error.
		key := append([]byte{byte(storage.Data)}, e.Value.String()...)
		u.replica.integrity.Doubt(key)
		return quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "this node and the leader differ in a row that the function has read: see the status")}
	}
	return reply
}

// send sends a transaction to the leader, which may be this node by now, and returns the reply.
//
// A request of MethodUpdate is the result of appendTimeLeft, then entry.AppendCalls of one call that only identifies
// the run, and then the transaction. The reply is entry.AppendReply.
func (u *update) send(ctx context.Context, transaction []byte) quorate.Reply {
	identity := bridge.Wire{ID: u.id, Caller: u.actor.Caller, Login: u.actor.Login, AckedBelow: u.ackedBelow}.Call()
	method := transport.MethodUpdate
	if u.once {
		method = transport.MethodUpdateOnce
	}
	group := u.router.group
	if group.IsLeader() {
		return u.router.commit(ctx, method, identity, transaction)
	}
	changed := group.Changed() // before Leader, so that no change is missed
	leader := group.Leader()
	if leader.ID == "" {
		return quorate.Reply{Err: u.router.peers.noLeader()}
	}
	body, err := appendTimeLeft(ctx)
	if err != nil {
		return quorate.Reply{Err: err}
	}
	body = entry.AppendCalls(body, []quorate.Call{identity})
	body = append(body, transaction...)
	answer, err := callLeader(ctx, u.router.port, leader, transport.Calls, method, body, changed)
	if err != nil {
		return quorate.Reply{Err: unansweredCommitError(err)}
	}
	reply, err := entry.ReadReply(answer)
	if err != nil {
		return quorate.Reply{Err: unansweredCommitError(err)}
	}
	// A stale read on this node waits for this revision, so that the caller sees its own write.
	u.router.reader.acknowledged.Advance(reply.Revision)
	return reply
}

// unansweredCommitError returns the error of a transaction whose request has failed with err. The error says "not
// applied" only if the request has surely not left this node.
func unansweredCommitError(err error) error {
	if errors.Is(err, transport.ErrUnsent) {
		return quorate.Errorf(quorate.CodeUnavailable, "the leader did not answer: %v", err)
	}
	return &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true,
		Message: "it is not known whether the transaction was committed: " + err.Error()}
}

// commit commits a transaction in the form of MethodUpdate or MethodUpdateOnce on this node, which must lead. The check
// for conflicts and the writes are one command, so no other write can come between them.
func (r *router) commit(ctx context.Context, method transport.Method, identity quorate.Call, transaction []byte) quorate.Reply {
	call := bridge.FunctionWithResult(r.service, func(tx *quorate.Tx) (quorate.Value, error) {
		if method == transport.MethodUpdateOnce {
			return commitRun(tx, transaction)
		}
		return quorate.Value{}, statemachine.CommitTransaction(tx, transaction)
	})
	call.ID = identity.ID
	call.Caller = identity.Caller
	bridge.Raw(&call).AckedBelow = bridge.Raw(&identity).AckedBelow
	bridge.Raw(&call).Login = bridge.Raw(&identity).Login
	return r.proposer.execute(ctx, []quorate.Call{call})[0]
}

// serveUpdate serves MethodUpdate.
func (s *server) serveUpdate(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	s.commitFor(transport.MethodUpdate, body, reply)
}

// serveUpdateOnce serves MethodUpdateOnce.
func (s *server) serveUpdateOnce(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	s.commitFor(transport.MethodUpdateOnce, body, reply)
}

// commitFor commits the transaction of another node from a new goroutine, if this node leads.
func (s *server) commitFor(method transport.Method, body []byte, reply func([]byte, error)) {
	left, body, err := readTimeLeft(body)
	if err != nil {
		reply(nil, err)
		return
	}
	identity, transaction, err := entry.ReadCalls(body)
	if err == nil && len(identity) != 1 {
		err = fmt.Errorf("%d calls instead of one", len(identity))
	}
	if err != nil {
		reply(nil, fmt.Errorf("read the identity of a transaction: %w", err))
		return
	}
	accepted := s.calls.Run(func(ctx context.Context) {
		size := int64(len(transaction))
		waitingBytes := s.transactionBytes.Add(size)
		defer s.transactionBytes.Add(-size)
		ctx, cancel := context.WithTimeout(ctx, left)
		defer cancel()
		answer := quorate.Reply{Err: notLeader()}
		// An empty transaction is exempt from the limit. It holds no memory, and may decide a run whose reply was lost.
		if size > 0 && waitingBytes > transactionsBytesMax {
			answer.Err = quorate.Errorf(quorate.CodeOverloaded, "%d bytes of transactions are waiting on the leader already; try later", waitingBytes-size)
		} else if run, err := s.running(); err == nil && run.group.IsLeader() {
			answer = run.commit(ctx, method, identity[0], transaction)
		}
		reply(entry.AppendReply(nil, answer), nil)
	})
	if !accepted {
		reply(entry.AppendReply(nil, quorate.Reply{Err: inflight.Closing()}), nil)
	}
}
