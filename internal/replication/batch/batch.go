// Package batch groups the calls that wait on a leader into few log entries.
//
// Each entry costs a round trip and a disk sync, however few calls it has. So the calls that arrive during a commit
// share the next entry. A batch closes as soon as the log has room for another entry in flight: an idle node executes
// a single call immediately, and a busy node fills its batches without a timer. Between near nodes there is room for
// one entry. Between distant nodes there is room for several, which are spread over the round trip.
//
// The package keeps one rule: a call is answered "not applied" only if it was never executed, or if its entry surely
// has no effect. It does not know what a call means, and it does not retry.
//
//	batch.go     the Batcher, its goroutines and its locks
//	proposal.go  a caller's side: queueing calls, waiting for the replies, giving up
//	queue.go     the bounded queue, in which callers take turns
//	worker.go    the goroutine that turns batches into entries, and hands out the replies
//	window.go    several entries in flight
//	limits.go    the size of a batch, so that small calls do not wait for long pipelines and large values
//
// To test the package alone, and in clusters:
//
//	go test ./internal/replication/batch
//	go test ./node -run '^Test(Execute|Throttle)_'
package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/replication/linger"
)

// A Batcher stands between many callers and one log. A caller queues its calls as a proposal, and waits. The worker
// takes a batch of proposals from the queue, has the Log execute their calls and replicate the writes as one entry,
// and hands each caller its replies. This file has the state that those goroutines share.
//
// Invariants:
//
//   - The calls of one proposal are executed in order, and at most once.
//   - A call gets its reply only once the outcome of its entry is known, or cannot be known.
//   - Batches are numbered as they leave the queue, and finish in that order. Settle relies on that.
//
// Goroutines:
//
//   - Any number of callers are in Do, ProposeTime or Settle.
//   - The worker (run) takes the batches and submits their entries. With one entry in flight, it also waits for the
//     entry and answers its callers.
//   - With several entries in flight, a second goroutine (answerFlights) waits for them and answers their callers.
//   - After a large entry, a short-lived goroutine helps to wake the callers.
//
// New starts the first two, and Close waits for all of them. Neither mutex is held while calls execute or replicate.

const (
	// shortCalls and shortBytes bound a short proposal; any other proposal is long. A batch takes as many short
	// proposals as fit, and then at least one long proposal.
	shortCalls = 16
	shortBytes = 4 << 10
	// longBatches is for how many batches the long proposals stay limited to limits.long after a short proposal. A
	// short proposal waits for the batch before it too, so limiting only its own batch would not be enough.
	longBatches = 100
)

// Log executes calls and replicates their entries. An entry is in flight from Submit until Await has returned it. The
// worker calls all methods, but leaves Await to a second goroutine while several entries may be in flight. Two calls
// of Await never overlap.
type Log interface {
	// Window returns how many entries may be in flight, and the time between two of them.
	Window() (entries int, spacing time.Duration)
	// Accepted reports whether the newest entry is in the leader's log. Until then no entry may follow it, because
	// each entry is executed on the result of the previous entry, which may still be refused.
	Accepted() bool
	// Submit executes as many of the first calls as fit one entry, and returns their number. The log may need an
	// entry for itself and take no call, but not twice in a row. follows says that earlier entries are in flight. If
	// their outcome must be known first, Submit does nothing and returns false.
	Submit(calls []quorate.Call, follows bool) (taken int, ok bool)
	// Await returns the replies to the calls of the oldest entry in flight, once that entry has taken effect or has
	// failed. If it has failed, the replies carry the error too.
	Await() (replies []quorate.Reply, err error)
}

// Batcher collects calls into batches. It must be closed.
type Batcher struct {
	log        Log
	limits     limits
	window     window
	goroutines sync.WaitGroup
	// gate briefly delays the next batch on a busy node, so that the callers of the last batch can join it.
	gate      *linger.Gate
	proposals sync.Pool // of *proposal
	// finished is the number of the batch up to which all batches were answered.
	finished watermark.Mark
	// callers counts the goroutines that wait for a proposal, or in Settle.
	callers atomic.Int64

	// claims decides between the worker, which wants to execute a proposal, and a caller that gives up. It guards
	// executingSince, and the fields claimed, abandoned and timing of each proposal. It is held for no longer than it
	// takes to copy the calls of a batch. It may be locked while mu is held, but not the other way round.
	claims sync.Mutex
	// executingSince is when the current execution began, or zero if there is none.
	executingSince time.Time

	// mu guards the fields below.
	mu sync.Mutex
	// queueChanged wakes the worker when a proposal is queued, or closed is set.
	queueChanged sync.Cond
	queue        queue
	// roomForShort is how many more batches limit their long proposals; see longBatches.
	roomForShort int
	// begun counts the batches that were taken from the queue, including batches that have joined an earlier batch.
	// Only the worker changes it, so the worker may read it without the lock.
	begun  uint64
	closed bool
}

// New starts a batcher.
func New(log Log) *Batcher {
	b := &Batcher{log: log, gate: linger.New()}
	b.window.flights = make(chan flight, flightsBuffered)
	b.window.answered = make(chan struct{}, 1)
	b.proposals.New = func() any { return &proposal{done: make(chan struct{}, 1)} }
	b.queueChanged.L = &b.mu
	b.goroutines.Go(b.run)
	b.goroutines.Go(b.answerFlights)
	return b
}

// Close refuses the queued calls and waits for the batches in flight.
func (b *Batcher) Close() {
	b.mu.Lock()
	b.closed = true
	b.refuseQueue()
	b.queueChanged.Broadcast()
	b.mu.Unlock()
	b.goroutines.Wait()
}

// Settle waits until the batches in flight are answered, and then until the next batches are answered if calls are
// queued. A node uses it before it looks up the outcome of a call whose earlier attempt may still be under way here.
// Settle proposes nothing, so it returns immediately on an idle batcher.
func (b *Batcher) Settle(ctx context.Context) error {
	b.callers.Add(1)
	defer b.callers.Add(-1)
	// Two passes, and not a wait for an empty queue: under sustained load the queue never becomes empty.
	for range 2 {
		b.mu.Lock()
		last := b.begun
		if last == b.finished.Index() && !b.queue.empty() {
			last++ // the worker is about to take the queued calls
		}
		b.mu.Unlock()
		if err := b.finished.Wait(ctx, last); err != nil {
			return err
		}
	}
	return nil
}

// Waiting returns the number of calls in the queue.
func (b *Batcher) Waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.queue.calls
}

// HasSeveralCallers reports whether more than one caller waits. A call that is being executed learns from it that it delays others.
func (b *Batcher) HasSeveralCallers() bool { return b.callers.Load() > 1 }
