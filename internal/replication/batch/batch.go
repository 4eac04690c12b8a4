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
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/linger"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/types/schema"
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
	log       Log
	limits    limits
	window    window
	worker    sync.WaitGroup
	gate      *linger.Gate
	proposals sync.Pool // of *proposal
	// finished is the number of the batch up to which all were answered.
	finished watermark.Mark

	// claims guards executing, and claimed, abandoned and timing of each proposal. It is held for no longer than it takes
	// to copy the calls of an entry. It may be locked while mu is held, but not the other way
	// round.
	claims sync.Mutex
	// executing is when the execution that is under way began; zero if there is none.
	executing time.Time

	// mu guards the fields below.
	mu    sync.Mutex
	wake  sync.Cond // queue or closed has changed
	queue queue
	// shared is how many more batches leave room for short proposals.
	shared int
	// begun counts the batches that were taken from the queue, including those that joined another one. Only the
	// worker changes it.
	begun  uint64
	closed bool
}

// proposal is the calls of one caller, which are executed one after the other.
type proposal struct {
	calls []quorate.Call // their arguments are read only by the worker, after it has claimed them
	bytes int
	batch uint64 // the number of its batch; only the worker uses it
	// claimed is set by the first of two: the worker, which then executes the calls, or the caller,
	// who gives up before that. Guarded by Batcher.claims.
	claimed bool
	// abandoned is set if the caller gives up after the worker has claimed the proposal. Guarded by
	// Batcher.claims.
	abandoned bool
	// timing describes the newest entry that has any of the calls. Guarded by Batcher.claims.
	timing Timing
	// replies are the answers so far, err the error of their entry.
	replies []quorate.Reply
	err     error
	done    chan struct{} // buffered; receives one value when replies and err are complete
}

// Timing says when the execution of an entry began, and when the entry was submitted to the log. A time is zero if
// that has not happened.
type Timing struct{ Began, Submitted time.Time }

// claim reports whether the proposal had not been claimed. The caller holds Batcher.claims.
func (p *proposal) claim() bool {
	first := !p.claimed
	p.claimed = true
	return first
}

// New starts a batcher.
func New(log Log) *Batcher {
	b := &Batcher{log: log, gate: linger.New()}
	b.window.flights, b.window.answered = make(chan flight, flightsBuffered), make(chan struct{}, 1)
	b.proposals.New = func() any { return &proposal{done: make(chan struct{}, 1)} }
	b.wake.L = &b.mu
	b.worker.Go(b.run)
	b.worker.Go(b.answerFlights)
	return b
}

// Close refuses the queued calls and waits for the batches in flight.
func (b *Batcher) Close() {
	b.mu.Lock()
	b.closed = true
	b.refuseQueue()
	b.wake.Broadcast()
	b.mu.Unlock()
	b.worker.Wait()
}

// Do replicates calls in their order and returns the reply to each. If ctx ends first, calls that
// were not executed yet never will be. The calls are not read after Do has returned.
func (b *Batcher) Do(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	return b.DoTimed(ctx, calls, new(Timing))
}

// DoTimed is Do. It also sets timing to that of the last entry with any of the calls, if there is one.
func (b *Batcher) DoTimed(ctx context.Context, calls []quorate.Call, timing *Timing) (replies []quorate.Reply) {
	for len(calls) > 0 {
		n, size := fitBatch(calls, b.limits.proposal())
		answered, err := b.propose(ctx, calls[:n], size, timing)
		if answered == nil {
			answered = appendErrors(nil, n, err)
		}
		if replies, calls = append(replies, answered...), calls[n:]; err != nil {
			return appendErrors(replies, len(calls), errNotTried(err))
		}
	}
	return replies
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

// ProposeTime puts the time into the log: in an entry without calls, or in the next entry with
// calls.
func (b *Batcher) ProposeTime(ctx context.Context) error {
	_, err := b.propose(ctx, nil, 0, new(Timing))
	return err
}

// fitBatch returns how many of the first calls have no more than most bytes, at least one, and their size.
func fitBatch(calls []quorate.Call, most int) (n, size int) {
	for i := range calls {
		bytes := entry.CallSize(&calls[i])
		if n > 0 && (size+bytes > most || n == queuedCallsMax) {
			break
		}
		n, size = n+1, size+bytes
	}
	return n, size
}

// appendErrors answers n calls with the same error.
func appendErrors(replies []quorate.Reply, n int, err error) []quorate.Reply {
	for range n {
		replies = append(replies, quorate.Reply{Err: err})
	}
	return replies
}

// errNotTried answers the calls of a caller that follow one whose entry failed: they must not
// overtake it.
func errNotTried(err error) error {
	if retry.IsThrottled(quorate.Reply{Err: err}) {
		return err // a node tells by the last reply whether it leaves the retry to the client
	}
	return quorate.Errorf(quorate.CodeUnavailable, "not tried, because an earlier call failed: %s", retry.Reason(err))
}

func errNotExecuted(ctx context.Context) error {
	return quorate.Errorf(quorate.CodeUnavailable, "%s before the call was executed", retry.Ended(ctx))
}

func errClosed() error { return quorate.Errorf(quorate.CodeUnavailable, "the node is closing") }

// propose replicates calls that fit one batch. An error without replies applies to all of them.
func (b *Batcher) propose(ctx context.Context, calls []quorate.Call, size int, timing *Timing) ([]quorate.Reply, error) {
	if ctx.Err() != nil {
		return nil, errNotExecuted(ctx)
	}
	p := b.proposals.Get().(*proposal)
	p.calls, p.bytes = calls, size
	if err := b.enqueue(p); err != nil {
		b.release(p)
		return nil, err
	}
	select {
	case <-p.done:
		*timing = cmp.Or(p.timing, *timing)
		return b.release(p)
	case <-ctx.Done():
	}
	if b.withdraw(p, timing) {
		return nil, errNotExecuted(ctx) // p is still in the queue and cannot be reused
	}
	select {
	case <-p.done: // answered at the same moment
		return b.release(p)
	default:
	}
	return nil, retry.Unknown(retry.Ended(ctx) + " while it was being replicated")
}

// release returns the result of a proposal and puts it back into the pool. Only the caller may
// still refer to it.
func (b *Batcher) release(p *proposal) ([]quorate.Reply, error) {
	replies, err := p.replies, p.err
	*p = proposal{done: p.done}
	b.proposals.Put(p)
	return replies, err
}

// withdraw gives up a proposal. It reports whether its calls will never be executed; if not, the
// worker has copied them, and may have executed some. It then sets timing.
func (b *Batcher) withdraw(p *proposal, timing *Timing) bool {
	b.claims.Lock()
	defer b.claims.Unlock()
	if p.claimed {
		*timing = cmp.Or(p.timing, Timing{Began: b.executing})
	}
	p.abandoned = p.claimed
	return p.claim()
}

func (b *Batcher) enqueue(p *proposal) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return errClosed()
	}
	if !b.queue.add(admission.QueuedAs(p.calls), p) {
		return quorate.Errorf(quorate.CodeOverloaded, "too many calls are waiting (%d), and this caller has used up its share; try again later", b.queue.calls)
	}
	b.wake.Signal()
	b.gate.Arrive(len(p.calls))
	return nil
}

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
		b.wake.Wait()
	}
	return !b.closed
}

