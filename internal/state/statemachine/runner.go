package statemachine

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/internal/types/schema"
)

const (
	// batchBytesMax is the size at which an entry is full. The next calls go into another one.
	batchBytesMax = 4 << 20
	// callBytesMax bounds the writes of one call. A key that expires is in three key spaces, so a
	// command within its own limit may exceed this one.
	callBytesMax = quorate.TxBytesMax + 2<<20
	// forwardedBytesMax is the size of the replies to forwarded calls at which an entry is full.
	forwardedBytesMax = 256 << 10
)

// The largest entry is one that was nearly full before its last call, plus the reply to that call.
// It must fit one frame between nodes.
const _ = uint(entry.BytesMax - entry.HeaderBytesMax - batchBytesMax - callBytesMax - quorate.RowBytesMax - 64<<10 -
	forwardedBytesMax - entry.ForwardedBytesMax)

// runner executes the calls of one entry. It belongs to the goroutine that runs them, until a call is
// abandoned: then it belongs to the caller of run.
type runner struct {
	*scratch
	machine *Machine
	stamp   logtime.Stamp
	// base is the position of the state, meta the same with the effects so far. Its expiry
	// statistics are in the batch.
	base, meta  storage.Meta
	oldestReply []byte // as in Machine
	batch       *storage.Batch
	guard       *guard
	guesser     guesser
	users       *acl.List
	calls       []quorate.Call
	// replies has one for each revision: those to the first taken calls, and then an empty one for each run of a waiter.
	replies []quorate.Reply
	taken   int
	// waiter is the newest run of a waiter; nil while the calls run. served are the waiters that have a reply.
	waiter *waiterRun
	served []servedWaiter
	// repliesBytes is the size of the replies.
	repliesBytes int
	// forwarded is Header.Forwarded, and lastTag the tag of the newest call in it.
	forwarded []byte
	lastTag   uint64
	// admission applies the limits on callers.
	admission admission.Entry
	// growth is what the entry adds to the rows of each user with a limit, by name. callGrowth is what the running
	// call adds, if admission has asked for it.
	growth     map[string]int64
	callGrowth int64
	// receipt is the number that the entry has written as its receipt, 0 if none.
	receipt uint64
	// sessionUnits is the admission.ReplyUnits that the entry has added to sessions, less those that it has deleted.
	sessionUnits int64
	// transient is set if the last call was refused for lack of headroom, time, an index, or memory for its
	// reply, or for its shapes, or is a blocked waiter. It is not remembered, whatever id it has: it may succeed later.
	transient bool
	// stop is set when no further call may start.
	stop atomic.Bool
	// slow belongs to the caller of run.
	slow slowCall
	// handles is for the next calls. handle is the newest one, whose memory the next one gets.
	handles handles[quorate.Tx]
	handle  *quorate.View
	// at is the context of the running call.
	at core.ApplyContext
}

// scratch is memory that consecutive runners reuse, so that a call allocates little. Its content
// means nothing to the next runner.
type scratch struct {
	// memory is a handle without a call. The handles of all calls share its memory.
	memory quorate.View
	// key and buf hold what is encoded before the batch copies it.
	key, buf []byte
	// callBuf holds the call that fingerprint encodes.
	callBuf [1]quorate.Call
	// echoes is used through runner.echoEncoder.
	echoes entry.EchoEncoder
}

// newRunner begins an entry: it advances log time, deletes expired keys and evicts old replies.
func (m *Machine) newRunner(view *storage.View, from baseState, stamp logtime.Stamp, calls []quorate.Call) *runner {
	meta := from.meta
	r := &runner{
		scratch: m.scratch, machine: m, stamp: stamp, base: meta, meta: meta, oldestReply: from.oldestReply,
		batch: view.BeginAfter(from.unmerged, meta), users: m.usersOf(view), calls: calls, replies: make([]quorate.Reply, 0, len(calls)),
	}
	// The machine gets it back in finish, unless an abandoned call may still use it.
	m.scratch = nil
	if r.scratch == nil {
		r.scratch = new(scratch)
	}
	r.guard = &guard{recent: &m.recent, inFlight: from.inFlight, batch: storage.DataState{Batch: r.batch}}
	r.guard.Runaways = &m.abandoned
	r.handle = &r.memory
	r.meta.Clock = meta.Clock.Advance(stamp.Time, stamp.Term, stamp.Offset)
	r.admission = m.gate.Begin(calls, r.users, stamp.Term, r.meta.Clock.Time)
	r.reconcile(m.shapesOf(view))
	r.deleteExpired()
	r.evictReplies(evictMin + 3*len(calls))
	r.writeReceipt()
	r.guesser.ReadAhead = view.ReadAhead()
	return r
}

