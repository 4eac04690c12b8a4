package batch

import (
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/types/schema"
)

// run replicates one batch after the other.
func (b *Batcher) run() {
	defer b.finished.Advance(math.MaxUint64)
	defer b.window.drain()
	defer close(b.window.flights)
	var buffer []quorate.Call
	for b.awaitCalls() {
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

// takeBatch takes the proposals of a batch from the queue. The caller holds mu.
func (b *Batcher) takeBatch() []*proposal {
	most := b.limits.batch()
	batch := b.queue.take(make([]*proposal, 0, min(b.queue.calls, bufferCallsMax)), short, most)
	if b.roomForShort = max(b.roomForShort-1, 0); len(batch) > 0 {
		b.roomForShort = longBatches
	}
	if b.roomForShort > 0 {
		most = b.limits.long()
	}
	batch = b.queue.take(batch, long, min(most, b.window.longBytesMax(b.log, b.queue.weight)))
	b.begun++
	for _, p := range batch {
		p.batch = b.begun
	}
	return batch
}

// replicateBatch replicates one batch, in as many entries as it takes. It answers the proposals, or leaves the last
// ones to the window. It returns a buffer for the calls of the next batch.
//
// An entry that leaves calls over is awaited here: they must not be executed if an earlier call of their proposal fails.
func (b *Batcher) replicateBatch(batch []*proposal, buffer []quorate.Call) []quorate.Call {
	began := time.Now()
	waiting, all := b.claimBatch(batch, buffer)
	for calls, passedOver := all, false; len(waiting) > 0; {
		f, taken := b.submit(waiting, calls)
		invariant.Must(!passedOver || taken > 0 || len(calls) == 0, "one of two entries takes a call")
		passedOver = taken == 0 && len(calls) > 0
		if entries, _ := b.log.Window(); entries > 1 && taken == len(calls) {
			b.window.add(f)
			return reuse(all)
		}
		b.window.drain()
		replies, err := b.await(f)
		b.gate.Expect(len(replies), b.Waiting())
		var skipped int
		waiting, skipped = b.deliver(waiting, replies, err)
		if calls = calls[len(replies)+skipped:]; len(waiting) > 0 {
			b.finished.Advance(waiting[0].batch - 1) // under load, batches join without end
			waiting, calls = b.dropAbandoned(waiting, calls)
			waiting, calls = b.joinBatch(waiting, calls)
		}
	}
	if !b.window.empty() { // all proposals were withdrawn
		b.window.add(flight{batch: b.begun})
		return reuse(all)
	}
	b.finished.Advance(b.begun)
	buffer = reuse(all)
	b.gate.Wait(time.Since(began))
	return buffer
}

// submit executes and submits the first calls of some proposals, and returns how many.
func (b *Batcher) submit(proposals []*proposal, calls []quorate.Call) (f flight, taken int) {
	for ok := false; !ok; {
		f.began = time.Now()
		b.claims.Lock()
		b.executingSince = f.began
		b.claims.Unlock()
		if taken, ok = b.log.Submit(calls, !b.window.empty()); !ok {
			b.window.drain()
		}
	}
	invariant.Must(taken <= len(calls), "an entry takes only its calls")
	f.proposals, f.batch, f.submitted = proposals, b.begun, time.Now()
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

// await returns the outcome of the oldest entry in flight.
func (b *Batcher) await(f flight) ([]quorate.Reply, error) {
	replies, err := b.log.Await()
	if err == nil {
		b.limits.observe(f.proposals, len(replies), f.submitted.Sub(f.began), time.Since(f.submitted))
	}
	return replies, err
}

// joinBatch adds proposals that have come meanwhile. The next entry then shows who waits for calls that
// are slow.
func (b *Batcher) joinBatch(proposals []*proposal, calls []quorate.Call) ([]*proposal, []quorate.Call) {
	b.mu.Lock()
	batch := b.takeBatch()
	b.mu.Unlock()
	claimed, more := b.claimBatch(batch, nil)
	return append(proposals, claimed...), append(calls, more...)
}

// deliver hands out replies in the order of the proposals. It returns the proposals that wait for
// more, and how many calls must be skipped before theirs.
func (b *Batcher) deliver(proposals []*proposal, replies []quorate.Reply, err error) (waiting []*proposal, skipped int) {
	all := proposals
	for len(proposals) > 0 {
		p := proposals[0]
		missing := len(p.calls) - len(p.replies)
		n := min(missing, len(replies))
		if p.err == nil && (n > 0 || missing == 0) {
			p.err = err
		}
		if p.replies == nil {
			p.replies = replies[:n:n]
		} else {
			p.replies = append(p.replies, replies[:n]...)
		}
		if p.err == nil && n > 0 && replies[n-1].Err != nil && (schema.NotBegun(replies[n-1].Err) || retry.IsThrottled(replies[n-1])) {
			// It will be executed by the older release, or after the pause. The next calls must not overtake it.
			p.err = replies[n-1].Err
		}
		if replies = replies[n:]; n < missing {
			if n == 0 || p.err == nil {
				break
			}
			skipped = missing - n
			p.replies = appendErrors(p.replies, skipped, errNotTried(p.err))
		}
		proposals = proposals[1:]
	}
	answered := all[:len(all)-len(proposals)]
	if len(answered) > wakesMax {
		rest := answered[wakesMax:]
		b.goroutines.Go(func() { wake(rest) })
	}
	wake(answered[:min(len(answered), wakesMax)])
	return proposals, skipped
}

// wakesMax is how many callers the next batch waits to be woken. They keep the processors busy, as package linger expects.
// Each wake-up takes a fifth of the time of a small command, so a goroutine for each entry wakes the others.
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
