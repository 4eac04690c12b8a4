package raftgroup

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
// raft, and the others go on as if it were cut off. Usually a leader has handed over before: see placement.
//
// The node does not stop, as it does after an error: nothing is lost, and disks that several nodes
// share hang together.

const (
	// looksPerTimeout is how often a group looks at its own progress in an election timeout. Looks are
	// counted, and not time, so that a process that was paused does not blame its disk.
	looksPerTimeout = 4
	// stallTimeouts is after how many election timeouts a wait counts as hanging. By default the calls
	// behind it have reached their deadline then.
	stallTimeouts = 5
	// recentLooks is for how many looks a slow operation is remembered: four election timeouts.
	recentLooks = 4 * looksPerTimeout
)

var errStalled = quorate.Errorf(quorate.CodeUnavailable, "the node's disk is not responding")

// Stall knows how long the node waits for its disk, and whether the disk hangs. The zero value says that it does not.
type Stall struct {
	// appending is the appends to the log, and io its other syncs and all reads. merging is the changes of the state, which
	// are also slow on a healthy disk while compactions lag.
	appending, io, merging waits
	stalled                atomic.Bool
	// lastEntry is the end of the log at the last look. Only look uses it.
	lastEntry uint64

	// mu guards the fields below.
	mu sync.Mutex
	// delays has the longest wait of io that each of the recent looks saw, and next is the oldest of them.
	delays [recentLooks]time.Duration
	next   int
	// merge is how long the merge in progress had lasted at the last look.
	merge time.Duration
}

// Err returns an error while the disk hangs.
func (s *Stall) Err() error {
	if s.stalled.Load() {
		return errStalled
	}
	return nil
}

// look brings the Stall up to date. It is called at each interval, by one goroutine. The part of a wait that
// a lack of processor time explains is not held against the disk.
func (s *Stall) look(interval, explained time.Duration, lastEntry uint64, log *slog.Logger) {
	if lastEntry != s.lastEntry { // an append that fills several segments advances with each
		s.lastEntry, s.appending.looks = lastEntry, 0
	}
	io := time.Duration(max(s.appending.look(), s.io.look())) * interval
	merge := time.Duration(s.merging.look()) * interval
	ended := time.Duration(max(s.appending.longest.Swap(0), s.io.longest.Swap(0)))

	s.mu.Lock()
	s.delays[s.next] = max(io, ended) - explained
	s.next = (s.next + 1) % recentLooks
	s.merge = merge
	s.mu.Unlock()

	limit := stallTimeouts * looksPerTimeout * interval
	stalled := max(io, merge) >= limit
	was := s.stalled.Swap(stalled)
	switch {
	case stalled && !was:
		log.Error("the disk is not responding: this node does not participate in the cluster until the disk responds", "silent", limit.String())
	case was && !stalled:
		log.Info("the disk is responding again")
	}
}

// lasting returns the longest recent wait for the disk if at least an election timeout's worth of the recent looks
// saw one of least or more. Otherwise it returns 0.
func (s *Stall) lasting(least time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	slow := 0
	for _, delay := range s.delays {
		if delay >= least {
			slow++
		}
	}
	if slow < looksPerTimeout {
		return 0
	}
	return slices.Max(s.delays[:])
}

// worst returns the longest recent wait for the disk, however rare.
func (s *Stall) worst() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(slices.Max(s.delays[:]), s.merge, time.Duration(max(s.appending.longest.Load(), s.io.longest.Load())))
}

// waits follows operations that may run concurrently, without a lock or an allocation. Each is counted in one of two
// halves. New ones go to the other half only after that has drained, so an operation that hangs stays in the old one.
type waits struct {
	// current is the half of new operations, and running counts the operations of each half.
	current atomic.Uint32
	running [2]atomic.Int32
	// longest is the duration of the longest operation that has ended since it was reset.
	longest atomic.Int64
	// looks is how many looks in a row have found an operation in the old half. Only look uses it.
	looks int
}

// wait is an operation in progress.
type wait struct {
	of    *waits
	half  uint32
	began time.Time
}

func (w *waits) begin() wait {
	half := w.current.Load()
	w.running[half].Add(1)
	return wait{w, half, time.Now()}
}

func (w wait) end() {
	took := int64(time.Since(w.began))
	for longest := w.of.longest.Load(); took > longest && !w.of.longest.CompareAndSwap(longest, took); {
		longest = w.of.longest.Load()
	}
	w.of.running[w.half].Add(-1)
}

// look returns for how many intervals between looks an operation has been running at least.
func (w *waits) look() int {
	old := 1 - w.current.Load()
	if w.running[old].Load() > 0 {
		w.looks++
	} else {
		w.looks = 0
		w.current.Store(old)
	}
	return w.looks
}
