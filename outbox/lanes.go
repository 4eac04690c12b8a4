package outbox

import (
	"container/heap"
	"container/list"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/core"
)

const (
	// The lanes take at most lanesBytesMax, of which each counts laneBytes beside its key: some 230,000 lanes with keys of 32 bytes. The
	// errors of failed lanes may take as much again. Further keys wait in the table.
	lanesBytesMax = 64 << 20
	laneBytes     = 256
	// A lane knows the row keys of up to knownMax messages, because a scan takes as long as several lookups. While all lanes together
	// know knownBytesMax, some 300,000 row keys, each learns only the one that it needs. A row key counts knownBytes beside its length.
	knownMax      = 64
	knownBytesMax = 32 << 20
	knownBytes    = 32
)

// lane is a key that may have messages. It is either ready, or waits for a retry, or is taken for an attempt.
type lane struct {
	key string
	// known has row keys in order. It may name messages that are gone, but lacks none before its last, apart from those that the
	// watch has yet to show. The same holds for the messages after its last, unless hasMore is set.
	known   []string
	hasMore bool
	// attempt is nil unless the first message is being sent or deleted.
	attempt *attempt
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
	// bytes is the size of the lanes, and knownSize the size of their row keys.
	bytes, knownSize int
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

// noteChanges takes a page of the watch. A change may be older than what was read since, so it never removes a lane or a row key.
func (s *lanes) noteChanges(changes []core.ChangedKey) {
	for _, c := range changes {
		at := c.Key.(*position)
		l := s.byKey[at.Key]
		switch {
		case l == nil && c.Deleted:
			continue
		case l == nil:
			l = &lane{key: at.Key}
			s.byKey[l.key] = l
			s.bytes += laneBytes + len(l.key)
			s.ready = append(s.ready, l)
		case l.attempt != nil && l.attempt.rowKey == c.RowKey:
			l.attempt.changed.Store(true)
			l.attempt.dropped = l.attempt.dropped || c.Deleted
		case l.failure != nil && l.failure.inRetries >= 0 && l.failure.at.ID == at.ID: // an operator has corrected or deleted the message
			heap.Remove(&s.retries, l.failure.inRetries)
			s.ready = append(s.ready, l)
		}
		if !c.Deleted {
			s.learn(l, c.RowKey)
		}
	}
}

// learn adds the row key of a message to its lane.
func (s *lanes) learn(l *lane, rowKey string) {
	i, found := slices.BinarySearch(l.known, rowKey)
	if found || i == len(l.known) && l.hasMore { // unknown messages may precede it, and the scan for those finds it too
		return
	}
	l.known = slices.Insert(l.known, i, rowKey)
	s.knownSize += sizeOfKnown(rowKey)
	if last := len(l.known) - 1; last == knownMax || s.knownSize > knownBytesMax {
		s.knownSize -= sizeOfKnown(l.known[last])
		l.known, l.hasMore = slices.Delete(l.known, last, last+1), true
	}
}

// scanLimit returns for how many row keys a lane that knows none may scan.
func (s *lanes) scanLimit() int {
	if s.knownSize >= knownBytesMax {
		return 1
	}
	return knownMax
}

// noteScan gives its first row keys to a lane that knows none. The scan is newer than each change so far.
func (s *lanes) noteScan(l *lane, rowKeys []string, hasMore bool) {
	l.known, l.hasMore = rowKeys, hasMore
	s.knownSize += sizeOfKnown(rowKeys...)
}

// forget removes a row key whose message is gone. If an operator restores the message, the watch will show it.
func (s *lanes) forget(l *lane, rowKey string) {
	if i, found := slices.BinarySearch(l.known, rowKey); found {
		l.known = slices.Delete(l.known, i, i+1)
		s.knownSize -= sizeOfKnown(rowKey)
	}
}

// distrust makes a lane scan for its messages again.
func (s *lanes) distrust(l *lane) {
	s.knownSize -= sizeOfKnown(l.known...)
	l.known, l.hasMore = nil, true
}

func sizeOfKnown(rowKeys ...string) (bytes int) {
	for _, rowKey := range rowKeys {
		bytes += knownBytes + len(rowKey)
	}
	return bytes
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
	l.attempt = a
	if l.failure != nil && l.failure.at.ID != a.at.ID {
		s.clearFailure(l)
	}
}

// advance returns a lane that was taken, and whose first message is gone or must be read again.
func (s *lanes) advance(l *lane) {
	l.attempt = nil
	s.clearFailure(l)
	if len(l.known) > 0 || l.hasMore {
		s.putBack(l)
		return
	}
	delete(s.byKey, l.key) // the watch has yet to show any further message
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
