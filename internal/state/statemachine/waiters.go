package statemachine

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/waiting"
	"github.com/quorate/quorate/internal/storage"
)

// Waiters are no calls of a batch. After those, an entry runs the waiters that are new or that its writes have woken,
// so a waiter is served in the commit that unblocks it. docs/internals/decisions.md has the reasons.
//
// A call that waits has a session of its own, because a session keeps all later replies while one call is unanswered. An attempt
// that is left behind on a leader is withdrawn, and skipped while its node is silent. If it is served anyway, caching its reply
// wakes the waiters with its id. After an entry without room for the ready waiters, the next entry takes no calls.
//
// A trigger that returns the error of a blocked nested call is rolled back, because it may have deleted the job for which it has
// made that call.

const (
	// wakeDelayMin is how long a waiter sleeps that names a time which has passed.
	wakeDelayMin = 10 * time.Millisecond
	// triggerRetry is how long a trigger sleeps after an error, and slowTriggerRetry after it has blocked all calls
	// until its time limit.
	triggerRetry     = time.Second
	slowTriggerRetry = time.Minute
	// offsetGainMax is how far the time of day may be set forward before waiters run again: they sleep by log time.
	offsetGainMax = 100 * time.Millisecond
)

// Room returns the waiters of the machine. They run only in executions, which the caller must bring about: see Room.Due.
func (m *Machine) Room() *waiting.Room { return m.room }

// GuardSchedules sets the function that returns the guard for one run of the operation of a schedule.
func (m *Machine) GuardSchedules(guardOf func(operation string) core.RowGuard) {
	m.scheduleGuard.Store(&guardOf)
}

// position is the state that an execution leaves.
type position struct{ term, revision uint64 }

// waiterRun is one run of a waiter.
type waiterRun struct {
	*waiting.Waiter
	// last is true if the waiter cannot be blocked.
	last  bool
	state *accessRecorder
	// began is set only for a trigger.
	began time.Time
	// blocked is set if the operation has returned quorate.Blocked, and readCaller if it has asked for its caller.
	blocked    *core.Blocked
	readCaller bool
	// schedule is set after the run of a schedule.
	schedule *core.ScheduleReport
}

// servedWaiter is a waiter whose reply holds if its entry is merged.
type servedWaiter struct {
	*waiting.Waiter
	reply quorate.Reply
}

// beginWaiters tells the room of the entry, and whether the last runs of its waiters still hold.
func (r *runner) beginWaiters() {
	m, clock := r.machine, r.meta.Clock
	continues := m.executed == position{r.stamp.Term, r.base.Revision} && time.Duration(clock.Offset-m.waitersOffset) <= offsetGainMax
	if verdicts := m.Trust().Verdicts(); verdicts != m.waitersVerdicts { // an index may have become ready without a write
		continues, m.waitersVerdicts = false, verdicts
	}
	if !continues || clock.Offset < m.waitersOffset {
		m.waitersOffset = clock.Offset
	}
	if !continues {
		bridge.Handle(&r.memory).ForgetState()
	}
	m.room.Begin(clock.Time, continues)
	m.room.NoteCalls(len(r.calls))
}

// wakeWaiters wakes the waiters that the calls of the entry concern, and runs those that are ready while it has room.
func (r *runner) wakeWaiters() {
	room := r.machine.room
	r.taken = len(r.replies)
	room.Wake(r.batch.WrittenKeys)
	r.noteGarbage()
	room.WakeTwins(r.calls[:r.taken]...)
	ready, fit := room.HasReady(), r.fitsWaiter()
	r.machine.waitersPassedOver = ready && !fit && r.taken > 0
	if ready && fit {
		r.stop.Store(false) // they have as much time as the calls
		before := r.batch.Bytes()
		r.run(r.executeWaiters)
		if r.batch.Bytes() > before {
			r.noteGarbage()
		}
	}
}

// fitsWaiter reports whether the entry can take another run. After a change of users, that needs the new rights.
func (r *runner) fitsWaiter() bool {
	return !r.guard.Abandoned() && !r.guard.wroteUsers && !r.isFull() && len(r.replies) < entry.CallsMax
}

