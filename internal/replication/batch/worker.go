package batch

import (
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/types/schema"
)

// This file is the worker of a Batcher. It takes a batch of proposals from the queue, where a proposal is the calls of
// one caller. It passes their calls to the Log, which executes them and replicates their writes as one entry, and it
// hands each caller its replies.
//
// The Log may take only the first calls of a batch, because the entry is full or has taken long. So one batch may need
// several entries, and one proposal may span entries of which only some are committed.
//
// Invariants:
//
//   - The calls of a proposal are executed in order. If one of its entries fails, or a call must be retried later,
//     its remaining calls are not executed.
//   - A failed entry fails only the proposals that had calls in it.
//   - A proposal is signaled at most once, and its caller may then reuse it, so nothing here touches it afterwards.
//
// Goroutines: the worker runs everything here. If several entries may be in flight, it passes each entry that
// completes a batch to the window (window.go), whose goroutine calls await and deliver. The worker drains the window
// before it calls those itself, so they never run concurrently.

// run replicates one batch after the other, until the batcher is closed.
func (b *Batcher) run() {
	defer b.finished.Advance(math.MaxUint64) // Settle may wait for a batch that will never begin
	defer b.window.drain()
	defer close(b.window.flights)
	var buffer []quorate.Call
	for b.awaitCalls() {
		// The batch closes only after this wait, so it includes all calls that arrive meanwhile.
		b.window.awaitRoom(b.log)
		b.mu.Lock()
		batch := b.takeBatch()
		b.mu.Unlock()
		buffer = b.replicateBatch(batch, buffer)
	}
}

// awaitCalls waits until calls are queued. It returns false when the batcher is closed.
func (b *Batcher) awaitCalls() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.queue.empty() && !b.closed {
		b.queueChanged.Wait()
	}
	return !b.closed
}

// takeBatch takes the proposals of a batch from the queue, and numbers the batch. It takes the short proposals first,
// and limits the long proposals while short ones are in use, so that a small call does not wait for bulk work. The
// caller holds mu.
func (b *Batcher) takeBatch() []*proposal {
	batch := make([]*proposal, 0, min(b.queue.calls, bufferCallsMax))
	bytesMax := b.limits.batch()
	batch = b.queue.take(batch, short, bytesMax)
	if len(batch) > 0 {
		b.roomForShort = longBatches
	} else if b.roomForShort > 0 {
		b.roomForShort--
	}
	if b.roomForShort > 0 {
		bytesMax = b.limits.long()
	}
	bytesMax = min(bytesMax, b.window.longBytesMax(b.log, b.queue.weight))
	batch = b.queue.take(batch, long, bytesMax)
	b.begun++
	for _, p := range batch {
		p.batch = b.begun
	}
	return batch
}

// replicateBatch replicates one batch, in as many entries as it takes. It answers the proposals, or leaves the
// proposals of the last entry to the window. It returns a buffer for the calls of the next batch.
func (b *Batcher) replicateBatch(batch []*proposal, buffer []quorate.Call) []quorate.Call {
	began := time.Now()
	waiting, all := b.claimBatch(batch, buffer)
	calls := all // the calls of the waiting proposals that are not executed yet
	tookNone := false
	for len(waiting) > 0 {
		f, taken := b.submit(waiting, calls)
		invariant.Must(!tookNone || taken > 0 || len(calls) == 0, "one of two entries takes a call")
		tookNone = taken == 0 && len(calls) > 0

		entriesMax, _ := b.log.Window()
		if entriesMax > 1 && taken == len(calls) {
			b.window.add(f)
			return reuse(all)
		}
		// Either only one entry may be in flight, or this entry has left calls over. Those must not be executed
		// if an earlier call of their proposal fails, so the worker waits for the outcome. Log.Await returns the
		// oldest entry, so the earlier entries must be answered first.
		b.window.drain()
		replies, err := b.await(f)
		b.gate.Expect(len(replies), b.Waiting())
		var skipped int
		waiting, skipped = b.deliver(waiting, replies, err)
		calls = calls[len(replies)+skipped:]
		if len(waiting) > 0 {
			// Under load, new batches join and this loop never ends. Settle must still see the progress.
			b.finished.Advance(waiting[0].batch - 1)
			waiting, calls = b.dropAbandoned(waiting, calls)
			waiting, calls = b.joinBatch(waiting, calls)
		}
	}
	if !b.window.empty() {
		// All proposals were withdrawn, so this batch has no entry. It must not count as finished before the
		// earlier batches that are still in flight.
		b.window.add(flight{batch: b.begun})
		return reuse(all)
	}
	b.finished.Advance(b.begun)
	buffer = reuse(all)
	b.gate.Wait(time.Since(began)) // on a busy node, the callers that were just answered can join the next batch
	return buffer
}

