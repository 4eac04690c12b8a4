package batch

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/state/admission"
)

// This file is the caller's side of a Batcher. A caller queues its calls as a proposal, and waits until the worker,
// the goroutine that turns batches of proposals into log entries, has answered them. The hard part is a caller whose
// context ends meanwhile. It must return promptly, and must report truthfully whether its calls can still take effect.
//
// So the worker and the caller race to claim the proposal, under Batcher.claims. If the caller is first, the proposal
// is withdrawn: its calls will never be executed, and fail as "not applied". If the worker is first, the proposal is
// abandoned: its calls may take effect, and their outcome is "unknown".
//
// Invariants:
//
//   - The worker executes only proposals that it has claimed.
//   - The worker copies the calls and their arguments while it claims them, so a caller may reuse that memory as soon
//     as Do has returned.
//   - After an entry has failed, the later calls of the same Do are not executed. They would overtake the failed calls.
//
// Goroutines: claimBatch and dropAbandoned run on the worker, refuseQueue on the goroutine that calls Close, and the
// other methods on the goroutines of the callers. Whoever has claimed a queued proposal owns its replies and err until
// done is signaled.

// proposal is the calls of one caller, which are executed one after the other.
type proposal struct {
	calls []quorate.Call // their arguments are read only by the worker, after it has claimed them
	bytes int            // the encoded size of the calls
	batch uint64         // the number of its batch; only the worker uses it
	// claimed is set by whoever comes first: the worker, which then executes the calls, the caller, who gives up, or
	// Close, which refuses the calls. Guarded by Batcher.claims.
	claimed bool
	// abandoned is set if the caller gives up after the worker has claimed the proposal. Guarded by
	// Batcher.claims.
	abandoned bool
	// timing describes the newest entry that has any of the calls. Guarded by Batcher.claims.
	timing Timing
	// replies are the answers so far. err is the failure after which no further call of the caller may be executed.
	replies []quorate.Reply
	err     error
	done    chan struct{} // buffered; receives one value when replies and err are complete
}

// Timing says when the execution of an entry began, and when the entry was submitted to the log. A time is zero if
// that has not happened.
type Timing struct{ Began, Submitted time.Time }

// claim claims the proposal, and reports whether nobody had done so before. The caller holds Batcher.claims.
func (p *proposal) claim() bool {
	first := !p.claimed
	p.claimed = true
	return first
}

// Do replicates calls in their order and returns the reply to each. If ctx ends first, calls that
// were not executed yet never will be. The calls are not read after Do has returned.
func (b *Batcher) Do(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	return b.DoTimed(ctx, calls, new(Timing))
}

// DoTimed is Do. It also sets timing to the times of the last entry with any of the calls, if there is one.
func (b *Batcher) DoTimed(ctx context.Context, calls []quorate.Call, timing *Timing) (replies []quorate.Reply) {
	// A long slice becomes several proposals. Each is queued only after the previous one has succeeded.
	for len(calls) > 0 {
		n, size := fitBatch(calls, b.limits.proposal())
		answered, err := b.propose(ctx, calls[:n], size, timing)
		if answered == nil {
			answered = appendErrors(nil, n, err)
		}
		replies = append(replies, answered...)
		calls = calls[n:]
		if err != nil {
			return appendErrors(replies, len(calls), errNotTried(err))
		}
	}
	return replies
}

// ProposeTime commits an entry, and so puts the leader's current time into the log. That is the next entry with calls
// if there is one, and otherwise an entry without calls.
func (b *Batcher) ProposeTime(ctx context.Context) error {
	_, err := b.propose(ctx, nil, 0, new(Timing))
	return err
}

