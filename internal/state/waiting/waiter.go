package waiting

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/rangeindex"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
)

// Waiter is a call in a room.
type Waiter struct {
	Call quorate.Call
	// IsTrigger is true for a trigger of the service. It has no caller, gets no reply and never leaves.
	IsTrigger bool

	reply chan quorate.Reply
	gone  func() error
	// since and number give the order of waiters. For a trigger since is zero, so it runs before all callers.
	since  time.Time
	number uint64
	// from is the log time from which the call may run.
	from      logtime.Time
	digest    [sha256.Size]byte
	callBytes int

	// The fields below are guarded by mu of the Room.

	state state
	line  *line // only in the state inLine
	// over is set when the wait has run out, and withdrawn when the caller has left during a run.
	over      bool
	withdrawn error
	// runs counts the runs of a trigger in the entry ranIn.
	runs  int
	ranIn uint64
}

// state is where a waiter is.
type state uint8

const (
	arrived  state = iota // in Room.arrivals
	inLine                // ready or asleep
	running               // from Next until Block, or until the outcome of its entry is known
	answered              // it has left the room
)

// Join adds a call that has waited for some time elsewhere. It runs first in an entry whose log time is at least
// from. Before each run, gone returns why the call must have no effect, or nil; it must not block.
func (r *Room) Join(call quorate.Call, waited time.Duration, from logtime.Time, gone func() error) (*Waiter, error) {
	raw := bridge.Raw(&call)
	raw.Args = slices.Clone(raw.Args) // the caller may leave during a run, and reuse its memory
	for i := range raw.Args {
		raw.Args[i] = slices.Clone(raw.Args[i])
	}
	w := &Waiter{
		Call: call, reply: make(chan quorate.Reply, 1), gone: gone, from: from, digest: digestOf(&call), callBytes: entry.CallSize(&call),
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.memory.Take(bridge.CallerOf(&w.Call), w.charged()) {
		return nil, r.overloaded()
	}
	r.joined++
	r.count++
	w.since, w.number = time.Now().Add(-waited), r.joined
	r.arrive(w)
	return w, nil
}

// digestOf returns a hash of all that an operation can see of a call, except its caller.
func digestOf(call *quorate.Call) (digest [sha256.Size]byte) {
	hash := sha256.New()
	write := func(part []byte) {
		length := uint64(len(part))
		if part != nil { // an argument that is left out differs from an empty one
			length++
		}
		hash.Write(binary.AppendUvarint(nil, length))
		hash.Write(part)
	}
	write([]byte(bridge.QualifiedName(call)))
	write([]byte(bridge.Raw(call).Login))
	for _, arg := range bridge.Raw(call).Args {
		write(arg)
	}
	hash.Sum(digest[:0])
	return digest
}

func (r *Room) arrive(w *Waiter) {
	w.state = arrived
	r.arrivals = append(r.arrivals, w)
}

// charged returns what a waiter holds of the memory of the room.
func (w *Waiter) charged() int64 { return int64(max(w.callBytes, waiterBytesMin)) }

// excessOf returns the memory that the reads of a run need beyond what the waiter holds. Those of a trigger are free.
func (w *Waiter) excessOf(run Run) int64 {
	if w.IsTrigger {
		return 0
	}
	size := w.callBytes
	for _, read := range run.Reads {
		size += rangeindex.NodeBytes + len(read.Start) + len(read.End)
	}
	return max(int64(size)-w.charged(), 0)
}

func (r *Room) overloaded() error {
	return quorate.Errorf(quorate.CodeOverloaded, "too many blocked calls are waiting (%d), and this caller has used up its share; try again later", r.count)
}

// Reply returns the channel that gets the one reply to a waiter.
func (w *Waiter) Reply() <-chan quorate.Reply { return w.reply }

// EndWait makes the next run of a waiter its last one, in the next entry.
func (r *Room) EndWait(w *Waiter) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w.over = true
	if w.state == inLine {
		r.leaveLine(w)
		r.arrive(w)
	}
}

// Withdraw answers a waiter with an error. If the waiter is running, that happens only if it is blocked again.
func (r *Room) Withdraw(w *Waiter, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch w.state {
	case inLine:
		r.leaveLine(w)
		r.answer(w, quorate.Reply{Err: err})
	case arrived:
		r.answer(w, quorate.Reply{Err: err})
		r.noteLeft()
	case running:
		w.withdrawn = err
	}
}

// noteLeft counts an arrival that was withdrawn. The next entry would drop it, but there may be none.
func (r *Room) noteLeft() {
	r.left++
	if 2*r.left >= len(r.arrivals) {
		r.arrivals = slices.DeleteFunc(r.arrivals, func(w *Waiter) bool { return w.state != arrived })
		r.left = 0
	}
}

// Answer gives a waiter from Next its reply, once the outcome of its entry is known.
func (r *Room) Answer(w *Waiter, reply quorate.Reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answer(w, reply)
}

func (r *Room) answer(w *Waiter, reply quorate.Reply) {
	w.state = answered
	r.count--
	r.memory.Return(bridge.CallerOf(&w.Call), w.charged())
	w.reply <- reply
}

func (w *Waiter) countRun(entry uint64) {
	if w.ranIn != entry {
		w.ranIn, w.runs = entry, 0
	}
	w.runs++
}
