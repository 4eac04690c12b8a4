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

// Update executes fn as one atomic transaction; see node.Node.Update.
func (r *Replica) Update(ctx context.Context, fn func(tx *quorate.Tx) error) (err error) {
	began, api := time.Now(), stats.SourceOf(ctx).API
	defer func() { r.counters.function(api, stats.Update, began, err) }()
	if !r.calls.Add() {
		return inflight.Closing()
	}
	defer r.calls.Done()
	if r.data.Machine.Guard().Enclosing() != nil {
		return usercode.ErrReentry
	}
	if once := core.AcceptOnce(ctx); once != nil {
		return r.updateOnce(ctx, once, fn)
	}
	actor, err := r.admitFunction(ctx) // first: a context with a shared deadline may name another one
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
			// Two that take turns at the same rows should not stay in step.
			changed = nil
			wait = retryPauses.Jittered(attempts)
			u.reply.Err = quorate.Errorf(quorate.CodeConflict, keptChanging)
		case retry.Unserved(u.reply):
			// Also where fn failed: what it saw may never have been the state.
		case retry.IsThrottled(u.reply):
			// The leader has refused the run before it began, and the caller's pause ends soon.
		case u.fnErr != nil && !retry.Lost(u.reply):
			return u.fnErr
		default:
			return withLegacyOutcome(retry.Interrupted(ctx, []quorate.Reply{u.reply})[0].Err)
		}
		if r.isFencedOff(fence) || !r.pause(ctx, changed, wait) {
			return core.WithCause(u.reply.Err, retry.ContextError(ctx))
		}
	}
}

// keptChanging is the message of a transaction that had conflicts until its deadline.
const keptChanging = "other transactions kept changing what this one reads; use a command for rows with many concurrent writers"

// update is one run of a function, under an id of its own unless once is set.
type update struct {
	replica *Replica
	router  *router
	fn      func(*quorate.Tx) error
	actor   statemachine.Actor
	fence   uint64 // as in core.Raw
	id      quorate.CallID
	// ackedBelow is the number below which all calls of the session have their replies.
	ackedBelow uint64
	// fnErr is the error of fn.
	fnErr error
	reply quorate.Reply

	// once is true if the caller has chosen the id; see update_once.go. Only then began and result are set: when fn is
	// called, and to its result.
	once   bool
	began  bool
	result quorate.Value
}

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
	// If the reply was lost, the log decides: it has the reply under the id of this run if the run was
	// committed, and otherwise refuses that id from now on.
	for attempts := 1; retry.Lost(u.reply); attempts++ {
		if !r.pause(ctx, r.leaderChanged(), retryPauses.After(attempts)) {
			return
		}
		// The question itself is never too large.
		if decided := u.commit(ctx, nil); retry.Decided(decided) || decided.Revision > 0 && quorate.CodeOf(decided.Err) == quorate.CodeTooLarge {
			u.reply = decided
		}
	}
}

// runByRole runs the function in the way that the role of this node requires.
func (u *update) runByRole(ctx context.Context) {
	switch {
	case u.router.group.IsLeader():
		u.runOnLeader(ctx)
	case u.fence != 0:
		u.reply.Err = statemachine.ErrDeposed
	default:
		u.runOnFollower(ctx)
	}
}

// errNotRun returns the error of a function whose caller gave up before the function could run.
func errNotRun(ctx context.Context) error {
	return quorate.Errorf(quorate.CodeUnavailable, "%w", uncached(retry.Ended(ctx)+" before the function could run"))
}

// runOnLeader runs the function on this node, which leads: on the goroutine of the caller, in its turn
// among the commands of a batch.
func (u *update) runOnLeader(ctx context.Context) {
	turn, ended, gone := make(chan *quorate.Tx), make(chan error, 1), make(chan struct{})
	defer close(gone)
	call := bridge.FunctionWithResult(u.replica.service, func(tx *quorate.Tx) (quorate.Value, error) {
		select {
		case turn <- tx:
			err := <-ended
			return u.result, err
		case <-gone:
			return quorate.Value{}, errNotRun(ctx)
		}
	})
	call.ID, call.Caller, bridge.Raw(&call).AckedBelow = u.id, u.actor.Caller, u.ackedBelow
	bridge.Raw(&call).Login, bridge.Raw(&call).Fence = u.actor.Login, u.fence
	call.TraceParent = u.actor.TraceParent
	writer := u.replica.data.Machine.Guard().Writer()
	answered := make(chan quorate.Reply, 1)
	u.replica.calls.Goroutines.Go(func() { answered <- u.router.proposer.execute(ctx, []quorate.Call{call})[0] })
	ran := false
	for {
		select {
		case tx := <-turn:
			ran = true
			statemachine.JoinCommand(ctx, tx, writer, func() { u.fnErr = runInTurn(tx, u.fn, ended) })
		case u.reply = <-answered:
			// Under the id of a caller, the reply may also say that an earlier one cannot be read.
			if !ran && retry.OutcomeUnknown(u.reply.Err) && (!u.once || retry.Lost(u.reply)) {
				u.reply.Err = errNotRun(ctx)
			}
			return
		}
	}
}

// runInTurn runs a function and sends its error to ended. A panic continues in the caller, unless it
// says that the function took too long.
func runInTurn(tx *quorate.Tx, fn func(*quorate.Tx) error, ended chan<- error) (err error) {
	returned := false
	defer func() {
		p := recover()
		if !returned {
			err = usercode.Panicked("Update", p)
		}
		ended <- err
		if p == core.ErrAbandoned {
			err = nil // the reply says it
		} else if p != nil {
			panic(p)
		}
	}()
	err = bridge.RunTx(tx, fn)
	returned = true
	return err
}