// executeAll executes the calls until the entry is full.
func (r *runner) executeAll() {
	for i := range r.calls {
		var reply quorate.Reply
		if i > 0 && bridge.Raw(&r.calls[i]).Follows && retry.IsThrottled(r.replies[i-1]) {
			// The throttled call can be retried only if this call does not overtake it. The entry continues, or each
			// retry of a paused caller would cost the others a commit.
			reply = r.replies[i-1]
		} else {
			reply = r.execute(&r.calls[i])
		}
		r.answer(reply)
		r.repliesBytes += replyBytes(&reply)
		if reply.Err != nil && i+1 < len(r.calls) && bridge.Raw(&r.calls[i+1]).Follows && schema.NotBegun(reply.Err) {
			return // the call can be retried only if the next ones of its caller are not executed
		}
		if r.guard.wroteUsers {
			return // the next calls need the new rights
		}
		if r.stop.Load() || r.isFull() {
			return
		}
		r.guesser.after(r.calls, i)
	}
}

// isFull reports whether the entry has no room for another call.
func (r *runner) isFull() bool {
	return r.batch.Bytes() >= batchBytesMax || r.repliesBytes >= repliesBytesMax || len(r.forwarded) >= forwardedBytesMax
}

// answer adds the reply to the next call.
func (r *runner) answer(reply quorate.Reply) {
	if raw := bridge.Raw(&r.calls[len(r.replies)]); raw.Term != 0 {
		r.forwarded = entry.AppendForwarded(r.forwarded, r.lastTag, raw.Tag, reply, r.echoEncoder(), raw.Args)
		r.lastTag = raw.Tag
	}
	r.replies = append(r.replies, reply)
}

// revision returns the revision of the running call.
func (r *runner) revision() uint64 { return r.base.Revision + uint64(len(r.replies)) + 1 }

// ErrDeposed refuses a call with the fence of another term.
var ErrDeposed = quorate.Errorf(quorate.CodeUnavailable, "the term in which RunOnLeader called the function has ended")

// execute answers one call.
func (r *runner) execute(call *quorate.Call) quorate.Reply {
	if term := bridge.Raw(call).Term; term != 0 && term != r.stamp.Term {
		// The node that forwarded the call may have retried it under another leader.
		return quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "the leader changed before the call was executed")}
	}
	if fence := bridge.Raw(call).Fence; fence != 0 && fence != r.stamp.Term {
		return quorate.Reply{Err: ErrDeposed}
	}
	if budget := bridge.Raw(call).Budget; budget != nil && budget.Left() < 0 {
		return quorate.Reply{Err: budget.Full}
	}
	if call.ID != "" {
		// This comes before the operation is looked up: a retry must get its first answer even from
		// an older release.
		return r.executeOnce(call)
	}
	reply := r.invoke(call)
	r.batch.Accept()
	return reply
}

// invoke runs the operation of a call. If it fails, the batch keeps nothing of it.
func (r *runner) invoke(call *quorate.Call) quorate.Reply {
	r.transient = false
	op, ok := bridge.Lookup(r.machine.service, call)
	if !ok {
		return r.refuse(quorate.Errorf(quorate.CodeUnknownOperation, "service %s has no operation %.64q", r.machine.service.Name(), call.Name))
	}
	if err := r.machine.CheckCall(call); err != nil {
		r.transient = true
		return quorate.Reply{Err: err}
	}
	if err := r.machine.guard.Admit(op, call); err != nil {
		r.transient = true
		return quorate.Reply{Err: err}
	}
	if err := r.admission.Admit(call); err != nil {
		r.transient = true
		return quorate.Reply{Err: err}
	}
	at := &r.at
	*at = core.ApplyContext{Revision: r.revision(), Time: r.meta.Clock.Time, Offset: r.meta.Clock.Offset, NextExpiry: r.batch.ExpiryStats().NextExpiry, Log: r.machine.log}
	at.TimeMax, at.Level = r.machine.timeout, r.base.Level()
	at.Scans = &r.machine.scans.commands
	at.Guard, at.Operation = r.machine.guard, call.Name
	at.Term = r.stamp.Term
	at.WallOffset = r.stamp.Offset
	user, err := actorOf(call).authorize(at, r.users)
	// A caller may retry its id with a valid login. A node retries with the same login, until the log has decided.
	if errors.Is(err, bridge.ErrRevoked) && call.ID != "" && !strings.HasPrefix(string(call.ID), session.NodePrefix) {
		r.transient = true
		return quorate.Reply{Err: err}
	}
	if err != nil {
		return r.refuse(err)
	}
	before := r.batch.Bytes()
	value, err := r.runOperation(op, call)
	if err != nil && r.noteBlocked(r.handle, err) {
		r.batch.Rollback()
		r.transient = true
		return quorate.Reply{Err: err}
	}
	if err != nil && quorate.CodeOf(err) == quorate.CodeTooSlow {
		r.transient = errors.Is(err, context.DeadlineExceeded) // as if the guard had been quicker
	}
	if wrote := r.batch.Bytes() - before; err == nil && wrote > callBytesMax {
		err = quorate.Errorf(quorate.CodeTooLarge, "one command writes %d bytes including log and expiry overhead; the limit is %d", wrote, callBytesMax)
	}
	if err == nil && op.Writes() && !r.guard.wroteUsers { // the user who fills the disk can be disabled
		err = r.admission.Charge(call, user, batchWrites{r}, before, r.batch.Bytes())
		r.transient = err != nil
		r.noteGrowth(user, err == nil)
	}
	reply := r.machine.newReply(call, at.Revision, value, err)
	if err := reserveReply(call, &reply); err != nil {
		reply, r.transient = quorate.Reply{Err: err}, true
	}
	if !callreply.Hold(call, &reply) {
		reply, r.transient = quorate.Reply{Err: callreply.ErrNoMemory}, true
	}
	if reply.Err != nil {
		r.batch.Rollback()
		r.transient = r.transient || index.Awaited(reply.Err)
	}
	if r.transient {
		reply.Revision = 0
	}
	return reply
}

