// Package waiting holds the calls that wait on the leader because their operations are blocked, and decides which
// of them runs next.
//
// The package keeps one rule: a call runs again only after a key that it has read was written, or at the time that it
// has named, and calls that are ready run in the order in which they began to wait. Calls with the same operation,
// arguments and rights share a line. If the first one is still blocked, so are the others, so a write costs one run for
// each line that it wakes, however long the line is.
//
// Nothing here is replicated. A caller whose leader is lost joins the room of the next one, and says how long it has
// waited. Package statemachine runs the calls, and package replica brings them here.
package waiting

import (
	"container/heap"
	"iter"
	"slices"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/rangeindex"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
)

const (
	// bytesMax bounds the arguments and reads of all waiters, of which each counts waiterBytesMin at least. So the room
	// holds 32,768: half of the calls that one node may forward at a time.
	bytesMax       = 64 << 20
	waiterBytesMin = 2 << 10
	// triggerRunsMax bounds the runs of a trigger in one entry, so that one which wakes itself does not starve callers.
	// That bound doubles with each entry in a row that has no calls, up to idleDoublingsMax times, so that a backlog needs fewer commits.
	triggerRunsMax   = 4
	idleDoublingsMax = 3
)

// Room holds the waiters of a leader. Only the goroutine that executes an entry calls Begin, NoteCalls, Wake, WakeTwins,
// Next, Block, Pause and End. All other methods are safe for concurrent use.
type Room struct {
	memory *share.Pool
	// sooner gets a value when an entry has ended and Due is not 0.
	sooner chan struct{}

	// mu guards the fields below, all lines, and the fields of waiters that say so.
	mu sync.Mutex
	// arrivals are the waiters that no entry has seen in their current state. Of those, left have been withdrawn since:
	// fewer than half.
	arrivals []*Waiter
	left     int
	// lines has the lines of blocked waiters. Each is either in ready, or asleep with its reads in index.
	lines map[lineKey]*line
	ready readyLines
	index rangeindex.Index[*line]
	// byID has the waiters with a call id that Block has put into a line.
	byID map[twinKey][]*Waiter
	// wakeAt is at most the earliest time that a sleeping line has named; 0 if none has.
	wakeAt logtime.Time
	// paused has the triggers that are asleep although they have work.
	paused []pausedLine
	// idleEntries counts the entries in a row without calls, up to idleDoublingsMax+1.
	idleEntries int
	// entry counts the calls of Begin, and joined the waiters so far.
	entry, joined uint64
	// count is the number of waiters of callers that have no reply yet.
	count int
}

// twinKey is what the attempts of one call have in common: an id belongs to its user.
type twinKey struct {
	login, caller string
	id            quorate.CallID
}

func twinKeyOf(call *quorate.Call) twinKey {
	return twinKey{bridge.Raw(call).Login.Caller(), call.Caller, call.ID}
}

// NewRoom returns a room whose only waiters are triggers. They sleep until the first Begin.
func NewRoom(triggers []quorate.Call) *Room {
	r := &Room{memory: share.NewPool(bytesMax), sooner: make(chan struct{}, 1), lines: make(map[lineKey]*line)}
	r.byID = make(map[twinKey][]*Waiter)
	for _, call := range triggers {
		r.joined++
		r.Block(&Waiter{Call: call, IsTrigger: true, number: r.joined, digest: digestOf(&call)}, Run{})
	}
	return r
}

// Count returns the number of calls that wait.
func (r *Room) Count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count
}

// Sooner returns a channel that gets a value when Due may have become earlier through an entry.
func (r *Room) Sooner() <-chan struct{} { return r.sooner }

// Due returns the log time at which the room needs an entry, which may have passed; 0 if it needs none.
func (r *Room) Due() logtime.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.due()
}

