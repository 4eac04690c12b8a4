package quoratetest

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/feed"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// Local is a quorate.DB in memory, with a clock that the test sets. It is safe for concurrent use.
type Local struct {
	t       testing.TB
	service *quorate.Service
	machine *statemachine.Machine
	log     memoryLog
	feed    *feed.Feed
	// lock is held while a call executes. It is a channel because a command may sleep, and virtual
	// time stands still while a goroutine waits for a mutex.
	lock chan struct{}
	// mistakes writes to the test's log.
	mistakes *slog.Logger
	// continuing is true for the schedules that wait only for the next instant. The lock guards it.
	continuing map[string]bool
}

// NewLocal returns a DB that runs a service on a state in memory, without a disk or other nodes.
// Calls are executed one at a time, as a leader does. Call ids, expiry, transactions, waiting,
// triggers, schedules and watches work as on a node. Mistakes such as a panic or the late use of a Tx appear in the test's log.
// Follower shows what differs on other nodes.
//
// Its clock starts at midnight of 2000-01-01 UTC and only Advance moves it, except that a schedule takes a nanosecond
// for each further part of its work. The duration of quorate.Wait is
// measured on the caller's clock, like the deadline of its context, and does not follow this clock.
func NewLocal(t testing.TB, service *quorate.Service) *Local {
	t.Helper()
	c := emptyLocal(t, service)
	c.begin()
	return c
}

// emptyLocal returns a Local that has had no entry.
func emptyLocal(t testing.TB, service *quorate.Service) *Local {
	t.Helper()
	c := &Local{t: t, service: service, lock: make(chan struct{}, 1), mistakes: errorLog(t), continuing: make(map[string]bool)}
	c.machine = statemachine.New(statemachine.Config{
		Service: service, Store: openStore(t), Limits: statemachine.DefaultLimits, Log: c.mistakes, Triggers: true,
		OnTrigger: c.onTrigger(),
	})
	c.feed = feed.New(c.machine, &c.log, share.BudgetOf(0), func(context.Context, time.Duration) error { return nil })
	t.Cleanup(func() {
		c.feed.Close()
		c.lock <- struct{}{} // a call may still be running whose changes the test has already seen
		defer func() { <-c.lock }()
		mustClose(t, c.machine.Close())
	})
	return c
}

// begin makes the first entry of the log.
func (c *Local) begin() {
	defer c.machine.ProposeLevel(1, level.Max)() // as in a new cluster
	c.Advance(1)                                 // log time begins at 1
}

// onTrigger returns a statemachine.Config.OnTrigger that logs the first of each series of failed runs.
func (c *Local) onTrigger() func(statemachine.TriggerRun) (pauseMin, pauseMax time.Duration) {
	failing := make(map[string]bool)
	return func(run statemachine.TriggerRun) (pauseMin, pauseMax time.Duration) {
		if run.Schedule != nil {
			run.Err = cmp.Or(run.Err, run.Schedule.Failed.Err())
			c.continuing[run.Name] = run.Schedule.Backlog || run.Schedule.Blames
		}
		if run.Err != nil && !failing[run.Name] {
			c.mistakes.Error("trigger has failed", "trigger", run.Name, "error", run.Err)
		}
		failing[run.Name] = run.Err != nil
		return 0, 0
	}
}

// Execute implements quorate.Executor.
func (c *Local) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	calls = bridge.RefuseWaitsAmong(calls)
	replies := make([]quorate.Reply, len(calls))
	write := anyWrites(c.service, calls)
	enclosing, err := c.machine.Enclosing(ctx, calls)
	if err != nil {
		return slices.Repeat([]quorate.Reply{{Err: err}}, len(calls))
	}
	for i, call := range c.machine.Guard().Validate(c.service, calls, nil) {
		op, err := bridge.Check(c.service, call)
		if err != nil {
			replies[i] = c.recall(&call, err)
			continue
		}
		lent, answered := c.machine.ReadInside(ctx, enclosing, []quorate.Call{call})
		switch {
		case answered:
			replies[i] = lent[0]
		case ctx.Err() != nil:
			replies[i].Err = contextErr(ctx)
		case bridge.IsWatch(c.service, calls):
			replies[i] = c.feed.Execute(ctx, &call)
		case bridge.Waits(calls):
			call.Name = op.Name()
			replies[i] = c.wait(ctx, call)
		case write:
			call.Name = op.Name() // a cached reply belongs to this name
			replies[i] = c.execute(0, call)[0]
		default:
			read, _ := c.machine.ReadFor(statemachine.Asker{Context: ctx}, []quorate.Call{call}, 0)
			replies[i] = read[0]
		}
	}
	return callreply.WithTypes(c.service, calls, replies)
}