// runOperation runs an operation with a new handle. It does not return if the call is abandoned.
func (r *runner) runOperation(op *quorate.Operation, call *quorate.Call) (value quorate.Value, err error) {
	state, args := core.State(r.guard), bridge.Raw(call).Args
	if r.waiter != nil {
		state = r.waiter.state
	}
	tx := r.handles.next(op, len(r.calls)-len(r.replies))
	if bridge.Info(op).UserCode != 0 {
		r.at.Began = time.Now()
		r.guard.BeginTx(tx)
	}
	bridge.OpenTx(tx, r.handle, r.machine.service, state, &r.at)
	r.handle = &tx.View
	r.guard.Enter(call)
	if op.Writes() {
		value, err = bridge.Apply(op, tx, args)
	} else {
		value, err = bridge.Read(op, &tx.View, args)
	}
	r.guard.Leave()
	return value, err
}

// refuse answers a call that was not run.
func (r *runner) refuse(err error) quorate.Reply {
	return quorate.Reply{Revision: r.revision(), Err: err}
}

// replyBytes estimates the memory that a reply takes.
func replyBytes(reply *quorate.Reply) int {
	const replyBytes = 96
	size := replyBytes + packed.Memory(reply.Value)
	if reply.Err == nil {
		return size
	}
	if e, ok := errors.AsType[*quorate.Error](reply.Err); ok {
		size += len(e.Message) + e.Value.Size()
	}
	return size
}

// reserveReply returns why a reply could not be delivered, or nil.
func reserveReply(call *quorate.Call, reply *quorate.Reply) error {
	budget := bridge.Raw(call).Budget
	if budget == nil {
		return nil
	}
	size := replyBytes(reply)
	if size > budget.Left() { // the estimate is far too high for many small values
		size = entry.ReplySize(*reply)
	}
	if size > budget.Max {
		return quorate.Errorf(quorate.CodeTooLarge, "a result of %d bytes is over the limit of %d; none of the writes were applied: return less at a time", size, budget.Max)
	}
	if !budget.Take(size) {
		return budget.Full
	}
	return nil
}

// newReply returns the reply of an operation. If other nodes could not decode the result, the reply
// is an error.
func (m *Machine) newReply(call *quorate.Call, revision uint64, value quorate.Value, err error) quorate.Reply {
	if err != nil {
		m.guard.Failed(usercode.InfoOf(call), err)
	}
	if err != nil && index.Awaited(err) {
		revision = 0 // so that the call is retried
		if schema.NotBegun(err) {
			m.olderReleaseWanted.Store(true)
		}
	}
	reply := quorate.Reply{Value: value, Revision: revision, Err: err}
	if err := entry.Check(reply); err != nil {
		return quorate.Reply{Revision: revision, Err: quorate.Errorf(quorate.CodeFailed, "the result of %s cannot be encoded: %v", call.Name, err)}
	}
	return reply
}

// expireMin is how many expired keys an entry without calls deletes at most. An entry with calls
// deletes two more for each of them. Keys that have expired and are not deleted yet are hidden.
const expireMin = 1 << 10

// deleteExpired deletes keys that have expired by the log time of the entry.
func (r *runner) deleteExpired() {
	r.machine.expired.Add(uint64(r.batch.DeleteExpired(r.meta.Clock.Time, expireMin+2*len(r.calls))))
	r.batch.Accept()
}
