package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/batch"
	"github.com/quorate/quorate/internal/replication/clocksync"
	"github.com/quorate/quorate/internal/replication/diskspace"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/sys/platform"
)

// proposer executes calls on the leader and puts their write sets into the log.
type proposer struct {
	group      *raftgroup.Group
	machine    *statemachine.Machine
	clock      *clocksync.Clock
	space      *diskspace.Monitor
	transfers  *transferReasons
	retries    context.Context // see Replica
	batch      *batch.Batcher
	slow       *slowLog
	entryCalls *stats.Sizes
	platform   platform.Platform
	large      largeReplies
	// served counts the proposals of callers, without those that must be retried: they may be waiting for a job.
	served atomic.Uint64
	// commitTime is how long the last entry took from its submission to its outcome.
	commitTime atomic.Int64

	window cachedWindow
	// flights passes entries from Submit to Await.
	flights chan flight
	// newest is the execution that was submitted last, until it is awaited; nil if its calls were refused. indexBeforeNewest is
	// the last index of the log before it.
	newest            atomic.Pointer[statemachine.Execution]
	indexBeforeNewest uint64
}

// start starts the batcher, which calls the proposer.
func (p *proposer) start() {
	p.flights = make(chan flight, statemachine.WindowMax)
	p.large.bytesMax = p.platform.Memory.LargeReplies()
	p.batch = batch.New(p)
}

// execute executes calls on this node, which must lead, and returns their replies once their
// effects are committed.
func (p *proposer) execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	began := time.Now()
	p.group.AwaitTerm(ctx)
	var timing batch.Timing
	replies := p.awaitOutcomes(ctx, calls, p.batch.DoTimed(ctx, calls, &timing))
	p.large.restore(calls, replies)
	if len(replies) > 0 && (replies[0].Err == nil || quorate.CodeOf(replies[0].Err) != quorate.CodeUnavailable) {
		p.served.Add(1)
	}
	p.transfers.noteExecuted(calls, replies)
	p.slow.commands(calls, time.Since(began), timing)
	return replies
}

// flight is an entry that the batcher has submitted and not yet awaited.
type flight struct {
	// executed is nil if its calls were refused, so many and with that error.
	executed *statemachine.Execution
	refused  int
	err      error

	proposal  raftgroup.Proposal
	submitted time.Time
	large     []*largeReply
}

// cachedWindow is a result of Group.Window, and when it was computed.
type cachedWindow struct {
	entries int
	spacing time.Duration
	at      time.Time
}

// windowCacheTime is for how long a window is used. Its measurements change with each heartbeat.
const windowCacheTime = 50 * time.Millisecond

// Window implements batch.Log.
func (p *proposer) Window() (entries int, spacing time.Duration) {
	w := &p.window
	if p.platform.Window > 0 {
		w.entries, w.spacing = p.platform.Window, p.platform.Spacing
	} else if time.Since(w.at) >= windowCacheTime {
		w.entries, w.spacing = p.group.Window()
		w.at = time.Now()
	}
	if w.entries > 1 && !p.machine.AllowsWindow() {
		return 1, w.spacing
	}
	return w.entries, w.spacing
}

// Accepted implements batch.Log. The group refuses entries during a handover, and accepts them again if that
// fails. An entry after a refused one would name a revision that another state will get.
func (p *proposer) Accepted() bool {
	newest := p.newest.Load()
	return newest != nil && p.group.InLog(p.indexBeforeNewest, newest.Entry)
}

// Submit implements batch.Log.
func (p *proposer) Submit(calls []quorate.Call, follows bool) (taken int, ok bool) {
	executed, err := p.executeEntry(calls, follows)
	if err == statemachine.ErrMustWait {
		return 0, false
	}
	p.newest.Store(executed)
	if err != nil {
		p.flights <- flight{refused: len(calls), err: err}
		return len(calls), true
	}
	if len(executed.Replies) > 0 {
		p.entryCalls.Observe(len(executed.Replies))
	}
	p.space.NoteWritten(executed.Bytes)
	p.indexBeforeNewest = p.group.LastLogged()
	f := flight{executed: executed, submitted: time.Now(), large: largeAmong(calls, executed.Replies)}
	f.proposal = p.group.Submit(executed.Entry)
	p.flights <- f
	return len(executed.Replies), true
}

// executeEntry executes the first of some calls, as many as one entry takes.
func (p *proposer) executeEntry(calls []quorate.Call, follows bool) (*statemachine.Execution, error) {
	// Before the no-op entry of its term is applied, the state of a leader may lack writes that were
	// acknowledged, and the leader does not know the log time.
	if _, err := p.group.LeaderTerm(); err != nil {
		return nil, err
	}
	if !follows {
		return p.machine.Execute(p.clock.Stamp(), calls)
	}
	previous := p.newest.Load()
	if previous == nil {
		return nil, statemachine.ErrMustWait
	}
	executed, err := p.machine.ExecuteAfter(previous, p.clock.Stamp(), calls)
	if err == nil && p.platform.Followed != nil {
		p.platform.Followed()
	}
	return executed, err
}

// Await implements batch.Log. It returns once the entry is merged into the state of this node.
func (p *proposer) Await() ([]quorate.Reply, error) {
	f := <-p.flights
	executed := f.executed
	if executed == nil {
		return refuse(f.refused, f.err), f.err
	}
	_, err := f.proposal.Wait()
	p.commitTime.Store(int64(time.Since(f.submitted)))
	p.machine.AnswerWaiters(executed, err)
	p.newest.CompareAndSwap(executed, nil)
	p.transfers.checkAbandoned()
	if err == nil {
		for _, reply := range f.large {
			p.large.keep(reply)
		}
		return executed.Replies, nil
	}
	replies := make([]quorate.Reply, len(executed.Replies))
	for i, r := range executed.Replies {
		switch {
		case quorate.CodeOf(r.Err) == quorate.CodeTooSlow && r.Revision == 0:
			// It was abandoned, and must not be retried: it would hold up the next leader too.
			replies[i] = r
		case retry.OutcomeUnknown(err):
			replies[i].Err = &undecidedError{err, executed, r}
		default:
			replies[i].Err = err
		}
	}
	return replies, err
}

// undecidedError is the error of a call whose entry was proposed before this node was deposed.
type undecidedError struct {
	error
	executed *statemachine.Execution
	// reply is the reply to the call if the entry is merged after all.
	reply quorate.Reply
}

// Unwrap returns the error of the entry.
func (u *undecidedError) Unwrap() error { return u.error }

// awaitOutcomes waits until the outcome of calls is known whose leader was deposed, or until ctx ends.
// Calls with an id need not wait: the next leader answers them.
func (p *proposer) awaitOutcomes(ctx context.Context, calls []quorate.Call, replies []quorate.Reply) []quorate.Reply {
	for i := range replies {
		u, ok := replies[i].Err.(*undecidedError)
		if !ok {
			continue
		}
		replies[i].Err = u.error
		if calls[i].ID != "" {
			continue
		}
		waiting, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(p.retries, cancel)
		fate := u.executed.Wait(waiting)
		stop()
		cancel()
		switch fate {
		case statemachine.Merged:
			replies[i] = u.reply
		case statemachine.Skipped:
			replies[i].Err = quorate.Errorf(quorate.CodeUnavailable, "the leader changed before the call was committed")
		}
	}
	return replies
}