// runOnFollower runs the function on the state of this node, and lets the leader commit the
// transaction.
func (u *update) runOnFollower(ctx context.Context) {
	if err := u.router.reader.refresh(ctx); err != nil {
		u.reply.Err = asUnavailable(err)
		return
	}
	if u.once && u.findCachedReply() {
		return
	}
	machine := u.replica.data.Machine
	if machine.Meta().Clock.Time == 0 {
		// The time of day is known from the first time stamp on. The leader stamps this conflict, and the next run has it.
		u.reply = u.commit(ctx, nil)
		return
	}
	view := machine.View()
	defer view.Release()
	u.actor.ID = u.id
	transaction, err := machine.RunTransaction(view, u.replica.data.Clock.Reading().Time, u.actor, u.fn)
	switch {
	case u.router.group.CheckState() != nil:
		u.reply.Err = raftgroup.ErrDamaged
	case err != nil && view.Err() != nil:
		u.reply.Err = quorate.Errorf(quorate.CodeUnavailable, "the state was closed while the function ran")
	case index.Awaited(err):
		u.reply.Err = err
	case u.once:
		view.Release()
		u.reply = u.commitAnswer(ctx, transaction, err)
	case err != nil:
		u.fnErr, u.reply = err, quorate.Reply{Revision: view.Meta().Revision, Err: err}
	case transaction == nil:
		u.reply = quorate.Reply{Revision: view.Meta().Revision}
	case len(transaction) > transactionBytesMax+statemachine.InputCheckBytesMax:
		u.reply.Err = quorate.Errorf(quorate.CodeTooLarge, "a transaction of %d bytes, with the keys that it saw, is over the limit of %d", len(transaction), transactionBytesMax)
	default:
		view.Release()
		u.reply = u.commit(ctx, transaction)
	}
}

const (
	// transactionBytesMax bounds a transaction on its way to the leader, below what a frame carries.
	transactionBytesMax = quorate.TxBytesMax + 4<<20
	// transactionsBytesMax bounds the transactions of other nodes that wait on a leader. The
	// batcher does not know their size.
	transactionsBytesMax = 64 << 20
)

// commit sends a transaction to the leader; if it is nil, it asks for the outcome of the run.
func (u *update) commit(ctx context.Context, transaction []byte) quorate.Reply {
	reply := u.send(ctx, transaction)
	if e, ok := errors.AsType[*quorate.Error](reply.Err); ok && e.Code == statemachine.CodeDiffers {
		u.replica.integrity.Doubt(append([]byte{byte(storage.Data)}, e.Value.String()...))
		return quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "this node and the leader differ in a row that the function has read: see the status")}
	}
	return reply
}

func (u *update) send(ctx context.Context, transaction []byte) quorate.Reply {
	// The id, the caller and the session: everything by which the log knows the run.
	identity := bridge.Wire{ID: u.id, Caller: u.actor.Caller, Login: u.actor.Login, AckedBelow: u.ackedBelow}.Call()
	method := transport.MethodUpdate
	if u.once {
		method = transport.MethodUpdateOnce
	}
	group := u.router.group
	if group.IsLeader() {
		return u.router.commit(ctx, method, identity, transaction)
	}
	changed, leader := group.Changed(), group.Leader() // in this order, or a change in between is missed
	if leader.ID == "" {
		return quorate.Reply{Err: u.router.peers.noLeader()}
	}
	body, err := appendTimeLeft(ctx)
	if err != nil {
		return quorate.Reply{Err: err}
	}
	body = append(entry.AppendCalls(body, []quorate.Call{identity}), transaction...)
	answer, err := callLeader(ctx, u.router.port, leader, transport.Calls, method, body, changed)
	if err == nil {
		var reply quorate.Reply
		if reply, err = entry.ReadReply(answer); err == nil {
			u.router.reader.acknowledged.Advance(reply.Revision)
			return reply
		}
	}
	if transport.IsNotServed(err, transport.Calls, transport.MethodUpdateOnce) {
		return quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "the leader runs an older release, which has no UpdateOnce: upgrade it, or transfer leadership")}
	}
	if errors.Is(err, transport.ErrUnsent) {
		return quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "the leader did not answer: %v", err)}
	}
	return quorate.Reply{Err: &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true,
		Message: "it is not known whether the transaction was committed: " + err.Error()}}
}

// commit commits a transaction in the form of MethodUpdate or MethodUpdateOnce on this node, which must lead.
func (r *router) commit(ctx context.Context, method transport.Method, identity quorate.Call, transaction []byte) quorate.Reply {
	call := bridge.FunctionWithResult(r.service, func(tx *quorate.Tx) (quorate.Value, error) {
		if method == transport.MethodUpdateOnce {
			return commitRun(tx, transaction)
		}
		return quorate.Value{}, statemachine.CommitTransaction(tx, transaction)
	})
	call.ID, call.Caller, bridge.Raw(&call).AckedBelow = identity.ID, identity.Caller, bridge.Raw(&identity).AckedBelow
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

// commitFor commits the transaction of another node, if this one leads.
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
		waiting := s.transactionBytes.Add(size)
		defer s.transactionBytes.Add(-size)
		ctx, cancel := context.WithTimeout(ctx, left)
		defer cancel()
		answer := quorate.Reply{Err: notLeader()}
		if size > 0 && waiting > transactionsBytesMax {
			answer.Err = quorate.Errorf(quorate.CodeOverloaded, "%d bytes of transactions are waiting on the leader already; try later", waiting-size)
		} else if run, err := s.running(); err == nil && run.group.IsLeader() {
			answer = run.commit(ctx, method, identity[0], transaction)
		}
		reply(entry.AppendReply(nil, answer), nil)
	})
	if !accepted {
		reply(entry.AppendReply(nil, quorate.Reply{Err: inflight.Closing()}), nil)
	}
}
