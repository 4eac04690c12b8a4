package statemachine

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage"
)

// This file turns a batch of calls into one log entry, on the leader. The calls run one after the other on a view of
// the state, and their writes collect in memory. Those writes become the entry, which every node merges into its
// state once it is committed (merge.go). After the calls, the entry also runs the waiters that they have unblocked: a
// waiter is a call that sleeps until a key changes, such as a blocking pop (waiters.go).
//
// The calls are user code, which may hang, and Go cannot stop a goroutine. So they run on a goroutine of their own,
// and a call that exceeds its time limit is abandoned: the entry is finished without it.
//
// Invariants:
//
//   - An execution changes no state, and its replies hold only if its entry is merged.
//   - The entry names the revision, which is the number of transactions, of the state on which it was executed. It
//     takes effect on no other state. Each entry raises the revision, so two entries of one base never both merge.
//   - An abandoned call leaves no write, and the calls before it keep theirs.
//
// Goroutines: one goroutine at a time calls Execute. While the calls run, that goroutine supervises them: it calls
// observe, and uses only runner.slow, runner.stop and runner.admission.ChargeSlow. The rest of the runner returns to
// it when the calls have ended or one was abandoned. The merging goroutine resolves an Execution, and any goroutine
// may wait for it.

// Execution is a batch of executed calls. None of its effects is visible yet.
type Execution struct {
	// Entry is the log entry with their effects.
	Entry []byte
	// Replies answers the first calls. The other calls were not executed, for example because the entry was full or
	// had taken long. Replies is empty if the entry has served only the waiters that the previous entry had no room for.
	Replies []quorate.Reply
	// Bytes is an approximate upper bound of how much the entry makes the state grow.
	Bytes int

	// served has the replies to waiters.
	served []servedWaiter
	// batch has the writes in memory, so that the leader can merge the entry without decoding it.
	batch *storage.Batch
	// oldestReply is the value of Machine.oldestReply after the entry.
	oldestReply []byte
	// keys are the written keys, expired the keys that were deleted because they had expired, and lastExpiry the
	// latest expiry among those. The leader checks the transactions of followers for conflicts with them.
	keys, expired []byte
	lastExpiry    logtime.Time
	// growth is the number of bytes that the entry adds to the rows of each user with a quota, by name.
	growth map[string]int64
	// base describes the state on which the entry was executed, and time is the timestamp of the entry.
	base storage.Meta
	time logtime.Time
	// receipt is a number that the entry has written into the state, so that even a snapshot shows whether it was
	// merged (receipt.go). It is 0 if the entry has no receipt.
	receipt uint64
	// writes lets later executions read the writes of batch. Only ExecuteAfter uses it.
	writes storage.Unmerged

	// outcome is set before done is closed.
	outcome Outcome
	done    chan struct{}
}

// Wait returns the outcome of the entry, even if raft cannot tell it because this node was deposed. The outcome is
// known as soon as the revision of the state advances, at the latest with the no-op entry of the next leader. If
// another entry has advanced it, no node will ever merge this entry.
//
// Wait returns Unknown if a snapshot from another node hides the outcome of an entry without a receipt, or when ctx
// ends.
func (x *Execution) Wait(ctx context.Context) Outcome {
	select {
	case <-x.done:
		return x.outcome
	case <-ctx.Done():
		return Unknown
	}
}

func (x *Execution) resolve(outcome Outcome) {
	x.outcome = outcome
	close(x.done)
}

const (
	// slowAfter is the duration after which a call is logged as slow.
	slowAfter = 100 * time.Millisecond
	// entriesPerTimeout limits the duration of an entry: it takes no further call once it has run for the time limit
	// of a call divided by this number. So the first callers of a slow batch need not wait for all of it.
	entriesPerTimeout = 20
)

// Execute runs calls one after the other on the current state, which does not change. stamp has the leader's term
// and the time for the entry.
//
// Only a leader that has merged the no-op entry of its term may execute, and only once each of its earlier entries
// is merged, skipped or refused by raft. Until then it needs ExecuteAfter.
//
// A call that takes longer than Config.Timeout is abandoned: its reply is quorate.CodeTooSlow, its writes are rolled
// back, and the next use of its Tx ends it. The calls before it keep their effects, and the calls after it are left
// for the next entry.
func (m *Machine) Execute(stamp logtime.Stamp, calls []quorate.Call) (*Execution, error) {
	m.flights.forget() // any execution that is still listed was refused by raft
	view := m.View()
	defer view.Release()
	from := baseState{meta: view.Meta()}
	if oldest := m.oldestReply.Load(); oldest != nil {
		from.oldestReply = *oldest
	}
	return m.execute(view, from, stamp, calls)
}

