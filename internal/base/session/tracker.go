package session

import (
	"crypto/rand"
	"sync"

	"github.com/quorate/quorate/internal/base/invariant"
)

// Span is how many answered calls of a session may wait for a slower call before them. The cluster
// cannot drop their replies until then, so later calls get a new session. A closed session leaves
// two keys for an hour, which makes 22,000 at 50,000 calls a second if one call is always slow.
const Span = 16 << 10

// Tracker gives numbers to calls, and tracks which calls have their replies. It is safe for
// concurrent use. The zero value is ready for a client.
type Tracker struct {
	// Prefix begins the name of each session. It must not change after the first call.
	Prefix string

	// mu guards the fields below, and the fields of the sessions.
	mu sync.Mutex
	// current is the session of new calls; nil if the next call begins a session.
	current *session
	// retired are sessions that get no more calls, have none in flight, and are yet to be closed.
	retired []*session
	// closing is set from the moment that End asks for CloseRetired until CloseRetired ends.
	closing bool
}

// session is a sequence of calls whose ids are numbers under one name.
type session struct {
	name string
	// next is the number of the next call.
	next uint64
	// ackedBelow is the lowest number whose caller has no reply yet. An attempt that was given up
	// may reach a node later. It is refused there, and its caller was told the outcome before.
	// Invariant: 1 <= announced <= ackedBelow <= next.
	ackedBelow uint64
	// announced is ackedBelow as the last call carried it. The cluster knows it unless that call
	// was a query, which is not in the log.
	announced uint64
	// pending is the number of calls without a reply.
	pending uint64
	// acked holds ranges of answered calls above ackedBelow: first number to the one after the
	// last. It is nil in a session that gets no more calls, which is closed as a whole.
	acked map[uint64]uint64
}

// Range is consecutive numbers in a session. The zero value is empty.
type Range struct {
	// AckedBelow is the acknowledgment that the calls carry: all calls of the session with a lower
	// number have their replies.
	AckedBelow uint64

	session    *session
	first, end uint64 // end is exclusive
}

// ID returns the id of the call at an index of the range, counted from 0.
func (r Range) ID(index int) string { return ID(r.session.name, r.first+uint64(index)) }

// Begin returns numbers for n calls. The caller must pass the range to End.
func (t *Tracker) Begin(n int) Range {
	if n == 0 {
		return Range{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.open()
	first := s.next
	s.next += uint64(n)
	s.pending += uint64(n)
	s.announced = s.ackedBelow
	return Range{AckedBelow: s.ackedBelow, session: s, first: first, end: s.next}
}

// open returns the session for new calls.
func (t *Tracker) open() *session {
	if s := t.current; s != nil {
		if s.next-s.ackedBelow-s.pending < Span {
			return s
		}
		s.acked = nil
	}
	t.current = &session{name: t.Prefix + rand.Text(), next: 1, ackedBelow: 1, announced: 1, acked: make(map[uint64]uint64)}
	return t.current
}

// End notes that the calls of a range have their replies. If it returns true, the caller must run
// CloseRetired in the background: there is a session to close, and no goroutine does it yet.
func (t *Tracker) End(r Range) (closeRetired bool) {
	if r.session == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r.session.ack(r.first, r.end)
	if !t.isRetired(r.session) {
		return false
	}
	closeRetired = !t.closing
	t.retire(r.session)
	return closeRetired
}

// ack notes that the callers of a range of calls have their replies.
func (s *session) ack(first, end uint64) {
	invariant.Must(s.pending >= end-first, "no call is answered twice")
	s.pending -= end - first
	switch {
	case s.pending == 0:
		s.ackedBelow = s.next
		clear(s.acked)
		return
	case s.acked == nil:
		return
	case first != s.ackedBelow:
		s.acked[first] = end
		return
	}
	s.ackedBelow = end
	for {
		end, ok := s.acked[s.ackedBelow]
		if !ok {
			return
		}
		delete(s.acked, s.ackedBelow)
		s.ackedBelow = end
	}
}