// fitBatch returns how many of the first calls fit into most bytes, and their size. It takes at least one call.
func fitBatch(calls []quorate.Call, most int) (n, size int) {
	for i := range calls {
		bytes := entry.CallSize(&calls[i])
		if n > 0 && (size+bytes > most || n == queuedCallsMax) {
			break
		}
		n++
		size += bytes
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

// errNotTried returns the error for the calls of a caller that follow a failed call, and must not overtake it.
func errNotTried(err error) error {
	if retry.IsThrottled(quorate.Reply{Err: err}) {
		// The caller has used up its share of the leader's time. A node tells from the last reply whether it
		// leaves the retry to the client, so that reply must say so too.
		return err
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
	b.callers.Add(1)
	defer b.callers.Add(-1)
	p := b.proposals.Get().(*proposal)
	p.calls = calls
	p.bytes = size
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
	// The worker has the calls, and they may yet be committed. It still refers to p, so p is not reused.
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

// withdraw gives up a proposal, and reports whether its calls will never be executed. Otherwise the worker has copied
// them and may have executed some, and withdraw sets timing.
func (b *Batcher) withdraw(p *proposal, timing *Timing) bool {
	b.claims.Lock()
	defer b.claims.Unlock()
	if p.claim() {
		return true
	}
	p.abandoned = true
	*timing = cmp.Or(p.timing, Timing{Began: b.executingSince})
	return false
}

// enqueue adds a proposal to the queue and wakes the worker.
func (b *Batcher) enqueue(p *proposal) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return errClosed()
	}
	if !b.queue.add(admission.QueuedAs(p.calls), p) {
		return quorate.Errorf(quorate.CodeOverloaded, "too many calls are waiting (%d), and this caller has used up its share; try again later", b.queue.calls)
	}
	b.queueChanged.Signal()
	b.gate.Arrive(len(p.calls))
	return nil
}

// refuseQueue answers all queued proposals. The caller holds mu.
func (b *Batcher) refuseQueue() {
	b.claims.Lock()
	defer b.claims.Unlock()
	queued := b.queue.take(nil, short, math.MaxInt)
	queued = b.queue.take(queued, long, math.MaxInt)
	for _, p := range queued {
		if p.claim() {
			p.err = errClosed()
			p.done <- struct{}{}
		}
	}
}

// dropAbandoned removes the proposals whose callers have given up, and their calls. calls are the calls of the
// proposals that are not executed yet. The previous entry may have taken long, and abandoned calls must not delay the
// other calls. Their callers were told "unknown", so either outcome is correct.
func (b *Batcher) dropAbandoned(proposals []*proposal, calls []quorate.Call) ([]*proposal, []quorate.Call) {
	b.claims.Lock()
	defer b.claims.Unlock()
	kept := proposals[:0]
	keptCalls := calls[:0]
	for _, p := range proposals {
		missing := len(p.calls) - len(p.replies)
		if !p.abandoned {
			kept = append(kept, p)
			keptCalls = append(keptCalls, calls[:missing]...)
		}
		calls = calls[missing:]
	}
	return kept, keptCalls
}

// claimBatch claims the proposals that their callers have not withdrawn, and copies their calls
// with all arguments.
func (b *Batcher) claimBatch(batch []*proposal, buffer []quorate.Call) (claimed []*proposal, calls []quorate.Call) {
	b.claims.Lock()
	defer b.claims.Unlock()
	claimed = batch[:0]
	calls = buffer
	for _, p := range batch {
		if p.claim() {
			claimed = append(claimed, p)
			calls = append(calls, p.calls...)
			// Follows tells the Log that a call must not overtake the call before it.
			for i := range p.calls {
				bridge.Raw(&calls[len(calls)-len(p.calls)+i]).Follows = i > 0
			}
		}
	}
	copyArgs(calls) // under the lock, so that no caller returns while its arguments are read
	return claimed, calls
}

// copyArgs replaces the arguments of calls by copies, in two allocations. An omitted argument stays nil.
func copyArgs(calls []quorate.Call) {
	count, size := 0, 0
	for i := range calls {
		count += len(bridge.Raw(&calls[i]).Args)
		for _, arg := range bridge.Raw(&calls[i]).Args {
			size += len(arg)
		}
	}
	args := make([][]byte, count)
	data := make([]byte, 0, size)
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
