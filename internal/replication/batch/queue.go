package batch

import (
	"slices"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/entry"
)

// This file is the queue in which calls wait on the leader until a batch takes them into a log entry. Its elements are
// proposals: a proposal is some calls of one caller, which stay together. In a single FIFO queue, a caller with
// thousands of waiting calls would delay every other caller by all of them, and could leave no room for the others.
// So each caller has its own queue, and the callers take turns.
//
// Proposals have two classes, short and long, with separate turns. A batch takes the short proposals first, so that a
// small call does not wait for long pipelines and large values.
//
// Invariants:
//
//   - The queue is bounded, except that an empty queue accepts any one proposal. A caller may hold three quarters of
//     the room that the other callers leave (share.Fair), so there is always room for a new caller.
//   - The proposals of one caller and one class leave in the order of their arrival. There is no order between the
//     classes: calls that depend on each other are in one proposal, or their caller waits in between.
//   - A caller is in turns[c] once if it has proposals of class c, and in callers if it has any proposal.
//
// Goroutines: the queue has no lock of its own. Callers add, the worker takes, and both hold Batcher.mu.

const (
	// queuedBytesMax bounds the weight of the queue, in which a call weighs at least callBytesMin. So the queue holds
	// 65,536 calls: at 20,000 calls a second, the last call waits three seconds.
	queuedBytesMax = 64 << 20
	callBytesMin   = 1 << 10
	queuedCallsMax = queuedBytesMax / callBytesMin
)

// A full queue must fit one entry.
const _ = uint(entry.CallsMax - queuedCallsMax)

// class divides the proposals by their size.
type class int

const (
	short class = iota
	long
	classes
)

// queue holds the proposals that wait. The zero value is empty.
type queue struct {
	callers map[string]*callerQueue
	// turns holds, for each class, the callers that have proposals of that class. The first caller is next.
	turns [classes][]*callerQueue
	// spare is an empty callerQueue that saves the next new caller an allocation. It may be nil.
	spare *callerQueue
	// calls counts the calls of all proposals, and weight is the sum of the proposals' weights.
	calls, weight int
}

// callerQueue is the proposals of one caller, the oldest first. It exists while there are any.
type callerQueue struct {
	caller    string
	proposals [classes][]*proposal
	weight    int
}

func (p *proposal) class() class {
	if len(p.calls) <= shortCalls && p.bytes <= shortBytes {
		return short
	}
	return long
}

// weight returns how much of the queue a proposal takes.
func (p *proposal) weight() int { return max(p.bytes, len(p.calls)*callBytesMin) }

func (q *queue) empty() bool { return len(q.callers) == 0 }

// add adds a proposal. It returns false if the caller would exceed its share of the queue.
func (q *queue) add(caller string, p *proposal) bool {
	own := q.callers[caller]
	if own == nil {
		own = q.newCallerQueue(caller)
	}
	// An empty queue accepts any proposal, or a large proposal could never run. A proposal without calls weighs
	// nothing and is always accepted. Its entry advances the replicated clock, by which keys expire even under overload.
	weight := p.weight()
	if !q.empty() && weight > 0 && !share.Fair(int64(own.weight+weight), int64(queuedBytesMax-q.weight-weight)) {
		return false
	}
	c := p.class()
	if len(own.proposals[c]) == 0 {
		if q.callers == nil {
			q.callers = make(map[string]*callerQueue)
		}
		q.callers[caller] = own
		q.turns[c] = append(q.turns[c], own)
	}
	own.proposals[c] = append(own.proposals[c], p)
	own.weight += weight
	q.weight += weight
	q.calls += len(p.calls)
	return true
}

// newCallerQueue returns an empty queue for a caller. It is not yet in q.callers.
func (q *queue) newCallerQueue(caller string) *callerQueue {
	own := q.spare
	q.spare = nil
	if own == nil {
		own = new(callerQueue)
	}
	own.caller = caller
	return own
}

// take appends proposals of a class to batch and removes them from the queue, one of each caller in turn. It stops
// at the first proposal that exceeds bytesMax, but takes at least one, so that no proposal is too large to leave.
func (q *queue) take(batch []*proposal, c class, bytesMax int) []*proposal {
	// turns[at:] is the order of the callers. The elements before at have had their turn, and are deleted at the end.
	turns := q.turns[c]
	at := 0
	bytes := 0
	for first := true; at < len(turns); first = false {
		own := turns[at]
		p := own.proposals[c][0]
		bytes += p.bytes
		if bytes > bytesMax && !first {
			break
		}
		batch = append(batch, p)
		own.proposals[c][0] = nil // or the array would keep the proposal in memory
		own.proposals[c] = own.proposals[c][1:]
		own.weight -= p.weight()
		q.weight -= p.weight()
		q.calls -= len(p.calls)

		switch {
		case len(own.proposals[c]) == 0:
			at++
			if len(own.proposals[short])+len(own.proposals[long]) == 0 {
				delete(q.callers, own.caller)
				q.spare = own
			}
		case at < len(turns)-1:
			// The caller has more proposals, and goes behind the other callers. If it is alone, it stays in place.
			turns = append(turns, own)
			at++
		}
	}
	q.turns[c] = slices.Delete(turns, 0, at)
	return batch
}