// executeWaiters runs waiters until none is ready or the entry is full.
func (r *runner) executeWaiters() {
	for r.fitsWaiter() {
		w, last := r.machine.room.Next()
		if w == nil {
			return
		}
		r.waiter = &waiterRun{Waiter: w, last: last, state: &accessRecorder{State: r.guard}}
		if w.IsTrigger {
			r.waiter.began = time.Now()
		}
		if memory := bridge.ScheduleOf(&w.Call); memory != nil {
			r.prepareSchedule(memory, w)
		}
		r.admission.Join(&w.Call, r.users, r.stamp.Term)
		reply := r.execute(&w.Call)
		r.answerWaiter(reply)
		if r.stop.Load() {
			return // only after a run, so that an entry makes progress even if this goroutine began late
		}
	}
}

// prepareSchedule precedes the run of a schedule.
func (r *runner) prepareSchedule(memory *core.ScheduleMemory, w *waiting.Waiter) {
	var guard core.RowGuard
	if guardOf := r.machine.scheduleGuard.Load(); guardOf != nil {
		guard = (*guardOf)(w.Call.Name)
	}
	memory.Prepare(guard, r.machine.room.Lengthen(w), r.machine.timeout/entriesPerTimeout)
}

// noteBlocked reports whether the running call is a waiter that its operation has blocked.
func (r *runner) noteBlocked(view *quorate.View, err error) bool {
	run := r.waiter
	if run == nil || run.last {
		return false
	}
	run.blocked, _ = errors.AsType[*core.Blocked](err)
	run.readCaller = bridge.Handle(view).At().ReadCaller
	return run.blocked != nil
}

// answerWaiter ends the run of a waiter.
func (r *runner) answerWaiter(reply quorate.Reply) {
	room, run := r.machine.room, r.waiter
	wrote := reply.Err == nil && len(run.state.written) > 0
	// Even a blocked call needs a revision: it may have renewed its session, whose age has one.
	if wrote || !run.IsTrigger {
		r.replies = append(r.replies, quorate.Reply{})
	}
	if memory := bridge.ScheduleOf(&run.Call); memory != nil {
		run.schedule = new(memory.End(reply.Err))
	}
	switch {
	case run.schedule != nil && run.schedule.Blames: // the other rows continue in the next entry
		room.Block(run.Waiter, waiting.Run{WakeAt: r.meta.Clock.Time + 1})
	case run.blocked != nil:
		room.Block(run.Waiter, waiting.Run{Reads: run.state.ranges(), ReadCaller: run.readCaller, WakeAt: r.logTimeOf(run.blocked.Until)})
	case run.IsTrigger && reply.Err == nil:
		r.restTrigger(run)
		wrote = false // restTrigger has woken the readers
	case run.IsTrigger:
		room.Block(run.Waiter, waiting.Run{WakeAt: r.meta.Clock.Time.Add(triggerRetryAfter(reply.Err))})
	default:
		r.served = append(r.served, servedWaiter{run.Waiter, reply})
		r.repliesBytes += replyBytes(&reply)
		room.WakeTwins(run.Call)
	}
	if wrote {
		room.Wake(slices.Values(run.state.written))
	}
	if run.IsTrigger && r.machine.onTrigger != nil {
		r.reportTrigger(run, reply.Err)
	}
}

// restTrigger ends the successful run of a trigger, and wakes the waiters that its writes concern.
func (r *runner) restTrigger(run *waiterRun) {
	room, sleep := r.machine.room, bridge.Handle(r.handle).Sleep()
	next := waiting.Run{Reads: run.state.ranges()}
	if sleep != nil {
		next.WakeAt = r.logTimeOf(sleep.Until)
	}
	// A trigger that asks to sleep knows what it has written, and one that counts its runs would never rest. But a loop
	// does not visit the rows that it adds, such as the next occurrence of a job, which may be due before the time that it names.
	if wakesItself := sleep == nil || run.state.addedToScannedRange(); wakesItself {
		room.Block(run.Waiter, next)
		room.Wake(slices.Values(run.state.written))
		return
	}
	room.Wake(slices.Values(run.state.written))
	room.Block(run.Waiter, next)
}

// errWritesUndone is reported for a trigger that waits with an error, although it has written.
var errWritesUndone = quorate.Errorf(quorate.CodeFailed, "the writes of the trigger were undone, because it has returned Blocked with an "+
	"error, or the error of a blocked DoIn or AskIn: return quorate.BlockedUntil(t, nil) to commit them, or undo them with Tx.Savepoint")

