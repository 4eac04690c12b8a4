package statemachine

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/schema"
)

// repliesBytesMax bounds the replies to the calls of one entry, or to one slice of queries, which
// are in memory until all are answered. It fits 64 queries of the largest values, with some to
// spare; the last reply may exceed it.
const repliesBytesMax = 80 << 20

// Read answers queries, all on the same current state. The caller has made sure that it is recent
// enough. Clock is log time now, as far as the node knows. View.Now returns it, but no key is
// hidden because of it. Each query has the time limit of a call. A TXN that has only queries counts as a query.
func (m *Machine) Read(calls []quorate.Call, clock logtime.Time) []quorate.Reply {
	replies, _ := m.ReadFor(Asker{}, calls, clock)
	return replies
}

// ReadFor is Read for a caller whose queries may run longer while they keep reading: see overtime.go. It reports whether they have.
func (m *Machine) ReadFor(asker Asker, calls []quorate.Call, clock logtime.Time) (replies []quorate.Reply, wereLong bool) {
	for {
		s := m.state()
		view := s.View()
		replies, wereLong = m.read(asker, view, calls, clock)
		err := view.Err()
		view.Release()
		switch {
		case err == nil:
			return replies, wereLong
		case s == m.state():
			return failAll(len(calls), err), false
		}
		// A snapshot from another node has replaced the state. Try again on that.
	}
}

func (m *Machine) read(asker Asker, state *storage.View, calls []quorate.Call, clock logtime.Time) (_ []quorate.Reply, wereLong bool) {
	if err := m.shapesOf(state).refusal(); err != nil {
		return slices.Repeat([]quorate.Reply{{Err: err}}, len(calls)), false
	}
	q := &queries{
		machine: m, calls: calls, replies: make([]quorate.Reply, 0, len(calls)), at: m.contextOf(state, clock), users: m.usersOf(state),
		state: limitedView{View: state, timeout: m.timeout, work: m.workOf(calls)},
	}
	words := len(calls)
	for i := range calls {
		words += len(bridge.Raw(&calls[i]).Args)
	}
	if asker.Context != nil && len(calls) > 0 {
		q.state.timeout = math.MaxInt64 // the overtime takes its place
		q.state.overtime = overtime{Asker: asker, server: bridge.Raw(&calls[0]).Overtime, after: m.timeout}
	}
	q.at.Scans = &m.scans.queries
	q.at.Log, q.at.TimeMax = m.log, m.timeout
	q.state.work.Add(words)
	q.answerAll()
	if len(q.replies) < len(calls) {
		q.supervise()
	}
	return q.replies, q.state.overtime.used
}

// workOf returns the work of a slice of queries, which all have the same caller.
func (m *Machine) workOf(calls []quorate.Call) share.Work {
	if len(calls) == 0 {
		return share.Work{}
	}
	raw := bridge.Raw(&calls[0])
	return cmp.Or(raw.Turns, m.turns).WorkFor(share.Owner{Address: raw.Address, Login: string(raw.Login)})
}

// queries answers one slice of queries. The queries of this module cannot block, and run on the goroutine of their
// caller. From the first query of a user on, all are supervised.
type queries struct {
	machine *Machine
	calls   []quorate.Call
	// replies answers the first calls, and has repliesBytes.
	replies      []quorate.Reply
	repliesBytes int
	at           core.ApplyContext
	users        *acl.List
	state        limitedView
	// handles and handle are as in runner. handle is nil at first.
	handles handles[quorate.View]
	handle  *quorate.View
}

// supervise answers the remaining queries on another goroutine.
func (q *queries) supervise() {
	q.state.run = new(usercode.Run)
	if overtime := &q.state.overtime; overtime.Context != nil {
		overtime.Check(time.Now())
		q.state.run.Extension = overtime
		q.state.ReportProgress(q.state.run)
	}
	if err := q.machine.guard.Supervise(q.state.run, q.answerAll, nil); err != nil {
		q.state.memory.release()
		q.state.cancelContexts()
		q.replies = append(q.replies, quorate.Reply{Revision: q.at.Revision, Err: err})
		q.refuseRest(q.overloaded())
	}
}

