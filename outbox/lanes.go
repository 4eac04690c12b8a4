package outbox

import (
	"container/heap"
	"container/list"
	"time"

	"github.com/quorate/quorate/internal/core"
)

// The lanes take at most lanesBytesMax, of which each counts laneBytes beside its key: some 230,000 lanes with keys of 32 bytes. The
// errors of failed lanes may take as much again. Further keys wait in the table.
const (
	lanesBytesMax = 64 << 20
	laneBytes     = 256
)

// lane is a key that may have messages. It is either ready, or waits for a retry, or is taken for an attempt.
type lane struct {
	key string
	// attempt is nil unless the first message is being sent or deleted. grown is set if a message was stored since it was read.
	attempt *attempt
	grown   bool
	// failure is nil unless the last attempt has failed.
	failure *failure
}

// failure describes the failed attempts for one message.
type failure struct {
	core.FailedRow // its Key is empty until the status needs it
	at             position
	retryAt        time.Time
	// inRetries is its index in lanes.retries, or -1. inFailed is its element of lanes.failed.
	inRetries int
	inFailed  *list.Element
}

// lanes decides which key is next. It does no I/O.
type lanes struct {
	byKey map[string]*lane
	bytes int
	// ready has the lanes whose first message is due, in the order in which they have become so.
	ready []*lane
	// retries has the lanes that wait for a retry, and failed each *failure, the oldest first.
	retries retryHeap
	failed  list.List
	// failedAttempts counts the attempts that have failed since the last report.
	failedAttempts uint64
}

func newLanes() *lanes { return &lanes{byKey: make(map[string]*lane)} }

func (s *lanes) isFull() bool   { return s.bytes >= lanesBytesMax }
func (s *lanes) hasReady() bool { return len(s.ready) > 0 }

// noteChanges takes a page of the watch. A change may be older than what was read since, so it never removes a lane.
func (s *lanes) noteChanges(changes []core.ChangedKey) {
	for _, c := range changes {
		at := c.Key.(*position)
		switch l := s.byKey[at.Key]; {
		case l == nil && !c.Deleted:
			l = &lane{key: at.Key}
			s.byKey[l.key] = l
			s.bytes += laneBytes + len(l.key)
			s.ready = append(s.ready, l)
		case l == nil:
		case l.attempt != nil && !c.Deleted:
			l.grown = true
		case l.attempt != nil && l.attempt.at.ID == at.ID:
			l.attempt.dropped.Store(true)
		case l.failure != nil && l.failure.inRetries >= 0 && l.failure.at.ID == at.ID: // an operator has corrected or deleted the message
			heap.Remove(&s.retries, l.failure.inRetries)
			s.ready = append(s.ready, l)
		}
	}
}

func (s *lanes) takeReady() *lane {
	l := s.ready[0]
	s.ready[0], s.ready = nil, s.ready[1:]
	return l
}

// nextRetry returns the time of the lane that takeRetry would return.
func (s *lanes) nextRetry() (at time.Time, found bool) {
	if len(s.retries) == 0 {
		return at, false
	}
	return s.retries[0].failure.retryAt, true
}

func (s *lanes) takeRetry() *lane { return heap.Pop(&s.retries).(*lane) }

// putBack returns a lane that was taken.
func (s *lanes) putBack(l *lane) {
	if l.failure != nil {
		heap.Push(&s.retries, l)
	} else {
		s.ready = append(s.ready, l)
	}
}

// begin notes the attempt for which a lane was taken.
func (s *lanes) begin(a *attempt) {
	l := a.lane
	l.attempt, l.grown = a, false
	if l.failure != nil && l.failure.at.ID != a.at.ID {
		s.clearFailure(l)
	}
}

// advance ends an attempt whose message is gone. more is true if another one followed it when it was read.
func (s *lanes) advance(l *lane, more bool) {
	l.attempt = nil
	s.clearFailure(l)
	if more || l.grown {
		s.putBack(l)
	} else {
		s.remove(l) // the watch has yet to show any message that was stored after the read
	}
}

// remove forgets a lane that was taken.
func (s *lanes) remove(l *lane) {
	s.clearFailure(l)
	delete(s.byKey, l.key)
	s.bytes -= laneBytes + len(l.key)
}

// fail ends an attempt that has failed.
func (s *lanes) fail(a *attempt) {
	s.noteFailure(a, a.Err)
	a.lane.attempt = nil
	s.putBack(a.lane)
}

func (s *lanes) noteFailure(a *attempt, err error) {
	l, now := a.lane, time.Now()
	if l.failure == nil {
		l.failure = &failure{at: a.at, Since: now, inRetries: -1}
		l.failure.inFailed = s.failed.PushBack(l.failure)
	}
	f := l.failure
	f.Failures++
	f.Error, f.retryAt = core.RowError(err), now.Add(core.RowRetries.After(f.Failures))
	s.failedAttempts++
}

func (s *lanes) clearFailure(l *lane) {
	if l.failure != nil {
		s.failed.Remove(l.failure.inFailed)
		l.failure = nil
	}
}

// failedRows returns the next report.
func (s *lanes) failedRows(q *queue) core.FailedRows {
	rows := core.FailedRows{Table: q.name, Count: uint64(s.failed.Len()), Attempts: s.failedAttempts}
	s.failedAttempts = 0
	for e := s.failed.Front(); e != nil && len(rows.Named) < core.NamedRowsMax; e = e.Next() {
		f := e.Value.(*failure)
		if f.Key == "" {
			f.Key = q.table.KeyText(q.slotAt(f.at))
		}
		rows.Named = append(rows.Named, f.FailedRow)
	}
	return rows
}

// retryHeap implements heap.Interface, by the times of the retries.
type retryHeap []*lane

// Len implements heap.Interface.
func (h retryHeap) Len() int { return len(h) }

// Less implements heap.Interface.
func (h retryHeap) Less(i, j int) bool { return h[i].failure.retryAt.Before(h[j].failure.retryAt) }

// Swap implements heap.Interface.
func (h retryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].failure.inRetries, h[j].failure.inRetries = i, j
}

// Push implements heap.Interface.
func (h *retryHeap) Push(x any) {
	l := x.(*lane)
	l.failure.inRetries = len(*h)
	*h = append(*h, l)
}

// Pop implements heap.Interface.
func (h *retryHeap) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	l.failure.inRetries = -1
	return l
}