// TriggerRun describes one run of a trigger. Its entry is not committed yet.
type TriggerRun struct {
	Name string
	Took time.Duration
	// Err is nil if the run has succeeded, or was blocked without losing a write.
	Err error
	// Again is true if the run has changed what it read, and WithCalls if its entry has calls.
	Again, WithCalls bool
	// Schedule is nil unless the trigger is a schedule. Err then is nil if only rows have failed.
	Schedule *core.ScheduleReport
}

// reportTrigger passes a run to Config.OnTrigger, and pauses the trigger as that demands.
func (r *runner) reportTrigger(run *waiterRun, err error) {
	if run.blocked != nil && len(run.state.written) > 0 {
		err = errWritesUndone
	} else if run.blocked != nil || run.schedule != nil && run.schedule.Blames {
		err = nil
	}
	room, now := r.machine.room, r.meta.Clock.Time
	pauseMin, pauseMax := r.machine.onTrigger(TriggerRun{
		Name: bridge.TriggerName(&run.Call), Took: time.Since(run.began), Err: err,
		Again: room.IsReady(run.Waiter) || run.schedule != nil && run.schedule.Backlog, WithCalls: r.taken > 0, Schedule: run.schedule,
	})
	if pauseMax > 0 {
		room.Pause(run.Waiter, now.Add(pauseMin), now.Add(pauseMax))
	}
}

// logTimeOf returns the log time at which View.Now will reach a time; 0 for the zero time.
func (r *runner) logTimeOf(until time.Time) logtime.Time {
	if until.IsZero() {
		return 0
	}
	clock := r.meta.Clock
	left := until.Sub(clock.Time.Date(clock.Offset))
	if left <= 0 {
		left = wakeDelayMin
	}
	return clock.Time.Add(left)
}

// triggerRetryAfter returns how long a trigger sleeps after an error.
func triggerRetryAfter(err error) time.Duration {
	if quorate.CodeOf(err) == quorate.CodeTooSlow {
		return slowTriggerRetry
	}
	return triggerRetry
}

// AnswerWaiters gives the waiters that an execution has served their replies, or the error of its entry. It must be
// called once the outcome of the entry is known, or cannot be known.
func (m *Machine) AnswerWaiters(x *Execution, err error) { m.answerWaiters(x.served, err) }

func (m *Machine) answerWaiters(served []servedWaiter, err error) {
	for _, one := range served {
		// An abandoned call must not be retried: it would hold up the next leader too.
		if abandoned := quorate.CodeOf(one.reply.Err) == quorate.CodeTooSlow; err != nil && !abandoned {
			one.reply = quorate.Reply{Err: err}
		}
		m.room.Answer(one.Waiter, one.reply)
	}
}

// TriggersHaveWork reports whether a trigger would write, fail or name a time on the current state. If none would,
// a new leader needs no entry for them: they run in its first one, and nothing changes until then.
//
// A trigger that does not return within the time limit has work: an entry can abandon it. So has a schedule, whose rows
// only an entry may try.
func (m *Machine) TriggersHaveWork(clock logtime.Time) bool {
	view := m.View()
	defer view.Release()
	return slices.ContainsFunc(bridge.Triggers(m.service), func(call quorate.Call) bool {
		return m.shapesOf(view).refusal() != nil || bridge.ScheduleOf(&call) != nil || m.hasWork(view, clock, &call)
	})
}

// hasWork tries a trigger under the guard of a command, and discards its writes.
func (m *Machine) hasWork(view *storage.View, clock logtime.Time, call *quorate.Call) bool {
	op, _ := bridge.Lookup(m.service, call)
	state, at := m.beginRecording(view, clock, call.Name)
	run := new(usercode.Run)
	state.limit.run = run
	var (
		err   error
		sleep *core.Blocked
	)
	try := func() {
		tx := bridge.NewTx(m.service, state, at)
		run.BeginTx(tx)
		run.Enter(call)
		_, err = bridge.Operation(op).Run(bridge.Handle(&tx.View), nil)
		run.Leave()
		sleep = bridge.Handle(&tx.View).Sleep()
	}
	if m.guard.Supervise(run, try, nil) != nil {
		return true
	}
	if blocked, ok := errors.AsType[*core.Blocked](err); ok {
		sleep, err = blocked, nil
	}
	namesTime := sleep != nil && !sleep.Until.IsZero()
	return namesTime || err != nil || len(state.tables) > 0 || view.Err() != nil
}