// answerAll answers queries until none is left, or the next one needs supervision.
func (q *queries) answerAll() {
	defer q.state.work.Pause()
	q.state.work.Resume()
	for len(q.replies) < len(q.calls) {
		call := &q.calls[len(q.replies)]
		op, ok := bridge.Lookup(q.machine.service, call)
		switch {
		case !q.state.nextQuery() || q.repliesBytes >= repliesBytesMax:
			q.refuseRest(q.overloaded())
		case !ok || op.Writes() && !bridge.OnlyReads(q.machine.service, call):
			err := quorate.Errorf(quorate.CodeUnknownOperation, "service %s has no query %.64q", q.machine.service.Name(), call.Name)
			q.replies = append(q.replies, quorate.Reply{Err: err})
		case q.state.run == nil && bridge.Operation(op).Info().UserCode != 0:
			return
		default:
			q.answer(op, call)
		}
	}
}

func (q *queries) overloaded() error {
	return quorate.Errorf(quorate.CodeOverloaded, "the queries before this one took more than %v or %d bytes; try again", q.machine.timeout, repliesBytesMax)
}

func (q *queries) refuseRest(err error) {
	for len(q.replies) < len(q.calls) {
		q.replies = append(q.replies, quorate.Reply{Err: err})
	}
}

// answer answers the next query, and refuses the remaining ones if they must not run.
func (q *queries) answer(op *quorate.Operation, call *quorate.Call) {
	m := q.machine
	if err := cmp.Or(m.CheckCall(call), m.guard.Admit(op, call)); err != nil {
		q.replies = append(q.replies, quorate.Reply{Err: err})
		return
	}
	if _, err := actorOf(call).authorize(&q.at, q.users); err != nil {
		q.replies = append(q.replies, quorate.Reply{Revision: q.at.Revision, Err: err})
		return
	}
	value, err := q.runQuery(op, call)
	if q.state.overdue != nil {
		m.guard.TimedOut(usercode.InfoOf(call), m.timeout, string(q.state.overdue))
		q.state.overdue = nil
	}
	q.state.memory.release()
	if aborted := q.state.aborted.Load(); aborted != nil {
		q.abortRest(*aborted)
		return
	}
	reply := m.newReply(call, q.at.Revision, value, err)
	q.repliesBytes += replyBytes(&reply)
	switch {
	case !callreply.Hold(call, &reply):
		q.replies = append(q.replies, quorate.Reply{Err: callreply.Refusal(call, &reply)})
		q.refuseRest(callreply.ErrNoMemory)
	case reply.Err != nil && schema.NotBegun(reply.Err):
		// The older release will answer the query. It can be retried only together with the next ones.
		q.refuseRest(reply.Err)
	default:
		q.replies = append(q.replies, reply)
	}
}

// abortRest answers a query that a read has ended, and the remaining queries.
func (q *queries) abortRest(err error) {
	if reply := (quorate.Reply{Revision: q.at.Revision, Err: err}); retry.IsStillReading(reply) {
		// The time was too short for this query, but may suffice for each of the others.
		q.replies = append(q.replies, reply)
		err = q.overloaded()
	}
	q.refuseRest(err)
}

// runQuery runs a query with a new handle. It does not return if the call is abandoned.
func (q *queries) runQuery(op *quorate.Operation, call *quorate.Call) (quorate.Value, error) {
	args := bridge.Raw(call).Args
	view := q.handles.next(op, len(q.calls)-len(q.replies))
	q.at.Guard, q.at.Operation = q.machine.guard, call.Name
	q.at.ResultMax = callreply.ResultMax(call, false)
	q.state.memory = queryMemory{heap: q.machine.heap, call: call}
	if q.state.run != nil {
		q.at.Began = time.Now()
		q.at.Overtime = q.state.overtime.left(q.at.Began)
	}
	bridge.Handle(view).OpenView(bridge.Handle(cmp.Or(q.handle, view)), bridge.Service(q.machine.service), &q.state, &q.at)
	q.handle = view
	query := bridge.Operation(op).With(bridge.Raw(call).Decoded)
	run := q.state.run
	if run == nil {
		return query.Run(bridge.Handle(view), args)
	}
	run.Enter(call)
	value, err := query.Run(bridge.Handle(view), args)
	run.Leave()
	return value, err
}