// recall returns the cached reply of a refused call, or else its error.
func (c *Local) recall(call *quorate.Call, refusal error) quorate.Reply {
	reply := quorate.Reply{Err: refusal}
	if !retry.Recallable(c.service, call) {
		return reply
	}
	c.lock <- struct{}{} // an earlier attempt may be running
	defer func() { <-c.lock }()
	if _, err := c.machine.Recall(call, &reply); err != nil {
		c.t.Errorf("look up a call id in memory: %v", err)
	}
	return reply
}

// anyWrites reports whether a slice of calls has a command. If so, its queries are executed with
// it.
func anyWrites(service *quorate.Service, calls []quorate.Call) bool {
	for _, call := range calls {
		if op, ok := bridge.Lookup(service, &call); ok && op.Writes() {
			return true
		}
	}
	return false
}

// wait answers a call that may wait.
func (c *Local) wait(ctx context.Context, call quorate.Call) quorate.Reply {
	room := c.machine.Room()
	over := time.NewTimer(bridge.Raw(&call).Wait.Since(ctx, time.Now()).Max)
	defer over.Stop()
	canceled := func() error {
		if ctx.Err() == nil {
			return nil
		}
		return contextErr(ctx)
	}
	w, err := room.Join(call, 0, 0, canceled)
	if err != nil {
		return quorate.Reply{Err: err}
	}
	c.execute(0)
	select {
	case reply := <-w.Reply():
		return reply
	case <-over.C:
		room.EndWait(w)
		c.execute(0)
	case <-ctx.Done():
		room.Withdraw(w, canceled())
	}
	return <-w.Reply()
}

// execute moves the clock, executes calls and merges their write set. Then it runs the backfills, and the waiters that are still ready.
func (c *Local) execute(later time.Duration, calls ...quorate.Call) []quorate.Reply {
	c.lock <- struct{}{}
	defer func() { <-c.lock }()
	return c.executeLocked(later, calls...)
}

// executeLocked is execute for a caller that holds the lock.
func (c *Local) executeLocked(later time.Duration, calls ...quorate.Call) []quorate.Reply {
	replies := c.executeEntry(later, calls)
	c.runFills()
	for {
		due := c.machine.Room().Due()
		isDue := due != 0 && due <= c.machine.Meta().Clock.Time
		continues := slices.Contains(slices.Collect(maps.Values(c.continuing)), true)
		switch {
		case !isDue && !continues, c.t.Failed():
			return replies
		case isDue:
			c.executeEntry(0, nil)
		default:
			clear(c.continuing)
			c.executeEntry(time.Nanosecond, nil)
		}
	}
}

// runFills makes the steps of the indexes and backfills until each is finished, or cannot continue. Only the rows of a backup,
// or a write of package rows, give them work.
func (c *Local) runFills() {
	if !bridge.Service(c.service).HasFills() {
		return
	}
	tasks, _ := c.machine.IndexTasks()
	for _, task := range tasks {
		for more := true; more; {
			step := &core.FillStep{Fill: core.Fill{ID: task.ID}}
			reply := c.executeEntry(0, []quorate.Call{bridge.LocalCall(step.Command(bridge.Service(c.service)))})[0]
			if reply.Err == nil && len(step.Errors) > 0 {
				c.mistakes.Error("backfill has failed", "error", step.Errors[0])
			}
			more = reply.Err == nil && step.More && !step.Retried && !step.Waits
		}
	}
}

func (c *Local) executeEntry(later time.Duration, calls []quorate.Call) []quorate.Reply {
	before := c.machine.Meta()
	executed, err := c.machine.Execute(logtime.Stamp{Time: before.Clock.Time.Add(later), Term: 1, Offset: offset}, calls)
	if err == nil {
		_, err = c.machine.Merge([]statemachine.Entry{c.log.append(executed.Entry)})
		c.machine.AnswerWaiters(executed, err)
	}
	if err != nil {
		c.t.Errorf("execute in memory: %v", err)
		return refused(calls, true, "%v", err)
	}
	if len(executed.Replies) < len(calls) { // the entry was for waiters
		return c.executeEntry(0, calls)
	}
	return executed.Replies
}

// Service implements quorate.Executor.
func (c *Local) Service() *quorate.Service { return c.service }

