package statemachine

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage"
)

// Execution is a batch of executed calls. None of its effects is visible yet.
type Execution struct {
	// Entry is the log entry with their effects.
	Entry []byte
	// Replies answers the first calls. The others were not executed, because the entry was full or
	// the calls before them took long. It is empty if the entry is for waiters, which the last one had no room for.
	Replies []quorate.Reply
	// Bytes is about how much the state grows by the entry, at most.
	Bytes int

	served      []servedWaiter
	batch       *storage.Batch
	oldestReply []byte // as in Machine
	// keys, expired and lastExpiry are the results of batch.AppendKeys and batch.ExpiredKeys, for recentChanges.
	keys, expired []byte
	lastExpiry    logtime.Time
	// growth is as in runner.
	growth map[string]int64
	// base describes the state on which the entry was executed. time and receipt are those of the entry.
	base    storage.Meta
	time    logtime.Time
	receipt uint64
	// writes is the result of batch.Share. Only ExecuteAfter uses it.
	writes storage.Unmerged

	// outcome is set before done is closed.
	outcome Outcome
	done    chan struct{}
}

// Wait returns the outcome of the entry. It works even if raft cannot tell, because this node was
// deposed: the outcome is known as soon as the revision advances, at the latest with the no-op
// entry of the next leader. If another entry did that, no node will ever merge this one. Wait
// returns Unknown if a snapshot from another node hides the outcome of an entry without a receipt, or when
// ctx ends.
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
	// entriesPerTimeout divides the time limit of a call to get the time after which an entry ends. The calls that wait
	// should not wait for all of a slow batch.
	entriesPerTimeout = 20
)

// Execute runs calls one after the other on the current state, which does not change. Only a leader
// whose term is open may execute, and only once its earlier entries are decided or refused. Until then
// it needs ExecuteAfter.
//
// A call that takes longer than Config.Timeout is abandoned: its reply is quorate.CodeTooSlow, its
// writes are rolled back, and the next use of its Tx ends it. The calls before and after it are not
// affected.
func (m *Machine) Execute(stamp logtime.Stamp, calls []quorate.Call) (*Execution, error) {
	m.flights.forget()
	view := m.View()
	defer view.Release()
	from := baseState{meta: view.Meta()}
	if oldest := m.oldestReply.Load(); oldest != nil {
		from.oldestReply = *oldest
	}
	return m.execute(view, from, stamp, calls)
}

func (m *Machine) execute(view *storage.View, from baseState, stamp logtime.Stamp, calls []quorate.Call) (*Execution, error) {
	if err := m.shapesOf(view).refusal(); err != nil {
		return nil, err
	}
	if m.waitersPassedOver {
		calls = nil // callers who fill each entry must not starve the waiters
	}
	r := m.newRunner(view, from, stamp, calls)
	r.beginWaiters()
	defer m.room.End()
	if len(calls) > 0 {
		r.run(r.executeAll)
	}
	r.wakeWaiters()
	if err := view.Err(); err != nil {
		closed := quorate.Errorf(quorate.CodeUnavailable, "the state was closed during the call: %v", err)
		m.executed = position{}
		m.answerWaiters(r.served, closed)
		return nil, closed
	}
	x := r.finish()
	m.executed = position{stamp.Term, from.meta.Revision + r.count()}
	m.flights.add(x)
	r.admission.End(x.Bytes)
	return x, nil
}

// run runs calls in a goroutine of their own, so that one can be abandoned.
func (r *runner) run(execute func()) {
	r.slow = slowCall{}
	err := r.machine.guard.Supervise(&r.guard.Run, execute, r.observe)
	last := err
	if err != nil {
		r.scratch = new(scratch) // the call may still use the old one
		r.rollBackAbandoned(err)
	} else if n := len(r.replies); n > 0 {
		last = r.replies[n-1].Err
	}
	r.chargeSlow(last != nil && quorate.CodeOf(last) == quorate.CodeTooSlow)
}

// slowCall is what the last check has found running, and for how long.
type slowCall struct {
	call    *quorate.Call
	elapsed time.Duration
}

// observe implements usercode.Observer.
func (r *runner) observe(call *quorate.Call, elapsed, total time.Duration) {
	r.stop.Store(total >= r.machine.timeout/entriesPerTimeout)
	if call == nil {
		return // the slow call may have been the last, and only run knows how that has ended
	}
	if elapsed == 0 {
		r.chargeSlow(false) // a call that reaches its time limit is the last of its entry
	}
	if r.slow.elapsed < slowAfter && elapsed >= slowAfter {
		r.machine.log.Warn("slow call blocks others", "operation", call.Name)
	}
	r.slow = slowCall{call, elapsed}
}

// chargeSlow counts the time of a call that was found running more than once.
func (r *runner) chargeSlow(tooSlow bool) {
	if r.slow.elapsed > 0 {
		r.admission.ChargeSlow(r.slow.call, min(r.slow.elapsed, r.machine.timeout), tooSlow)
	}
}

// rollBackAbandoned rolls back the running call and answers it with err.
func (r *runner) rollBackAbandoned(err error) {
	r.batch.Rollback()
	// Without a revision: the reply is not kept, whatever id the call has.
	if r.waiter != nil {
		r.answerWaiter(quorate.Reply{Err: err})
		return
	}
	r.answer(quorate.Reply{Err: err})
}

// count returns by how much the entry raises the revision.
func (r *runner) count() uint64 { return uint64(max(1, len(r.replies))) }

// finish encodes the log entry.
func (r *runner) finish() *Execution {
	r.machine.scratch = r.scratch
	clock, endings := r.meta.Clock, r.batch.ExpiryStats()
	h := entry.Header{
		Term: r.stamp.Term, Base: r.base.Revision, Chain: r.base.Chain, Count: r.count(),
		Time: clock.Time, Offset: clock.Offset,
		CachedReplies: r.meta.CachedReplies, Sessions: r.meta.Sessions, ExpiringKeys: endings.ExpiringKeys, NextExpiry: endings.NextExpiry,
		Forwarded: r.forwarded, Users: r.guard.wroteUsers, Level: r.raisedLevel(),
	}
	data := make([]byte, 0, entry.HeaderBytesMax+len(r.forwarded)+r.batch.Room())
	expired, lastExpiry := r.batch.ExpiredKeys()
	return &Execution{
		Entry: r.batch.Append(h.Append(data)), Replies: r.replies[:r.taken], served: r.served, Bytes: r.batch.Bytes(),
		batch: r.batch, keys: r.batch.AppendKeys(nil), expired: expired, lastExpiry: lastExpiry, oldestReply: r.oldestReply, growth: r.growth,
		base: r.base, time: h.Time, receipt: r.receipt, done: make(chan struct{}),
	}
}
