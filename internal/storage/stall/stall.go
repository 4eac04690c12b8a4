// Package stall measures how long a node waits for its disk, and decides whether the disk hangs. Package raftgroup acts on that.
//
// The tests with disks that hang need whole nodes, and are in node/stall_hanging_disk_test.go:
//
//	go test ./node -run 'TestNode_(DiskHangs|ReadHangs|AllDisksHang|LongAppend)_'
package stall

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
)

// raft sends heartbeats from goroutines that never touch the disk (replication.go: heartbeat). So a
// leader whose disk hangs without an error would lead forever and commit nothing, and such a follower
// would count as one that is there. While its disk hangs, a node therefore sends and answers no RPC of
// raft, and the others continue as if it were cut off. Usually a leader has handed over before: see raftgroup/placement.go.
//
// The node does not stop, as it does after an error: nothing is lost, and disks that several nodes
// share hang together.

const (
	// ChecksPerTimeout is how often a group checks its own progress in an election timeout. Checks are
	// counted, and not time, so that a process that was paused does not blame its disk.
	ChecksPerTimeout = 4
	// HangTimeouts is after how many election timeouts a wait counts as hanging. By default the calls
	// behind it have reached their deadline then.
	HangTimeouts = 5
	// recentChecks is for how many checks a slow operation is remembered: four election timeouts.
	recentChecks = 4 * ChecksPerTimeout
)

var errStalled = quorate.Errorf(quorate.CodeUnavailable, "the node's disk is not responding")

// Watchdog knows how long the node waits for its disk, and whether the disk hangs. The zero value says that it does not.
type Watchdog struct {
	// Appending is the appends to the log, and IO its other syncs and all reads. Merging is the changes of the state, which
	// are also slow on a healthy disk while compactions lag.
	Appending, IO, Merging Operations
	stalled                atomic.Bool
	// lastEntry is the end of the log at the last check. Only Check uses it.
	lastEntry uint64

	// mu guards the fields below.
	mu sync.Mutex
	// delays has the longest wait of IO that each of the recent checks saw, and next is the oldest of them.
	delays [recentChecks]time.Duration
	next   int
	// merge is how long the merge in progress had lasted at the last check.
	merge time.Duration
}

// Err returns an error while the disk hangs.
func (s *Watchdog) Err() error {
	if s.stalled.Load() {
		return errStalled
	}
	return nil
}

// Check brings the Watchdog up to date. It is called at each interval, by one goroutine. The part of a wait that
// a lack of processor time explains is not held against the disk.
func (s *Watchdog) Check(interval, explained time.Duration, lastEntry uint64, log *slog.Logger) {
	if lastEntry != s.lastEntry { // an append that fills several segments advances with each
		s.lastEntry, s.Appending.checks = lastEntry, 0
	}
	io := time.Duration(max(s.Appending.check(), s.IO.check())) * interval
	merge := time.Duration(s.Merging.check()) * interval
	ended := time.Duration(max(s.Appending.longest.Swap(0), s.IO.longest.Swap(0)))

	s.mu.Lock()
	s.delays[s.next] = max(io, ended) - explained
	s.next = (s.next + 1) % recentChecks
	s.merge = merge
	s.mu.Unlock()

	limit := HangTimeouts * ChecksPerTimeout * interval
	stalled := max(io, merge) >= limit
	was := s.stalled.Swap(stalled)
	switch {
	case stalled && !was:
		log.Error("the disk is not responding: this node does not participate in the cluster until the disk responds", "silent", limit.String())
	case was && !stalled:
		log.Info("the disk is responding again")
	}
}

// Sustained returns the longest recent wait for the disk if at least an election timeout's worth of the recent checks
// saw one of least or more. Otherwise it returns 0.
func (s *Watchdog) Sustained(least time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	slow := 0
	for _, delay := range s.delays {
		if delay >= least {
			slow++
		}
	}
	if slow < ChecksPerTimeout {
		return 0
	}
	return slices.Max(s.delays[:])
}

// Worst returns the longest recent wait for the disk, however rare.
func (s *Watchdog) Worst() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(slices.Max(s.delays[:]), s.merge, time.Duration(max(s.Appending.longest.Load(), s.IO.longest.Load())))
}

// Operations follows operations that may run concurrently, without a lock or an allocation. Each is counted in one of two
// halves. New ones go to the other half only after that has drained, so an operation that hangs stays in the old one.
type Operations struct {
	// current is the half of new operations, and running counts the operations of each half.
	current atomic.Uint32
	running [2]atomic.Int32
	// longest is the duration of the longest operation that has ended since it was reset.
	longest atomic.Int64
	// checks is how many checks in a row have found an operation in the old half. Only check uses it.
	checks int
}

// Operation is an operation in progress.
type Operation struct {
	of    *Operations
	half  uint32
	began time.Time
}

// Begin records the start of an operation.
func (w *Operations) Begin() Operation {
	half := w.current.Load()
	w.running[half].Add(1)
	return Operation{w, half, time.Now()}
}

// End records the end of the operation.
func (w Operation) End() {
	took := int64(time.Since(w.began))
	for longest := w.of.longest.Load(); took > longest && !w.of.longest.CompareAndSwap(longest, took); {
		longest = w.of.longest.Load()
	}
	w.of.running[w.half].Add(-1)
}

// check returns for how many intervals between checks an operation has been running at least.
func (w *Operations) check() int {
	old := 1 - w.current.Load()
	if w.running[old].Load() > 0 {
		w.checks++
	} else {
		w.checks = 0
		w.current.Store(old)
	}
	return w.checks
}
