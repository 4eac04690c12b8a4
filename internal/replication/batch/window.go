package batch

import (
	"sync/atomic"
	"time"
)

// flight is an entry that was submitted, and the proposals that wait for it. Without proposals there is no entry,
// and the flight only finishes its batch in turn.
type flight struct {
	proposals []*proposal
	// batch is the number of the newest batch among them.
	batch uint64
	// began is when the execution began, and submitted when it ended.
	began, submitted time.Time
	// weight is that of the proposals in the queue.
	weight int64
}

// window holds the entries in flight that the worker does not wait for. A second goroutine answers their proposals.
// Only the worker calls the methods.
type window struct {
	flights chan flight
	// count is the number of flights that are not answered yet. answered gets a value after each decrease.
	count    atomic.Int64
	answered chan struct{}
	// weight is the sum of theirs.
	weight atomic.Int64
	// began and submitted are those of the newest entry.
	began, submitted time.Time
}

// flightsBuffered is more than any window, so that the worker does not block in add.
const flightsBuffered = 32

func (w *window) add(f flight) {
	if len(f.proposals) > 0 {
		w.began, w.submitted = f.began, f.submitted
	}
	for _, p := range f.proposals {
		f.weight += int64(p.weight())
	}
	w.weight.Add(f.weight)
	w.count.Add(1)
	w.flights <- f
}

func (w *window) empty() bool { return w.count.Load() == 0 }

// longBytesMax returns the room in the next entry for long proposals, of which so many bytes are queued. The entries of a
// window share all unanswered bytes. If one took them all, the processors, links and disks would work on it one after
// the other, and be idle for the rest of the round trip. A share is twice the mean, so that it limits no rate.
func (w *window) longBytesMax(log Log, queued int) int {
	if queued <= BytesMax {
		return BytesMax
	}
	entries, _ := log.Window()
	return max(2*(queued+int(w.weight.Load()))/entries, BytesMax)
}

// drain waits until all flights are answered.
func (w *window) drain() {
	for !w.empty() {
		<-w.answered
	}
}

// awaitRoom waits until the next entry may be executed. Entries keep a distance: after a burst that fills the window,
// the next call would wait for a whole round trip.
func (w *window) awaitRoom(log Log) {
	for !w.empty() {
		entries, spacing := log.Window()
		if int(w.count.Load()) >= entries {
			<-w.answered
			continue
		}
		wait := spacing - time.Since(w.began)
		if wait <= 0 {
			if log.Accepted() {
				return
			}
			wait = max(time.Since(w.submitted), spacing, time.Microsecond) / 4 // nothing tells of it, and a disk may hang for long
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-w.answered:
			timer.Stop()
		}
	}
}

// answerFlights answers the proposals of the window, in the order of their entries.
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
