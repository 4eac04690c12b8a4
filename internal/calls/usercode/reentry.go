package usercode

import (
	"bytes"
	"context"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate"
)

// A command that waits for another write to its own cluster waits for itself. The function of Update on a follower would not,
// but would repeat that write with each run. Such a write is recognized in three steps of rising cost: a writer runs user code
// in this process; the current goroutine is inside a command or function; it is a writer of that cluster.

// ErrReentry refuses such a write.
var ErrReentry = quorate.Errorf(quorate.CodeInvalid,
	"Do and Update cannot be called inside a command, trigger or Update, which would wait for itself: use DoIn with the same Tx")

// Writer is a goroutine that runs transactions of a guard's cluster.
type Writer struct {
	guard     *Guard
	goroutine string
}

// Writer returns the current goroutine. That takes microseconds, so do not call it while other calls wait.
func (g *Guard) Writer() *Writer { return &Writer{g, goroutineID()} }

// goroutineID returns the number in the first line of a stack trace: "goroutine 7 [running]:".
func goroutineID() string {
	var header [32]byte
	return string(bytes.Fields(header[:runtime.Stack(header[:], false)])[1])
}

// writers is the writers in this process that run user code.
var writers = struct {
	count atomic.Int64
	// mu guards set.
	mu  sync.Mutex
	set map[*Writer]bool
}{set: make(map[*Writer]bool)}

func (w *Writer) begin() {
	writers.mu.Lock()
	defer writers.mu.Unlock()
	writers.set[w] = true
	writers.count.Add(1)
}

func (w *Writer) end() {
	writers.mu.Lock()
	defer writers.mu.Unlock()
	delete(writers.set, w)
	writers.count.Add(-1)
}

// Run calls work, whose writes to the cluster are refused. It must be called on the goroutine of the writer.
func (w *Writer) Run(work func()) {
	w.begin()
	defer w.end()
	AsCommand(work)
}

// BlockWrites notes that, until Supervise returns, all writes of the cluster wait for user code. The goroutine of the Run calls
// it between calls, inside AsCommand.
func (r *Run) BlockWrites() {
	if s := r.supervisor; !s.blocksWrites {
		s.blocksWrites = true
		s.writer.begin()
	}
}

func (s *supervisor) unblockWrites() {
	if s.blocksWrites {
		s.blocksWrites = false
		s.writer.end()
	}
}

// AsCommand calls work with commandAddress on the stack.
//
//go:noinline
func AsCommand(work func()) { work() }

// commandAddress is the return address in AsCommand.
var commandAddress = func() uintptr {
	var caller [1]uintptr
	AsCommand(func() { runtime.Callers(2, caller[:]) })
	return caller[0]
}()

// Join calls work on the goroutine of a writer as a part of the running command, which waits for it. Afterwards the goroutine
// has the profiler labels of ctx, as after pprof.Do.
func (r *Run) Join(ctx context.Context, w *Writer, work func()) {
	defer pprof.SetGoroutineLabels(ctx)
	pprof.SetGoroutineLabels(r.supervisor.labels) // for the stack in the log
	w.Run(work)
}

// InCommand reports whether the current goroutine runs a command or a function of any cluster.
func InCommand() bool {
	if writers.count.Load() == 0 {
		return false
	}
	var frames [128]uintptr
	for skip, count := 2, len(frames); count == len(frames); skip += count {
		count = runtime.Callers(skip, frames[:])
		if slices.Contains(frames[:count], commandAddress) {
			return true
		}
	}
	return false
}

// Reenters reports whether the current goroutine runs a command or a function of the guard's cluster.
func (g *Guard) Reenters() bool {
	if !InCommand() {
		return false
	}
	if g.cluster != nil {
		return ReentersCluster(g.cluster())
	}
	return slices.Contains(enteredGuards(), g)
}

// ReentersCluster is Reenters for the id of a cluster. It is slow: ask InCommand first.
func ReentersCluster(id string) bool {
	return slices.ContainsFunc(enteredGuards(), func(g *Guard) bool { return g.cluster != nil && g.cluster() == id })
}

// enteredGuards returns the guards for which the current goroutine runs user code as a writer.
func enteredGuards() (guards []*Guard) {
	current := goroutineID()
	writers.mu.Lock()
	defer writers.mu.Unlock()
	for w := range writers.set {
		if w.goroutine == current {
			guards = append(guards, w.guard)
		}
	}
	return guards
}