// accessRecorder is a state that records the keys which one run of a waiter reads and writes.
type accessRecorder struct {
	core.State
	// read has the single keys, and scanned the ranges.
	read, scanned []*keyRange
	// written lacks the writes that a savepoint has undone. So does added, which has the new keys that were written after a
	// scan had begun.
	written, added [][]byte
}

// mergeRecorded is mergeRanges for recorded ranges, which it leaves as they are.
func mergeRecorded(recorded []*keyRange) []keyRange {
	all := make([]keyRange, len(recorded))
	for i, one := range recorded {
		all[i] = *one
	}
	return mergeRanges(all)
}

func (a *accessRecorder) addedToScannedRange() bool {
	scanned := mergeRecorded(a.scanned)
	return slices.ContainsFunc(a.added, func(key []byte) bool { return inRanges(scanned, key) })
}

// ranges returns what was read, without overlaps.
func (a *accessRecorder) ranges() (ranges []waiting.Range) {
	for _, one := range mergeRecorded(slices.Concat(a.read, a.scanned)) {
		both := string(one.start) + string(one.end) // adjacent, because each write compares its keys with both
		keys := waiting.Range{Start: both[:len(one.start)], End: both[len(one.start):]}
		if keys.End == "" {
			keys.End = strings.Repeat("\xff", 2*quorate.KeyBytesMax)
		}
		ranges = append(ranges, keys)
	}
	return ranges
}

func (a *accessRecorder) recordKey(key []byte) {
	end := keyAfter(key)
	a.read = append(a.read, &keyRange{end[:len(key)], end})
}

// Get implements core.State.
func (a *accessRecorder) Get(key []byte) ([]byte, bool) {
	a.recordKey(key)
	return a.State.Get(key)
}

// Expiry implements core.State.
func (a *accessRecorder) Expiry(key []byte) logtime.Time {
	a.recordKey(key)
	return a.State.Expiry(key)
}

// Scan implements core.State.
func (a *accessRecorder) Scan(start, end []byte) keyValues {
	return recordedScan(&a.scanned, start, end, false, a.State.Scan)
}

// ScanBackward implements core.State.
func (a *accessRecorder) ScanBackward(start, end []byte) keyValues {
	return recordedScan(&a.scanned, start, end, true, a.State.ScanBackward)
}

// ScanKeys implements core.KeyScanner.
func (a *accessRecorder) ScanKeys(start, end []byte) keyValues {
	return recordedScan(&a.scanned, start, end, false, func(start, end []byte) keyValues { return core.ScanKeys(a.State, start, end) })
}

// recordStore is called before a key gets a value.
func (a *accessRecorder) recordStore(key []byte) {
	key = bytes.Clone(key)
	a.written = append(a.written, key)
	if len(a.scanned) == 0 {
		return // a later scan sees the key
	}
	if _, exists := a.State.Get(key); !exists {
		a.added = append(a.added, key)
	}
}

// Set implements core.State.
func (a *accessRecorder) Set(key, value []byte) {
	a.recordStore(key)
	a.State.Set(key, value)
}

// Replace implements core.State.
func (a *accessRecorder) Replace(key, value []byte) {
	a.recordStore(key)
	a.State.Replace(key, value)
}

// Savepoint implements core.State.
func (a *accessRecorder) Savepoint() (restore func()) {
	undo, written, added := a.State.Savepoint(), len(a.written), len(a.added)
	return func() {
		undo()
		a.written = a.written[:min(written, len(a.written))] // savepoints of two goroutines may overlap
		a.added = a.added[:min(added, len(a.added))]
	}
}

// LogWhole implements core.PatchingState.
func (a *accessRecorder) LogWhole(key []byte) { core.LogWhole(a.State, key) }

// SetExpiry implements core.State.
func (a *accessRecorder) SetExpiry(key []byte, end logtime.Time) {
	a.written = append(a.written, bytes.Clone(key))
	a.State.SetExpiry(key, end)
}

// Delete implements core.State.
func (a *accessRecorder) Delete(key []byte) {
	a.written = append(a.written, bytes.Clone(key))
	a.State.Delete(key)
}
