package batch

import (
	"slices"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/entry"
)

const (
	// queuedBytesMax bounds the queue, in which a call counts callBytesMin at least. So it holds 65,536 calls: at
	// 20,000 a second, the last one waits three seconds.
	queuedBytesMax = 64 << 20
	callBytesMin   = 1 << 10
	queuedCallsMax = queuedBytesMax / callBytesMin
)

// A full queue must fit one entry.
const _ = uint(entry.CallsMax - queuedCallsMax)

// class is the size of a proposal.
type class int

const (
	short class = iota
	long
	classes
)

// queue holds the proposals that wait. Each caller has a fair share of it, and callers take turns, so one that has
// thousands waiting delays another one by a batch, and not by all of them. The zero value is empty.
type queue struct {
	callers map[string]*callerQueue
	// turns holds for each class the lines that have such proposals, the next one first.
	turns [classes][]*callerQueue
	// spare is an empty line for the next caller; may be nil.
	spare *callerQueue
	// calls counts the calls of all proposals, and weight is the sum of theirs.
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

// add adds a proposal, or returns false if its caller has its share. An empty queue accepts any, and
// each queue one without calls: keys must expire in any case.
func (q *queue) add(caller string, p *proposal) bool {
	l, weight := q.callers[caller], p.weight()
	if l == nil {
		if l, q.spare = q.spare, nil; l == nil {
			l = new(callerQueue)
		}
		l.caller = caller
	}
	if !q.empty() && weight > 0 && !share.Fair(int64(l.weight+weight), int64(queuedBytesMax-q.weight-weight)) {
		return false
	}
	c := p.class()
	if len(l.proposals[c]) == 0 {
		if q.callers == nil {
			q.callers = make(map[string]*callerQueue)
		}
		q.callers[caller], q.turns[c] = l, append(q.turns[c], l)
	}
	l.proposals[c] = append(l.proposals[c], p)
	l.weight, q.weight, q.calls = l.weight+weight, q.weight+weight, q.calls+len(p.calls)
	return true
}

// take moves proposals of a class to batch, one of each caller in turn: as many as have no more than most bytes, but at
// least one.
func (q *queue) take(batch []*proposal, c class, most int) []*proposal {
	turns, at := q.turns[c], 0
	for first, bytes := true, 0; at < len(turns); first = false {
		l := turns[at]
		p := l.proposals[c][0]
		if bytes += p.bytes; bytes > most && !first {
			break
		}
		batch = append(batch, p)
		l.proposals[c][0], l.proposals[c] = nil, l.proposals[c][1:]
		l.weight, q.weight, q.calls = l.weight-p.weight(), q.weight-p.weight(), q.calls-len(p.calls)
		switch {
		case len(l.proposals[c]) == 0:
			if at++; len(l.proposals[short])+len(l.proposals[long]) == 0 {
				delete(q.callers, l.caller)
				q.spare = l
			}
		case at < len(turns)-1:
			turns, at = append(turns, l), at+1
		}
	}
	q.turns[c] = slices.Delete(turns, 0, at)
	return batch
}