func (r *Room) due() logtime.Time {
	if len(r.ready) > 0 {
		return 1
	}
	due := r.wakeAt
	for _, p := range r.paused {
		due = earlier(due, p.due)
	}
	for _, w := range r.arrivals {
		if w.state == arrived {
			due = earlier(due, max(w.from, 1))
		}
	}
	return due
}

// earlier returns the earlier of two times, of which 0 is never.
func earlier(a, b logtime.Time) logtime.Time {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// Begin begins an entry with a log time. continues is false unless the entry is executed on the state that the last one
// has left: otherwise the waiters may have seen writes that were never committed, or have missed some.
func (r *Room) Begin(now logtime.Time, continues bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entry++
	r.arrivals = slices.DeleteFunc(r.arrivals, func(w *Waiter) bool {
		if w.state == arrived && w.from <= now {
			r.wakeAlone(w)
		}
		return w.state != arrived
	})
	r.left = 0
	r.resume(now, continues)
	if continues && (r.wakeAt == 0 || now < r.wakeAt) {
		return
	}
	r.wakeAt = 0
	for _, l := range r.lines {
		if !continues || l.wakeAt != 0 && l.wakeAt <= now {
			r.wake(l)
		}
		r.wakeAt = earlier(r.wakeAt, l.wakeAt)
	}
}

// NoteCalls takes the number of calls in the entry that has begun.
func (r *Room) NoteCalls(count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case count > 0:
		r.idleEntries = 0
	case r.idleEntries <= idleDoublingsMax:
		r.idleEntries++
	}
}

// Wake makes the lines ready that have read one of the keys.
func (r *Room) Wake(written iter.Seq[[]byte]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.index.IsEmpty() {
		return
	}
	var found []*line
	for key := range written {
		found = r.index.AppendMatches(found[:0], key)
		for _, l := range found {
			r.wake(l)
		}
	}
}

// ReadersOf returns the first waiter of each sleeping line that has read a key.
func (r *Room) ReadersOf(key []byte) (waiters []*Waiter) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.index.AppendMatches(nil, key) {
		waiters = append(waiters, l.waiters[0])
	}
	return waiters
}

// WakeTwins makes the waiters ready that have the user and the id of one of the calls, which have been answered. They
// would get the same answer, but an earlier waiter of their line may be blocked.
func (r *Room) WakeTwins(calls ...quorate.Call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := 0; i < len(calls) && len(r.byID) > 0; i++ {
		key := twinKeyOf(&calls[i])
		twins := r.byID[key]
		delete(r.byID, key)
		for _, w := range twins {
			r.leaveLine(w)
			r.wakeAlone(w)
		}
	}
}

// wakeAlone makes a waiter ready, in a line of its own.
func (r *Room) wakeAlone(w *Waiter) {
	own := &line{position: asleep}
	own.add(w)
	r.wake(own)
}

// wake makes a line ready, unless it is.
func (r *Room) wake(l *line) {
	if l.position != asleep {
		return
	}
	r.forgetReads(l)
	l.readyIn = r.entry
	if first := l.waiters[0]; first.IsTrigger && first.ranIn == r.entry && first.runs >= triggerRunsMax*r.idleFactor() {
		l.readyIn++
	}
	heap.Push(&r.ready, l)
}

func (r *Room) idleFactor() int { return 1 << max(r.idleEntries-1, 0) }

// Lengthen returns for how many runs a trigger from Next may work in this one, and counts them. A trigger that decides the length of its
// runs thereby needs no more of them in an entry without calls than in any other.
func (r *Room) Lengthen(trigger *Waiter) (runs int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	trigger.runs += r.idleFactor() - 1
	return r.idleFactor()
}

func (r *Room) forgetReads(l *line) {
	for _, read := range l.reads {
		r.index.Remove(read)
	}
	l.reads = nil
	l.wakeAt = 0
	if l.charged > 0 {
		r.memory.Return(l.payer, l.charged)
		l.charged = 0
	}
}