// execute makes one entry on the state that view and from describe together, and adds it to the entries in flight.
func (m *Machine) execute(view *storage.View, from baseState, stamp logtime.Stamp, calls []quorate.Call) (*Execution, error) {
	// If the types of this release conflict with the types that the state has recorded, its calls would misread rows.
	if err := m.shapesOf(view).refusal(); err != nil {
		return nil, err
	}
	if m.waitersPassedOver {
		// The calls of the previous entry left no room for the waiters. This entry takes no calls, or callers who
		// fill each entry would starve the waiters.
		calls = nil
	}
	r := m.newRunner(view, from, stamp, calls)
	r.beginWaiters()
	defer m.room.End()
	if len(calls) > 0 {
		r.run(r.executeAll)
	}
	r.wakeWaiters()
	if err := view.Err(); err != nil {
		// The store has failed or was closed, for example because a snapshot replaced it. The calls may have
		// read wrong values, so none of their results may be used.
		closed := quorate.Errorf(quorate.CodeUnavailable, "the state was closed during the call: %v", err)
		m.executed = position{} // the next entry does not trust what the waiters have read
		m.answerWaiters(r.served, closed)
		return nil, closed
	}
	x := r.finish()
	m.executed = position{stamp.Term, from.meta.Revision + r.count()}
	m.flights.add(x)
	r.admission.End(x.Bytes)
	return x, nil
}

// run runs calls on another goroutine, and returns when they have ended or one of them was abandoned.
func (r *runner) run(execute func()) {
	r.slow = slowCall{}
	abandoned := r.machine.guard.Supervise(&r.guard.Run, execute, r.observe)
	lastErr := abandoned
	if abandoned != nil {
		// The call may still be running. It can no longer reach the batch, but it may write to the old buffers.
		r.scratch = new(scratch)
		r.rollBackAbandoned(abandoned)
	} else if n := len(r.replies); n > 0 {
		lastErr = r.replies[n-1].Err
	}
	r.chargeSlow(lastErr != nil && quorate.CodeOf(lastErr) == quorate.CodeTooSlow)
}

// slowCall is the call that the last check has found running, and how long it had run.
type slowCall struct {
	call    *quorate.Call
	elapsed time.Duration
}

// observe implements usercode.Observer. The supervisor calls it periodically with the running call, the time of that
// call, and the time of all calls of the run. If the call of the previous check has ended, elapsed is 0, and call
// may be nil.
func (r *runner) observe(call *quorate.Call, elapsed, total time.Duration) {
	r.stop.Store(total >= r.machine.timeout/entriesPerTimeout)
	if call == nil {
		return // the slow call may have been the last call, and only run knows how that has ended
	}
	if elapsed == 0 {
		// Another call has begun, so the previous call was not too slow: such a call is the last of its entry.
		r.chargeSlow(false)
	}
	limit := slowAfter
	if op := bridge.Call(call).Op; op != nil {
		limit += op.Info().PlannedTime
	}
	if r.slow.elapsed < limit && elapsed >= limit {
		r.machine.log.Warn("slow call blocks others", "operation", call.Name)
	}
	r.slow = slowCall{call, elapsed}
}

// chargeSlow charges the time of r.slow to its caller, so that package admission can throttle a caller who blocks
// others. A call that only one check has seen is free. tooSlow says that the call has reached its time limit.
func (r *runner) chargeSlow(tooSlow bool) {
	if r.slow.elapsed > 0 {
		r.admission.ChargeSlow(r.slow.call, min(r.slow.elapsed, r.machine.timeout), tooSlow)
	}
}

// rollBackAbandoned rolls back the running call and answers it with err. The reply has no revision and is not cached,
// even if the call has an id.
func (r *runner) rollBackAbandoned(err error) {
	r.batch.Rollback()
	if r.waiter != nil {
		r.answerWaiter(quorate.Reply{Err: err})
		return
	}
	r.answer(quorate.Reply{Err: err})
}

// count returns by how much the entry raises the revision. An entry without calls raises it too, because it changes
// the state: it advances the clock, and deletes expired keys.
func (r *runner) count() uint64 { return uint64(max(1, len(r.replies))) }

// finish encodes the log entry, and returns the reusable buffers to the machine.
func (r *runner) finish() *Execution {
	r.machine.scratch = r.scratch
	expiries := r.batch.ExpiryStats()
	h := entry.Header{
		Term:          r.stamp.Term,
		Base:          r.base.Revision,
		Chain:         r.base.Chain,
		Count:         r.count(),
		Time:          r.meta.Clock.Time,
		Offset:        r.meta.Clock.Offset,
		CachedReplies: r.meta.CachedReplies,
		Sessions:      r.meta.Sessions,
		ExpiringKeys:  expiries.ExpiringKeys,
		NextExpiry:    expiries.NextExpiry,
		Forwarded:     r.forwarded,
		Users:         r.guard.wroteUsers,
		Level:         r.applyProposal(),
	}
	data := make([]byte, 0, entry.HeaderBytesMax+len(r.forwarded)+r.batch.Room())
	expired, lastExpiry := r.batch.ExpiredKeys()
	data = h.Append(data)
	data = r.batch.Append(data)
	return &Execution{
		Entry:       data,
		Replies:     r.replies[:r.taken],
		Bytes:       r.batch.Bytes(),
		served:      r.served,
		batch:       r.batch,
		oldestReply: r.oldestReply,
		keys:        r.batch.AppendKeys(nil),
		expired:     expired,
		lastExpiry:  lastExpiry,
		growth:      r.growth,
		base:        r.base,
		time:        h.Time,
		receipt:     r.receipt,
		done:        make(chan struct{}),
	}
}