// submit has the log execute and submit the first of the calls, which belong to the proposals. It returns how many
// calls the entry has taken.
func (b *Batcher) submit(proposals []*proposal, calls []quorate.Call) (f flight, taken int) {
	for {
		f.began = time.Now()
		b.claims.Lock()
		b.executingSince = f.began
		b.claims.Unlock()
		var ok bool
		taken, ok = b.log.Submit(calls, !b.window.empty())
		if ok {
			break
		}
		b.window.drain() // the log must know the outcome of the entries in flight first
	}
	invariant.Must(taken <= len(calls), "an entry takes only its calls")
	f.proposals = proposals
	f.batch = b.begun
	f.submitted = time.Now()
	b.noteTiming(f, taken)
	return f, taken
}

// noteTiming sets the timing of the proposals that have any of the calls that an entry has taken.
func (b *Batcher) noteTiming(f flight, taken int) {
	b.claims.Lock()
	defer b.claims.Unlock()
	b.executingSince = time.Time{}
	for _, p := range f.proposals {
		if taken <= 0 {
			return
		}
		p.timing = Timing{f.began, f.submitted}
		taken -= len(p.calls) - len(p.replies)
	}
}

// await returns the outcome of f, which must be the oldest entry in flight. Its duration adjusts the size of batches.
func (b *Batcher) await(f flight) ([]quorate.Reply, error) {
	replies, err := b.log.Await()
	if err == nil {
		b.limits.observe(f.proposals, len(replies), f.submitted.Sub(f.began), time.Since(f.submitted))
	}
	return replies, err
}

// joinBatch adds the next batch to the rest of the current batch. The Log sees only the calls that are passed to it,
// and must see which other callers are waiting, to throttle a caller whose calls are slow.
func (b *Batcher) joinBatch(proposals []*proposal, calls []quorate.Call) ([]*proposal, []quorate.Call) {
	b.mu.Lock()
	batch := b.takeBatch()
	b.mu.Unlock()
	claimed, more := b.claimBatch(batch, nil)
	return append(proposals, claimed...), append(calls, more...)
}

// deliver hands out the replies of one entry, in the order of the proposals. err is the error of the entry. deliver
// returns the proposals that wait for more replies, and how many unexecuted calls before their calls must be skipped.
func (b *Batcher) deliver(proposals []*proposal, replies []quorate.Reply, err error) (waiting []*proposal, skipped int) {
	waiting = proposals
	for len(waiting) > 0 {
		p := waiting[0]
		missing := len(p.calls) - len(p.replies)
		n := min(missing, len(replies))
		// The error concerns the proposals with calls in the entry, and those that have asked only for an entry.
		if p.err == nil && (n > 0 || missing == 0) {
			p.err = err
		}
		if p.replies == nil {
			p.replies = replies[:n:n] // saves a copy; the capacity keeps an append from reaching the next replies
		} else {
			p.replies = append(p.replies, replies[:n]...)
		}
		if p.err == nil && n > 0 && replies[n-1].Err != nil && isPostponed(&replies[n-1]) {
			p.err = replies[n-1].Err
		}
		replies = replies[n:]
		if n < missing {
			if n == 0 || p.err == nil {
				break // the remaining calls go into the next entry
			}
			// The caller may retry the failed calls, and its remaining calls must not overtake them.
			skipped = missing - n
			p.replies = appendErrors(p.replies, skipped, errNotTried(p.err))
		}
		waiting = waiting[1:]
	}
	answered := proposals[:len(proposals)-len(waiting)]
	if len(answered) > wakesMax {
		rest := answered[wakesMax:]
		b.goroutines.Go(func() { wake(rest) })
	}
	wake(answered[:min(len(answered), wakesMax)])
	return waiting, skipped
}

// isPostponed reports whether a call was refused so that it can be retried later: it needs a migration that has not
// begun, or its caller has used up its share of the leader's time.
func isPostponed(reply *quorate.Reply) bool {
	return schema.NotBegun(reply.Err) || retry.IsThrottled(*reply)
}

// wakesMax is how many callers deliver wakes itself, before the next batch can begin. Those callers keep the
// processors busy, as package linger expects. Each wake-up takes a fifth of the time of a small command, so a
// separate goroutine wakes the other callers.
const wakesMax = 64

// wake tells callers that their proposals are answered. They may then reuse them.
func wake(answered []*proposal) {
	for _, p := range answered {
		p.done <- struct{}{}
	}
}

// bufferCallsMax bounds the buffer that is kept for the next batch: 90 bytes a call are 360 KiB.
const bufferCallsMax = 4 << 10

// reuse empties the buffer of a batch for the next one.
func reuse(calls []quorate.Call) []quorate.Call {
	if cap(calls) > bufferCallsMax {
		return nil
	}
	clear(calls) // releases the arguments
	return calls[:0]
}
