// Package batch groups waiting calls into few log entries.
//
// A batch closes as soon as the log has room for another entry in flight: an idle node executes a single call at
// once, and a busy one fills batches by itself. Between near nodes there is room for one entry, and the next batch
// waits a little for the callers of the last (package linger). Between distant nodes there is room for several, which
// are spread over the round trip (window.go). A few small calls do not wait for long pipelines and large values
// (limits.go), nor one caller for the backlog of another. The queue is bounded; calls beyond the share of their caller
// are refused at once.
//
// The package keeps one rule: a call is answered "not applied" only if it was never executed, or if
// its entry surely has no effect. It does not know what a call means, and it does not retry.
package batch

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/replication/linger"
)

const (
	// shortCalls and shortBytes bound a short proposal. A batch has as many of them as fit, and then at
	// least one long proposal. A short one waits for the batch before it, so while there are any, long
	// ones take no more than limits.long: in the same batch, and in the next longBatches.
	shortCalls  = 16
	shortBytes  = 4 << 10
	longBatches = 100
)

// Log executes calls and replicates their entries. One goroutine calls Await, and one the other methods.
type Log interface {
	// Window returns how many entries may be in flight, and the time between two of them.
	Window() (entries int, spacing time.Duration)
	// Accepted reports whether the newest entry is in the log. Until then no entry may follow it.
	Accepted() bool
	// Submit executes as many of the first calls as fit one entry, and returns their number. The log may need an
	// entry for itself and take none, but not twice in a row. follows says that earlier entries are in flight. If those
	// must be decided first, Submit does nothing and returns false.
	Submit(calls []quorate.Call, follows bool) (taken int, ok bool)
	// Await returns the replies to the calls of the oldest entry in flight, once it was merged. The error is that of
	// the entry; the replies have it too.
	Await() (replies []quorate.Reply, err error)
}

// Batcher collects calls into batches. It must be closed.
type Batcher struct {
	log        Log
	limits     limits
	window     window
	goroutines sync.WaitGroup
	gate       *linger.Gate
	proposals  sync.Pool // of *proposal
	// finished is the number of the batch up to which all were answered.
	finished watermark.Mark

	// claims guards executingSince, and claimed, abandoned and timing of each proposal. It is held for no longer than it takes
	// to copy the calls of an entry. It may be locked while mu is held, but not the other way
	// round.
	claims sync.Mutex
	// executingSince is when the execution that is under way began; zero if there is none.
	executingSince time.Time

	// mu guards the fields below.
	mu           sync.Mutex
	queueChanged sync.Cond // queue or closed has changed
	queue        queue
	// roomForShort is how many more batches leave room for short proposals.
	roomForShort int
	// begun counts the batches that were taken from the queue, including those that joined another one. Only the
	// worker changes it.
	begun  uint64
	closed bool
}

// New starts a batcher.
func New(log Log) *Batcher {
	b := &Batcher{log: log, gate: linger.New()}
	b.window.flights, b.window.answered = make(chan flight, flightsBuffered), make(chan struct{}, 1)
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

// Settle waits until the batches in flight are answered, and then the next ones if calls are queued. It proposes
// nothing, so it returns at once on an idle batcher.
func (b *Batcher) Settle(ctx context.Context) error {
	for range 2 {
		b.mu.Lock()
		last := b.begun
		if last == b.finished.Index() && !b.queue.empty() {
			last++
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