// takeBatch takes the proposals of a batch from the queue. The caller holds mu.
func (b *Batcher) takeBatch() []*proposal {
	most := b.limits.batch()
	batch := b.queue.take(make([]*proposal, 0, min(b.queue.calls, bufferCallsMax)), short, most)
	if b.shared = max(b.shared-1, 0); len(batch) > 0 {
		b.shared = longBatches
	}
	if b.shared > 0 {
		most = b.limits.long()
	}
	batch = b.queue.take(batch, long, min(most, b.window.share(b.log, b.queue.weight)))
	b.begun++
	for _, p := range batch {
		p.batch = b.begun
	}
	return batch
}

// refuseQueue answers all queued proposals. The caller holds mu.
func (b *Batcher) refuseQueue() {
	b.claims.Lock()
	defer b.claims.Unlock()
	for _, p := range b.queue.take(b.queue.take(nil, short, math.MaxInt), long, math.MaxInt) {
		if p.claim() {
			p.err = errClosed()
			p.done <- struct{}{}
		}
	}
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
		b.executing = f.began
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
	b.executing = time.Time{}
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

// dropAbandoned removes the proposals whose callers have given up, and their calls. The previous
// entry may have taken long, and abandoned calls must not delay the others.
func (b *Batcher) dropAbandoned(proposals []*proposal, calls []quorate.Call) ([]*proposal, []quorate.Call) {
	b.claims.Lock()
	defer b.claims.Unlock()
	kept, keptCalls := proposals[:0], calls[:0]
	for _, p := range proposals {
		missing := len(p.calls) - len(p.replies)
		if !p.abandoned {
			kept, keptCalls = append(kept, p), append(keptCalls, calls[:missing]...)
		}
		calls = calls[missing:]
	}
	return kept, keptCalls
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
		b.worker.Go(func() { wake(rest) })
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

// claimBatch claims the proposals that their callers have not withdrawn, and copies their calls
// with all arguments.
func (b *Batcher) claimBatch(batch []*proposal, buffer []quorate.Call) (claimed []*proposal, calls []quorate.Call) {
	b.claims.Lock()
	defer b.claims.Unlock()
	claimed, calls = batch[:0], buffer
	for _, p := range batch {
		if p.claim() {
			claimed = append(claimed, p)
			calls = append(calls, p.calls...)
			for i := range p.calls {
				bridge.Raw(&calls[len(calls)-len(p.calls)+i]).Follows = i > 0
			}
		}
	}
	copyArgs(calls)
	return claimed, calls
}

// copyArgs replaces the arguments of calls by copies.
func copyArgs(calls []quorate.Call) {
	count, size := 0, 0
	for i := range calls {
		count += len(bridge.Raw(&calls[i]).Args)
		for _, arg := range bridge.Raw(&calls[i]).Args {
			size += len(arg)
		}
	}
	args, data := make([][]byte, count), make([]byte, 0, size)
	for i := range calls {
		raw := bridge.Raw(&calls[i])
		copied := args[:len(raw.Args):len(raw.Args)]
		args = args[len(copied):]
		for k, arg := range raw.Args {
			if arg != nil {
				from := len(data)
				data = append(data, arg...)
				copied[k] = data[from:len(data):len(data)]
			}
		}
		raw.Args = copied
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