// viewName is the name of the function of DB.View in errors and in the log.
const viewName = "View"

// RunView calls fn with the current state, until ctx ends and for at most the given time.
func (m *Machine) RunView(ctx context.Context, clock logtime.Time, actor Actor, most time.Duration, fn func(*quorate.View) error) error {
	state := m.View()
	defer state.Release()
	if err := m.shapesOf(state).refusal(); err != nil {
		return err
	}
	at := m.contextOf(state, clock)
	at.Scans = &m.scans.views
	if _, err := actor.authorize(&at, m.usersOf(state)); err != nil {
		return err
	}
	if actor.Revision != nil {
		*actor.Revision = at.Revision
	}
	at.Parent = ctx
	limited := &limitedView{View: state, timeout: most, caller: ctx}
	limited.work = m.turns.BriefWorkFor(share.Owner{Address: actor.Address, Login: string(actor.Login)})
	defer limited.work.Pause()
	err := m.runView(limited, at, fn)
	// fn may have stopped early because of ctx, and still have returned nil.
	return cmp.Or(err, core.ViewEnded(ctx))
}

func (m *Machine) runView(state *limitedView, at core.ApplyContext, fn func(*quorate.View) error) error {
	at.Guard, at.Operation = m.guard, viewName
	at.Log, at.TimeMax, at.Began = m.log, state.timeout, time.Now()
	view := bridge.NewView(m.service, state, at)
	err := m.runFunction(state, at.CallInfo(), view, fn, func() error { return callView(view, fn) })
	if state.Err() != nil {
		return quorate.Errorf(quorate.CodeUnavailable, "the snapshot was closed during the read: %v", state.Err())
	}
	return err
}

// callView calls the function of DB.View, if its user may read.
func callView(view *quorate.View, fn func(*quorate.View) error) error {
	return core.RunFunction(bridge.Handle(view), func() error {
		bridge.Handle(view).CheckOperation(string(acl.Read), false)
		return fn(view)
	})
}

// runFunction calls work, which runs the function fn of a user with a handle, on this goroutine. It ends the handle. At the
// time limit it releases the state.
func (m *Machine) runFunction(state *limitedView, call core.CallInfo, handle *quorate.View, fn any, work func() error) error {
	inline := &usercode.Inline{Call: call, Limit: state.timeout, Function: fn, Release: state.Release}
	state.run = &inline.Run
	var returned, failed error
	tooSlow := m.guard.RunInline(inline, func() {
		defer func() { failed = bridge.Handle(handle).End() }()
		returned = work()
	})
	m.guard.Failed(call, failed)
	return cmp.Or(tooSlow, returned, failed)
}

// contextOf returns the context of a query on a state. Clock is log time now.
func (m *Machine) contextOf(state *storage.View, clock logtime.Time) core.ApplyContext {
	meta := state.Meta()
	var wall logtime.Offset
	if m.wallOffset != nil {
		wall = m.wallOffset()
	}
	return core.ApplyContext{
		Revision: meta.Revision, Time: meta.Clock.Time, Offset: meta.Clock.Offset, NextExpiry: meta.NextExpiry, Clock: clock,
		Term: meta.Term, WallOffset: wall,
	}
}

// failAll answers queries after the state could not be read.
func failAll(count int, err error) []quorate.Reply {
	replies := make([]quorate.Reply, count)
	code := quorate.CodeInternal
	if errors.Is(err, storage.ErrDamaged) {
		code = quorate.CodeUnavailable // another node can answer
	}
	for i := range replies {
		replies[i].Err = quorate.Errorf(code, "read state: %v", err)
	}
	return replies
}