// HasReady reports whether Next may return a waiter.
func (r *Room) HasReady() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hasReady()
}

func (r *Room) hasReady() bool { return len(r.ready) > 0 && r.ready[0].readyIn <= r.entry }

// Next returns the waiter that runs next, or nil. last is true if its wait is over, so that it cannot be blocked. The
// caller passes the waiter to Block or Answer.
func (r *Room) Next() (w *Waiter, last bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.hasReady() {
		w = r.ready[0].waiters[0]
		r.leaveLine(w)
		w.state = running
		if w.IsTrigger {
			w.countRun(r.entry)
			return w, false
		}
		if err := w.gone(); err != nil {
			r.answer(w, quorate.Reply{Err: err})
			continue
		}
		return w, w.over
	}
	return nil, false
}

// leaveLine takes a waiter out of its line, and deletes the line if it was the last one.
func (r *Room) leaveLine(w *Waiter) {
	l := w.line
	l.remove(w)
	r.forgetID(w)
	switch {
	case len(l.waiters) > 0 && l.position != asleep:
		heap.Fix(&r.ready, l.position)
	case len(l.waiters) > 0:
	case l.position != asleep:
		heap.Remove(&r.ready, l.position)
	default:
		r.forgetReads(l)
	}
	if len(l.waiters) == 0 && r.lines[l.key] == l {
		delete(r.lines, l.key)
	}
}

func (r *Room) forgetID(w *Waiter) {
	key := twinKeyOf(&w.Call)
	twins := r.byID[key]
	at := slices.Index(twins, w)
	switch {
	case at < 0:
	case len(twins) == 1:
		delete(r.byID, key)
	default:
		r.byID[key] = slices.Delete(twins, at, at+1)
	}
}

// Run is what the result of a blocked run depends on.
type Run struct {
	Reads []Range
	// ReadCaller is true if the operation has asked for its caller.
	ReadCaller bool
	// WakeAt is the time that the operation has named, or 0.
	WakeAt logtime.Time
}

// Range is the keys from Start up to, but not including, End.
type Range = rangeindex.Range

// Block lets a waiter from Next sleep, together with the others of its line.
func (r *Room) Block(w *Waiter, run Run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	excess := w.excessOf(run)
	if !r.keepsWaiting(w, excess) {
		return
	}
	key := lineKey{digest: w.digest}
	if run.ReadCaller {
		key.readCaller, key.caller = true, w.Call.Caller
	}
	l := r.lines[key]
	if l == nil {
		l = &line{key: key, position: asleep}
		r.lines[key] = l
	}
	if l.position != asleep {
		heap.Remove(&r.ready, l.position)
	}
	l.add(w)
	if w.Call.ID != "" {
		id := twinKeyOf(&w.Call)
		r.byID[id] = append(r.byID[id], w)
	}
	r.forgetReads(l)
	l.payer, l.charged = bridge.CallerOf(&w.Call), excess
	for _, read := range run.Reads {
		l.reads = append(l.reads, r.index.Add(read, l))
	}
	l.wakeAt = run.WakeAt
	r.wakeAt = earlier(r.wakeAt, run.WakeAt)
}

// keepsWaiting reports whether a blocked waiter may sleep, and then takes the memory for the excess of its reads.
// Otherwise the waiter has got its reply, or will run a last time.
func (r *Room) keepsWaiting(w *Waiter, excess int64) bool {
	switch {
	case w.withdrawn != nil:
		r.answer(w, quorate.Reply{Err: w.withdrawn})
	case w.over:
		r.arrive(w)
	case excess > 0 && !r.memory.Take(bridge.CallerOf(&w.Call), excess):
		r.answer(w, quorate.Reply{Err: r.overloaded()})
	default:
		return true
	}
	return false
}

// End ends an entry.
func (r *Room) End() {
	if r.Due() == 0 {
		return
	}
	select {
	case r.sooner <- struct{}{}:
	default:
	}
}
