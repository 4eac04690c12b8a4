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

// A runner executes the calls of one log entry on the leader, one after the other. Their writes collect in a batch in
// memory, where each call sees the writes of the calls before it. The batch then becomes the entry (execute.go). This
// file decides whether a call may run, what remains of it if it fails, and when the entry is full.
//
// Each call gets the next revision, which is the number of its transaction in the state. A call with an id takes
// effect once: its reply is cached in the same entry, and each retry gets that reply (dedup.go).
//
// Invariants:
//
//   - A call is atomic. If it fails, even after its operation has returned, its writes are rolled back.
//   - A failure that may pass, such as a full disk, is not cached, so that a retry with the same id can succeed.
//   - If a call is refused so that it can be retried later, the next calls of its caller do not overtake it.
//   - The entry fits one message between nodes. A leader that could not send an entry would commit nothing more.
//
// Goroutines: the caller of Machine.Execute creates the runner, and hands it to a second goroutine that runs the
// calls (runner.run). The runner returns to the first goroutine when the calls have ended, or when a call has
// exceeded its time limit and is abandoned. An abandoned call may still be running, so operations reach the batch
// only through runner.guard, which cuts that call off.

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

// runner executes the calls of one entry.
type runner struct {
	*scratch
	machine *Machine
	// stamp has the term of the leader and the time for the entry.
	stamp logtime.Stamp
	// base describes the state on which the entry is executed. meta is base with the clock of the entry, and with the
	// counts of cached replies and sessions so far. The counts of expiring keys are in the batch.
	base, meta  storage.Meta
	oldestReply []byte // as in Machine
	// batch holds the writes. Accept ends a call and keeps its writes, and Rollback undoes the writes since then.
	batch *storage.Batch
	// guard is the batch as operations see it.
	guard *guard
	// guesser reads the probable keys of the next calls from disk in advance.
	guesser guesser
	// users has the rights for all calls of the entry.
	users *acl.List
	calls []quorate.Call
	// replies has one element for each revision that the entry uses. The first taken elements answer calls, and the
	// others are empty placeholders for runs of waiters.
	replies []quorate.Reply
	taken   int
	// waiter is the newest run of a waiter: a call that has slept until a key changed, and runs after the calls of the
	// entry. It is nil while those calls run. served has the waiters that have got a reply.
	waiter *waiterRun
	served []servedWaiter
	// repliesBytes is the size of the replies.
	repliesBytes int
	// forwarded has the encoded replies to calls that followers have forwarded, each under the follower's tag for the
	// call. lastTag is the newest of those tags.
	forwarded []byte
	lastTag   uint64
	// admission applies the limits on callers.
	admission admission.Entry
	// growth is the number of bytes that the entry adds to the rows of each user with a quota, by name. callGrowth is
	// what the running call adds, if admission has asked for it.
	growth     map[string]int64
	callGrowth int64
	// receipt is the number that the entry has written as its receipt (receipt.go), or 0.
	receipt uint64
	// sessionUnits is the admission.ReplyUnits that the entry has added to sessions, less the units that it has deleted.
	sessionUnits int64
	// transient is set if the last call has failed for a reason that may pass: it lacked disk space, time, an index or
	// memory for its reply, its types or its login were out of date, or it is a waiter that must sleep again. Its reply
	// has no revision, and is not cached even if the call has an id.
	transient bool
	// stop is set by the supervising goroutine when the entry has taken so long that no further call may start.
	stop atomic.Bool
	// slow belongs to the supervising goroutine.
	slow slowCall
	// handles provides the Tx of each call. handle is the handle of the newest call, whose buffers the next call gets.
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

// newRunner begins an entry with the work that precedes its calls. It advances the clock of the state, records the
// types of this release if they are new, deletes expired keys, and evicts old cached replies.
func (m *Machine) newRunner(view *storage.View, from baseState, stamp logtime.Stamp, calls []quorate.Call) *runner {
	meta := from.meta
	r := &runner{
		scratch:     m.scratch,
		machine:     m,
		stamp:       stamp,
		base:        meta,
		meta:        meta,
		oldestReply: from.oldestReply,
		batch:       view.BeginAfter(from.unmerged, meta),
		users:       m.usersOf(view),
		calls:       calls,
		replies:     make([]quorate.Reply, 0, len(calls)),
	}
	// The machine gets the scratch memory back in finish, unless an abandoned call may still use it.
	m.scratch = nil
	if r.scratch == nil {
		r.scratch = new(scratch)
	}
	r.guard = &guard{recent: &m.recent, inFlight: from.inFlight, batch: storage.DataState{Batch: r.batch}}
	r.guard.Runaways = &m.abandoned
	r.handle = &r.memory
	r.meta.Clock = meta.Clock.Advance(stamp.Time, stamp.Term, stamp.Offset)
	r.admission = m.gate.Begin(calls, r.users, stamp.Term, r.meta.Clock.Time)
	r.reconcile(view)
	r.storeInitialVoters(view)
	r.deleteExpired()
	r.evictReplies(evictMin + 3*len(calls))
	r.writeReceipt()
	r.guesser.ReadAhead = view.ReadAhead()
	return r
}

// executeAll executes the calls in order, until the entry must end. The remaining calls get no reply, and are left for
// the next entry. A call with Follows set has the same caller as the call before it.
func (r *runner) executeAll() {
	for i := range r.calls {
		var reply quorate.Reply
		if i > 0 && bridge.Raw(&r.calls[i]).Follows && retry.IsThrottled(r.replies[i-1]) {
			// The previous call must wait because its caller has used up its share of the leader's time. It can be
			// retried only if this call does not overtake it, so this call gets the same refusal. The entry
			// continues, or each retry of a throttled caller would cost the other callers a commit.
			reply = r.replies[i-1]
		} else {
			reply = r.execute(&r.calls[i])
		}
		r.answer(reply)
		r.repliesBytes += replyBytes(&reply)
		if reply.Err != nil && i+1 < len(r.calls) && bridge.Raw(&r.calls[i+1]).Follows && schema.NotBegun(reply.Err) {
			// The call needs a migration that has not begun. It can be retried only if the next calls of its caller
			// are not executed.
			return
		}
		if r.guard.wroteUsers {
			// The next calls must run with the new rights, and r.users has the rights of the merged state.
			return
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
	// If a follower has forwarded the call for one term, the reply also goes into the entry. The follower finds it in
	// the log if this leader is lost before it answers.
	if raw := bridge.Raw(&r.calls[len(r.replies)]); raw.Term != 0 {
		r.forwarded = entry.AppendForwarded(r.forwarded, r.lastTag, raw.Tag, reply, &r.echoes, raw.Args)
		r.lastTag = raw.Tag
	}
	r.replies = append(r.replies, reply)
}

// revision returns the revision of the running call.
func (r *runner) revision() uint64 { return r.base.Revision + uint64(len(r.replies)) + 1 }

// ErrDeposed refuses a call that is bound to another term. That term is the fence of the call.
var ErrDeposed = quorate.Errorf(quorate.CodeUnavailable, "the term in which RunOnLeader called the function has ended")

// execute answers one call: with a refusal, with its cached reply, or by running its operation.
func (r *runner) execute(call *quorate.Call) quorate.Reply {
	if term := bridge.Raw(call).Term; term != 0 && term != r.stamp.Term {
		// A follower has forwarded the call to the leader of that term. If it has found no reply in the log of that
		// term, it has retried the call elsewhere, so the call could take effect twice.
		return quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "the leader changed before the call was executed")}
	}
	if fence := bridge.Raw(call).Fence; fence != 0 && fence != r.stamp.Term {
		// The call comes from a job that runs for one term. Another leader may have run the same job since.
		return quorate.Reply{Err: ErrDeposed}
	}
	if budget := bridge.Raw(call).Budget; budget != nil && budget.Left() < 0 {
		// The earlier replies have filled the message to the caller, so this reply could not be delivered.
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

// invoke runs the operation of a call, if the call is allowed to run. If the call fails, the batch keeps nothing of
// it. invoke also sets r.transient.
func (r *runner) invoke(call *quorate.Call) quorate.Reply {
	r.transient = false
	op, ok := bridge.Lookup(r.machine.service, call)
	if !ok {
		return r.refuse(bridge.Service(r.machine.service).Unknown(call.Name))
	}
	if err := r.admit(op, call); err != nil {
		return r.refuseTransiently(err)
	}
	r.setContext(call)
	user, err := actorOf(call).authorize(&r.at, r.users)
	if errors.Is(err, bridge.ErrRevoked) && call.ID != "" && !strings.HasPrefix(string(call.ID), session.NodePrefix) {
		// A caller that chose the id may log in again and retry it, so the refusal must not be cached. An id that a
		// node has assigned is different: the node retries with the same login until it gets a final reply.
		return r.refuseTransiently(err)
	}
	if err != nil {
		return r.refuse(err)
	}

	bytesBefore := r.batch.Bytes()
	value, err := r.runOperation(op, call)
	if len(r.guard.written) > 0 {
		r.noteAhead()
	}
	if err != nil && r.noteBlocked(r.handle, err) {
		// The call is a waiter that must sleep again, and will run from its beginning when it is woken.
		r.batch.Rollback()
		return r.refuseTransiently(err)
	}
	if err == nil {
		err = r.chargeWrites(op, call, user, bytesBefore)
	} else if quorate.CodeOf(err) == quorate.CodeTooSlow {
		// An operation may notice its deadline before the supervisor abandons it. The result must not depend on
		// which of them was first, and the reply to an abandoned call is not cached.
		r.transient = errors.Is(err, context.DeadlineExceeded)
	}
	return r.conclude(call, value, err)
}

// admit returns why a call may not run now, or nil.
func (r *runner) admit(op *quorate.Operation, call *quorate.Call) error {
	// The call may come from another release, whose arguments this release would misread.
	if err := r.machine.CheckCall(call); err != nil {
		return err
	}
	// Too many abandoned calls like this one may still be running.
	if err := r.machine.guard.Admit(op, call); err != nil {
		return err
	}
	// The caller may have used up its share of the leader's time.
	return r.admission.Admit(call)
}

// setContext sets r.at for a call, except for the caller and its rights.
func (r *runner) setContext(call *quorate.Call) {
	r.at = core.ApplyContext{
		Revision:   r.revision(),
		Term:       r.stamp.Term,
		Time:       r.meta.Clock.Time,
		Offset:     r.meta.Clock.Offset,
		WallOffset: r.stamp.Offset,
		NextExpiry: r.batch.ExpiryStats().NextExpiry,
		TimeMax:    r.machine.timeout,
		Scans:      &r.machine.scans.commands,
		Log:        r.machine.log,
		Guard:      r.machine.guard,
		Operation:  call.Name,
	}
}

// chargeWrites counts the writes of a successful operation against the limits, and returns an error if they must be
// rolled back. bytesBefore is the size of the batch before the operation.
func (r *runner) chargeWrites(op *quorate.Operation, call *quorate.Call, user *acl.User, bytesBefore int) error {
	if wrote := r.batch.Bytes() - bytesBefore; wrote > callBytesMax {
		return quorate.Errorf(quorate.CodeTooLarge, "one command writes %d bytes including log and expiry overhead; the limit is %d", wrote, callBytesMax)
	}
	if !op.Writes() {
		return nil
	}
	if r.guard.wroteUsers {
		// A change of users is exempt, so that an operator can still disable the user who has filled the disk.
		return nil
	}
	err := r.admission.Charge(call, user, batchWrites{r}, bytesBefore, r.batch.Bytes())
	r.transient = err != nil
	r.noteGrowth(user, err == nil)
	return err
}

// conclude turns the result of an operation into its reply, and rolls the call back if that reply is an error.
func (r *runner) conclude(call *quorate.Call, value quorate.Value, err error) quorate.Reply {
	reply := r.machine.newReply(call, r.at.Revision, value, err)
	// Room for the reply is reserved now, while the call can still be rolled back: first in the message to the caller,
	// and then in the caller's share of memory. After the commit, the caller could only lose the reply.
	if core.IsResultTooLarge(err) {
		r.transient = true // the limit belongs to the way by which this attempt has come
	} else if err := reserveReply(call, &reply); err != nil {
		reply = r.refuseTransiently(err)
	}
	if !callreply.Hold(call, &reply) {
		reply = r.refuseTransiently(callreply.ErrNoMemory)
	}
	if reply.Err != nil {
		r.batch.Rollback()
		if index.Awaited(reply.Err) { // an index or a migration is not finished yet
			r.transient = true
		}
	}
	if r.transient {
		reply.Revision = 0 // a revision would tell the caller that the log has decided the call
	}
	return reply
}

// runOperation runs an operation with a new handle. It does not return if the call is abandoned.
func (r *runner) runOperation(op *quorate.Operation, call *quorate.Call) (value quorate.Value, err error) {
	args := bridge.Raw(call).Args
	state := core.State(r.guard)
	if r.waiter != nil {
		state = r.waiter.state // also records the keys that the waiter reads, so that a write to them can wake it
	}
	tx := r.handles.next(op, len(r.calls)-len(r.replies))
	r.at.ResultMax = callreply.ResultMax(call, op.Writes())
	runsUserCode := bridge.Operation(op).Info().UserCode != 0
	if runsUserCode {
		r.at.Began = time.Now()
	}
	bridge.Handle(&tx.View).OpenTx(tx, bridge.Handle(r.handle), bridge.Service(r.machine.service), state, &r.at)
	if runsUserCode {
		r.guard.BeginTx(tx)
	}
	r.handle = &tx.View
	command := bridge.Operation(op).With(bridge.Raw(call).Decoded)
	// The supervisor can abandon the call only between Enter and Leave, so neither the runner nor the call is used in between.
	r.guard.Enter(call)
	value, err = command.Run(bridge.Handle(&tx.View), args)
	r.guard.Leave()
	return value, err
}

// refuse returns an error reply with the revision of the running call.
func (r *runner) refuse(err error) quorate.Reply {
	return quorate.Reply{Revision: r.revision(), Err: err}
}

// refuseTransiently returns an error reply that has no revision and is not cached, because a retry may succeed.
func (r *runner) refuseTransiently(err error) quorate.Reply {
	r.transient = true
	return quorate.Reply{Err: err}
}

// replyBytes estimates the memory that a reply takes.
func replyBytes(reply *quorate.Reply) int {
	const overheadBytes = 96
	size := overheadBytes + packed.Memory(reply.Value)
	if reply.Err == nil {
		return size
	}
	if e, ok := errors.AsType[*quorate.Error](reply.Err); ok {
		size += len(e.Message) + e.Value.Size()
	}
	return size
}

// reserveReply reserves room for a reply in the message to a caller in another process. It returns an error if the
// reply does not fit.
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
		return quorate.Errorf(quorate.CodeTooLarge, "a result of %d bytes is over the limit of %d: return less at a time", size, budget.Max)
	}
	if !budget.Take(size) {
		return budget.Full
	}
	return nil
}

// newReply returns the reply of an operation. If other nodes could not decode the result, the reply
// is an error.
func (m *Machine) newReply(call *quorate.Call, revision uint64, value quorate.Value, err error) quorate.Reply {
	if core.IsResultTooLarge(err) {
		err = callreply.ExplainResultMax(call, err)
	}
	if err != nil {
		m.guard.Failed(usercode.InfoOf(call), err)
		err = m.errorForCaller(call, err)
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
