package batch

import (
	"sync/atomic"
	"time"
)

// With one log entry in flight, a call waits for the rest of the previous commit and then for its own. Between distant
// nodes that is one and a half round trips. In such a cluster the worker, the goroutine that turns batches of calls into
// entries, does not wait for the commit. It adds the entry to the window, and continues with the next batch. This file
// decides when the next entry may begin, and answers the callers of the entries in flight. A proposal is the calls of
// one caller.
//
// Invariants:
//
//   - An entry begins only while fewer entries are in flight than Log.Window allows.
//   - An entry follows an unanswered entry only once that entry is in the leader's log (Log.Accepted).
//   - Entries are answered in the order of their submission. An entry counts as in flight until its replies are
//     handed out, so an empty window means that no call of Log.Await is under way here.
//
// Goroutines: the worker calls the methods of window, and one other goroutine runs answerFlights. Sending a flight on
// the channel passes its proposals from the first to the second. They share only channels and atomics.

// flight is an entry that was submitted, and the proposals that wait for it. A flight without proposals has no entry,
// and only marks its batch as finished after the earlier batches.
type flight struct {
	proposals []*proposal
	// batch is the number of the newest batch among the proposals.
	batch uint64
	// began is when the execution of the calls began, and submitted when it ended.
	began, submitted time.Time
	// weight is the sum of the weights that the proposals had in the queue: about their bytes.
	weight int64
}

// window holds the entries in flight that the worker does not wait for.
type window struct {
	flights chan flight
	// count is the number of flights that are not answered yet, and weight the sum of their weights.
	count, weight atomic.Int64
	// answered gets a value after each decrease of count, unless it has one. The value may be old, so the worker
	// checks count again after it has received.
	answered chan struct{}
	// began and submitted are the times of the newest entry. Only the worker uses them.
	began, submitted time.Time
}

// flightsBuffered is more than any window, so that the worker does not block in add.
const flightsBuffered = 32

// add passes a flight to answerFlights.
func (w *window) add(f flight) {
	if len(f.proposals) > 0 {
		w.began = f.began
		w.submitted = f.submitted
	}
	for _, p := range f.proposals {
		f.weight += int64(p.weight())
	}
	w.weight.Add(f.weight)
	w.count.Add(1)
	w.flights <- f
}

func (w *window) empty() bool { return w.count.Load() == 0 }

// longBytesMax returns how many bytes of long proposals, which have many calls or large values, the next entry may take.
// queued is the weight of the queue. The result is at least BytesMax, the usual size of a full batch.
//
// The bytes in the queue and in flight are divided among the entries that the window allows. If one entry took them
// all, the processors, the links and the disks would work on it one after the other, and each would be idle for the
// rest of the round trip. An entry may take twice the mean, so that this limit does not reduce the throughput.
func (w *window) longBytesMax(log Log, queued int) int {
	if queued <= BytesMax {
		return BytesMax
	}
	entries, _ := log.Window()
	unanswered := queued + int(w.weight.Load())
	return max(2*unanswered/entries, BytesMax)
}

// drain waits until all flights are answered.
func (w *window) drain() {
	for !w.empty() {
		<-w.answered
	}
}

// awaitRoom waits until the next entry may be executed. With an empty window, it returns immediately.
func (w *window) awaitRoom(log Log) {
	for !w.empty() {
		entries, spacing := log.Window()
		if int(w.count.Load()) >= entries {
			<-w.answered
			continue
		}
		// The entries are spread over the round trip. Otherwise a burst would fill the window, and the next call
		// would wait for a whole round trip.
		wait := spacing - time.Since(w.began)
		if wait <= 0 {
			// The next entry is executed on the result of the newest entry. If the log refused the newest entry, as
			// it does during a handover, the next entry would build on a state that never comes about.
			if log.Accepted() {
				return
			}
			// Nothing signals that an entry is accepted, so the worker polls. The interval grows with the wait,
			// because a disk may hang for a long time.
			wait = max(time.Since(w.submitted), spacing, time.Microsecond) / 4
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-w.answered:
			timer.Stop()
		}
	}
}

// answerFlights answers the proposals of the window, in the order of their entries, until the worker ends.
func (b *Batcher) answerFlights() {
	for f := range b.window.flights {
		if len(f.proposals) > 0 {
			replies, err := b.await(f)
			b.deliver(f.proposals, replies, err)
		}
		b.finished.Advance(f.batch)
		b.window.weight.Add(-f.weight)
		b.window.count.Add(-1)
		select {
		case b.window.answered <- struct{}{}:
		default:
		}
	}
}
