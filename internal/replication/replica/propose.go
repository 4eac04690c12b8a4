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

// This file is the leader's commit pipeline.
//
// The raft log does not hold commands. The leader executes a batch of calls without changing its state, and proposes
// their writes as one entry. The entry names its base revision: the number of transactions in the state on which it
// was executed. When the entry commits, each node merges the writes into its state if the state is at that revision,
// and otherwise skips the entry. So a reply exists before its entry commits, and is true only if the entry is merged.
//
// A call takes these steps:
//
//  1. execute queues the call in the batcher (package batch), and waits.
//  2. The batcher passes a batch to Submit, which executes it and hands the entry to raft. The entry is now in flight.
//  3. The batcher calls Await, which waits until this node has merged the entry, and returns the replies.
//  4. If this node is deposed before that, awaitOutcomes waits to learn whether the entry is merged after all.
//
// Between distant nodes, several entries are in flight; the window is their maximum number. Each entry is then executed
// on the state plus the writes of the entries before it.
//
// Invariants:
//
//   - What a call returns is released only after its entry was merged. That includes its errors, and calls that wrote
//     nothing: they may have read the old state of a deposed leader, or writes in flight that never commit.
//   - An entry follows another entry in flight only once that entry is in the leader's log. So the entries in flight
//     merge as a prefix: see Accepted.
//   - A call fails as "not applied" only if its entry can never be merged. Otherwise its outcome is unknown.
//
// Goroutines: callers run execute and awaitOutcomes concurrently. The batcher's one worker calls Window, Accepted and
// Submit. Await is called once for each submitted entry, in order, either by the worker or by a second goroutine of the
// batcher. So Await may run concurrently with Submit, but never with another Await.

// proposer executes calls on the leader and puts their writes into the log. It implements batch.Log.
type proposer struct {
	// The fields of this group are set before the first call, and are safe for concurrent use.
	group      *raftgroup.Group
	machine    *statemachine.Machine
	clock      *clocksync.Clock
	space      *diskspace.Monitor
	transfers  *transferReasons
	retries    context.Context // done when a closing node no longer waits for the outcome of calls
	batch      *batch.Batcher
	slow       *slowLog
	entryCalls *stats.Sizes
	platform   platform.Platform
	large      largeReplies

	// served counts the calls of execute, from which the leader's background jobs learn that callers are active. It
	// omits those that must be retried, because their callers may be waiting for such a job.
	served atomic.Uint64
	// commitTime is the time.Duration that the last entry took from its submission to its outcome.
	commitTime atomic.Int64

	// flights passes the entries in flight from Submit to Await, oldest first. Its buffer holds the largest window.
	flights chan flight
	// newest is the execution that was submitted last. It is nil if the calls of the last Submit were refused, or if
	// Await has finished with that execution. Submit sets it and Await clears it.
	newest atomic.Pointer[statemachine.Execution]

	// Only the batcher's worker uses the fields below.

	window cachedWindow
	// indexBeforeNewest is the last index that the log had before newest was submitted.
	indexBeforeNewest uint64
}

// start starts the batcher, which calls the proposer.
func (p *proposer) start() {
	p.flights = make(chan flight, statemachine.WindowMax)
	p.large.bytesMax = p.platform.Memory.LargeReplies()
	p.batch = batch.New(p)
}

// execute executes calls on this node, and returns their replies once their writes are committed and merged. If this
// node does not lead, the calls fail as not applied.
func (p *proposer) execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	began := time.Now()
	p.group.AwaitTerm(ctx) // a new leader holds calls until it is ready, instead of refusing them
	var timing batch.Timing
	replies := p.batch.DoTimed(ctx, calls, &timing)
	p.awaitOutcomes(ctx, calls, replies)
	p.large.restore(calls, replies)

	if len(replies) > 0 && (replies[0].Err == nil || quorate.CodeOf(replies[0].Err) != quorate.CodeUnavailable) {
		p.served.Add(1)
	}
	p.transfers.noteExecuted(calls, replies)
	p.slow.commands(calls, time.Since(began), timing)
	return replies
}

// flight is the result of one Submit, which Await has not received yet.
type flight struct {
	// executed is nil if the calls were refused without an entry. Then refused is their number, and err their error.
	executed *statemachine.Execution
	refused  int
	err      error

	proposal  raftgroup.Proposal
	submitted time.Time
	// large has the replies that may be too large for the state to cache. See large_replies.go.
	large []*largeReply
}

// cachedWindow is a result of Group.Window, and the time at which it was computed.
type cachedWindow struct {
	entries int
	spacing time.Duration
	at      time.Time
}

// windowCacheTime is how long a cachedWindow is used. The measurements behind it change with each heartbeat.
const windowCacheTime = 50 * time.Millisecond

// Window returns how many entries may be in flight, and the time between two of them.
//
// It need not look at the cluster level, although level 1 allows only one entry. executeEntry executes nothing before this
// node has merged the no-op entry of its term, and that entry leaves the cluster at a level that has windows.
func (p *proposer) Window() (entries int, spacing time.Duration) {
	w := &p.window
	if p.platform.Window > 0 { // a test has fixed the window
		w.entries = p.platform.Window
		w.spacing = p.platform.Spacing
	} else if time.Since(w.at) >= windowCacheTime {
		w.entries, w.spacing = p.group.Window()
		w.at = time.Now()
	}
	return w.entries, w.spacing
}

// Accepted reports whether the newest entry is in the log of this node. Until it is, the batcher lets no entry follow.
//
// The group refuses entries during a leadership transfer, and accepts entries again if the transfer fails. Without this
// check it could refuse entry A and then accept entry B, which was executed on the writes of A. B would be in the log
// with a base revision that counts the calls of A, and the leader would later give that revision to a different state.
// Once A is in the log, only the end of the term can discard it, and that discards B too.
func (p *proposer) Accepted() bool {
	newest := p.newest.Load()
	return newest != nil && p.group.InLog(p.indexBeforeNewest, newest.Entry)
}

