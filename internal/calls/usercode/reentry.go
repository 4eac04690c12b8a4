package usercode

import (
	"context"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate"
)

// A command that waits for another write to its own cluster waits for itself. Go has no goroutine ids, so such a write is
// recognized in three steps of rising cost: a command of a user runs in this process; the current goroutine is inside a
// command; it has the label of a supervisor of that cluster.

// ErrReentry refuses such a write.
var ErrReentry = quorate.Errorf(quorate.CodeInvalid,
	"Do and Update cannot be called inside a command, trigger or Update, which would wait for itself: call the other command's Apply with the same Tx")

// writers is the supervisors in this process whose commands run user code.
var writers struct {
	count atomic.Int64
	// mu guards list.
	mu   sync.Mutex
	list []*supervisor
}

// BlockWrites notes that, until Supervise returns, all writes of the cluster wait for user code. The goroutine of the Run calls
// it between calls, inside AsCommand.
func (r *Run) BlockWrites() {
	s := r.supervisor
	if s.blocksWrites {
		return
	}
	s.blocksWrites = true
	writers.mu.Lock()
	defer writers.mu.Unlock()
	writers.list = append(writers.list, s)
	writers.count.Add(1)
}

func (s *supervisor) unblockWrites() {
	if !s.blocksWrites {
		return
	}
	s.blocksWrites = false
	writers.mu.Lock()
	defer writers.mu.Unlock()
	writers.list = slices.DeleteFunc(writers.list, func(other *supervisor) bool { return other == s })
	writers.count.Add(-1)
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

// Join calls work as a part of the running command, which waits for it. Afterwards the goroutine has the profiler labels of
// ctx, as after pprof.Do.
func (r *Run) Join(ctx context.Context, work func()) {
	defer pprof.SetGoroutineLabels(ctx)
	pprof.SetGoroutineLabels(r.supervisor.labels)
	AsCommand(work)
}

// InCommand reports whether the current goroutine runs a command of any cluster.
func InCommand() bool {
	if writers.count.Load() == 0 {
		return false
	}
	var stack [128]uintptr
	return slices.Contains(stack[:runtime.Callers(2, stack[:])], commandAddress)
}

// Reenters reports whether the current goroutine runs a command of the guard's cluster.
func (g *Guard) Reenters() bool {
	if !InCommand() {
		return false
	}
	if g.cluster != nil {
		return ReentersCluster(g.cluster())
	}
	return runsCommandOf(func(other *Guard) bool { return other == g })
}

// ReentersCluster reports whether the current goroutine runs a command of a cluster. It is slow: ask InCommand first.
func ReentersCluster(id string) bool {
	return runsCommandOf(func(g *Guard) bool { return g.cluster != nil && g.cluster() == id })
}

func runsCommandOf(wanted func(*Guard) bool) bool {
	writers.mu.Lock()
	list := slices.Clone(writers.list)
	writers.mu.Unlock()
	isAsking := func(stack string) bool { return strings.Contains(stack, "/usercode.runsCommandOf") }
	return slices.ContainsFunc(list, func(s *supervisor) bool {
		return wanted(s.guard) && slices.ContainsFunc(stacksWith(s.marker()), isAsking)
	})
}