// Update implements quorate.DB. If fn panics, Update returns an error with code CodePanicked.
func (c *Local) Update(ctx context.Context, fn func(tx *quorate.Tx) error) error {
	if err := c.admitFunction(ctx); err != nil {
		return err
	}
	if once := core.AcceptOnce(ctx); once != nil {
		return c.updateOnce(ctx, once, fn)
	}
	failed := make(chan error, 1) // buffered: fn may return after its call timed out
	call := bridge.Function(c.service, func(tx *quorate.Tx) error {
		err := bridge.RunTx(tx, fn)
		failed <- err
		return err
	})
	call.Caller = quorate.CallerOf(ctx)
	call.TraceParent = quorate.TraceParentOf(ctx)
	reply := c.execute(0, call)[0]
	select {
	case err := <-failed:
		return cmp.Or(err, reply.Err)
	default:
		return reply.Err
	}
}

// admitFunction returns why the function of Update must not run, or nil.
func (c *Local) admitFunction(ctx context.Context) error {
	if ctx.Err() != nil {
		return contextErr(ctx)
	}
	return c.machine.AdmitUpdate(ctx)
}

// updateOnce is Update for quorate.UpdateOnce.
func (c *Local) updateOnce(ctx context.Context, once *core.Once, fn func(tx *quorate.Tx) error) error {
	call := bridge.FunctionWithResult(c.service, func(tx *quorate.Tx) (quorate.Value, error) {
		err := bridge.RunTx(tx, fn)
		return once.Produced, err
	})
	call.ID, call.Caller = quorate.CallID(once.ID), quorate.CallerOf(ctx)
	call.TraceParent = quorate.TraceParentOf(ctx)
	reply := c.execute(0, call)[0]
	once.Result = reply.Value
	return reply.Err
}

// contextErr returns the error of a call whose context had ended before.
func contextErr(ctx context.Context) error {
	return core.WithCause(quorate.Errorf(quorate.CodeUnavailable, "not tried: %v", ctx.Err()), retry.ContextError(ctx))
}

// View implements quorate.DB.
func (c *Local) View(ctx context.Context, fn func(view *quorate.View) error, options ...quorate.Option) error {
	var call quorate.Call
	for _, option := range options {
		option(&call)
	}
	if ctx.Err() != nil {
		return contextErr(ctx)
	}
	actor := statemachine.Actor{Caller: quorate.CallerOf(ctx), TraceParent: quorate.TraceParentOf(ctx), Revision: bridge.Raw(&call).Revision}
	if answered, err := c.machine.ViewInside(ctx, call.StaleMax, actor, fn); answered {
		return err
	}
	return c.machine.RunView(ctx, 0, actor, time.Minute, fn)
}

var _ quorate.DB = (*Local)(nil)

// Advance moves the clock forward by d, deletes the rows that expire by then, and runs the calls that wait for that time.
// If the service has triggers or schedules, the clock stops at each expiry on its way, at each due row, and at each time that was passed to
// BlockedUntil. Time in which nothing is due costs nothing, even while a session of package lease is open.
func (c *Local) Advance(d time.Duration) {
	now := func() logtime.Time { return c.machine.Meta().Clock.Time }
	end := now().Add(max(d, 0))
	for hasTriggers := len(bridge.Triggers(c.service)) > 0; hasTriggers && !c.t.Failed(); {
		c.skipIdleTicks(end)
		stop := min(cmp.Or(c.machine.NextExpiry(), end), cmp.Or(c.machine.Room().Due(), end))
		if stop >= end {
			break
		}
		c.execute(max(stop.Sub(now()), 0))
	}
	c.execute(max(end.Sub(now()), 0))
}

// Now returns the time of the clock.
func (c *Local) Now() time.Time { return c.machine.Meta().Clock.Time.Date(offset) }

// memoryLog implements feed.Log. It keeps all entries.
type memoryLog struct {
	// skipped is the index of the state at which the log begins.
	skipped uint64
	// mu guards entries.
	mu      sync.Mutex
	entries []statemachine.Entry
}

func (l *memoryLog) append(data []byte) statemachine.Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := statemachine.Entry{Index: l.skipped + uint64(len(l.entries)) + 1, Term: 1, Data: data}
	l.entries = append(l.entries, e)
	return e
}

// FirstIndex implements feed.Log.
func (l *memoryLog) FirstIndex() uint64 { return l.skipped + 1 }

// HasAfter implements feed.Log. An entry is merged as soon as it is added.
func (l *memoryLog) HasAfter(uint64) bool { return false }

// Entry implements feed.Log.
func (l *memoryLog) Entry(_ context.Context, index uint64) (statemachine.Entry, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries[index-l.skipped-1], nil
}