// Submit executes as many of the first calls as fit one entry, hands the entry to raft, and returns the number of these
// calls. It does not wait for the commit.
//
// follows says that earlier entries are in flight. If the calls cannot be executed on top of those entries, Submit does
// nothing and returns false. The batcher then awaits the entries and tries again.
func (p *proposer) Submit(calls []quorate.Call, follows bool) (taken int, ok bool) {
	executed, err := p.executeEntry(calls, follows)
	if err == statemachine.ErrMustWait {
		return 0, false
	}
	p.newest.Store(executed)
	if err != nil {
		// Nothing is proposed, but the batcher gets all replies from Await, in order.
		p.flights <- flight{refused: len(calls), err: err}
		return len(calls), true
	}
	if len(executed.Replies) > 0 {
		p.entryCalls.Observe(len(executed.Replies))
	}
	p.space.NoteWritten(executed.Bytes)
	p.indexBeforeNewest = p.group.LastLogged()
	f := flight{executed: executed, submitted: time.Now(), large: largeAmong(calls, executed.Replies)}
	// An entry without writes is proposed too: only its commit proves that the calls have read the current state.
	f.proposal = p.group.Submit(executed.Entry)
	p.flights <- f
	return len(executed.Replies), true
}

// executeEntry executes as many of the first calls as fit one entry. It does not change the state.
func (p *proposer) executeEntry(calls []quorate.Call, follows bool) (*statemachine.Execution, error) {
	// LeaderTerm fails until this node has applied the no-op entry of its term. Before that, its state may lack writes
	// that an earlier leader acknowledged, and it does not know the log time, with which it must stamp the entry.
	if _, err := p.group.LeaderTerm(); err != nil {
		return nil, err
	}
	if !follows {
		return p.machine.Execute(p.clock.Stamp(), calls)
	}
	previous := p.newest.Load()
	if previous == nil {
		// The previous calls were refused, or Await has just finished with them. There is no execution to build on.
		return nil, statemachine.ErrMustWait
	}
	executed, err := p.machine.ExecuteAfter(previous, p.clock.Stamp(), calls)
	if err == nil && p.platform.Followed != nil { // a hook for tests
		p.platform.Followed()
	}
	return executed, err
}

// Await waits until the oldest entry in flight is merged into the state of this node or has failed, and returns the
// replies to its calls. The error is the error of the entry.
func (p *proposer) Await() ([]quorate.Reply, error) {
	f := <-p.flights
	executed := f.executed
	if executed == nil {
		return refuse(f.refused, f.err), f.err
	}
	_, err := f.proposal.Wait()
	p.commitTime.Store(int64(time.Since(f.submitted)))
	p.machine.AnswerWaiters(executed, err) // blocked calls that ran in this entry; see wait.go
	p.newest.CompareAndSwap(executed, nil) // unless Submit has stored a newer execution
	p.transfers.checkAbandoned()
	if err != nil {
		return failedReplies(executed, err), err
	}
	for _, reply := range f.large {
		p.large.keep(reply)
	}
	return executed.Replies, nil
}

// failedReplies returns the replies to the calls of an entry that has failed with err. It withholds what the calls
// returned, even their errors, because they may have run on a state that was never committed.
func failedReplies(executed *statemachine.Execution, err error) []quorate.Reply {
	replies := make([]quorate.Reply, len(executed.Replies))
	for i, r := range executed.Replies {
		switch {
		case quorate.CodeOf(r.Err) == quorate.CodeTooSlow && r.Revision == 0:
			// The call exceeded its time limit and was rolled back, so it has no effect whatever happens to the entry.
			// With the error of the entry it would be retried, and would block the next leader too.
			replies[i] = r
		case retry.OutcomeUnknown(err):
			// The entry may be in the logs of other nodes, and the next leader may commit it.
			replies[i].Err = &undecidedError{error: err, executed: executed, reply: r}
		default:
			replies[i].Err = err
		}
	}
	return replies
}

// undecidedError is the error of a call whose entry may still be merged, usually because this node was deposed after
// it had proposed the entry. It carries what awaitOutcomes needs from Await to the goroutine of the caller.
type undecidedError struct {
	error
	executed *statemachine.Execution
	// reply is the reply to the call if the entry is merged after all.
	reply quorate.Reply
}

// Unwrap returns the error of the entry.
func (u *undecidedError) Unwrap() error { return u.error }

// awaitOutcomes replaces each undecidedError in replies by the outcome of its call, if that can be learned.
//
// Raft cannot tell a deposed leader what became of its entry, but the state can. As soon as the state moves past the
// entry's base revision, at the latest with the no-op entry of the next leader, the entry was either merged or never
// will be. If ctx ends or the node closes before that, the outcome stays unknown.
func (p *proposer) awaitOutcomes(ctx context.Context, calls []quorate.Call, replies []quorate.Reply) {
	for i := range replies {
		undecided, ok := replies[i].Err.(*undecidedError)
		if !ok {
			continue
		}
		replies[i].Err = undecided.error
		if calls[i].ID != "" {
			// A call with an id can be retried safely: if the entry was merged, the next leader has the cached reply.
			continue
		}
		waiting, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(p.retries, cancel)
		outcome := undecided.executed.Wait(waiting)
		stop()
		cancel()
		switch outcome {
		case statemachine.Merged:
			replies[i] = undecided.reply
		case statemachine.Skipped:
			replies[i].Err = quorate.Errorf(quorate.CodeUnavailable, "the leader changed before the call was committed")
		}
	}
}
