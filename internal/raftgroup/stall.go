package raftgroup

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
)

// raft sends heartbeats from goroutines that never touch the disk (replication.go: heartbeat). So a
// leader whose disk hangs without an error would lead forever and commit nothing, and such a follower
// would count as one that is there. While its disk hangs, a node therefore sends and answers no RPC of
// raft, and the others go on as if it were cut off.
//
// The node does not stop, as it does after an error: nothing is lost, and disks that several nodes
// share hang together.

// stallTimeouts is after how many election timeouts a write counts as hanging. By default the calls
// that wait for it have reached their deadline then.
const stallTimeouts = 5

var errStalled = quorate.Errorf(quorate.CodeUnavailable, "the disk of the node hangs")

// Stall knows whether the disk hangs. The zero value says that it does not.
type Stall struct {
	appending, merging step
	stalled            atomic.Bool
}

// step is something that one goroutine does again and again, and that waits for the disk.
type step struct {
	// edges counts beginnings and ends, so it is odd during a step.
	edges atomic.Uint64
	// seen is edges at the last look, and same the number of looks in a row that saw the same step.
	// Looks are counted, and not time, so that a process that was paused does not blame its disk.
	seen uint64
	same int
}

func (s *step) begin() { s.edges.Add(1) }
func (s *step) end()   { s.edges.Add(1) }

// look returns how many looks before this one have seen the step that is under way.
func (s *step) look() int {
	edges := s.edges.Load()
	if s.same++; edges != s.seen || edges%2 == 0 {
		s.seen, s.same = edges, 0
	}
	return s.same
}

// Err returns an error while the disk hangs.
func (s *Stall) Err() error {
	if s.stalled.Load() {
		return errStalled
	}
	return nil
}

// watch keeps Err up to date until ctx ends.
func (s *Stall) watch(ctx context.Context, electionTimeout time.Duration, log *slog.Logger) {
	ticker := time.NewTicker(electionTimeout)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		stalled := max(s.appending.look(), s.merging.look()) >= stallTimeouts
		switch was := s.stalled.Swap(stalled); {
		case stalled && !was:
			log.Error("the disk hangs: this node takes no part in the cluster until it answers", "silent", (stallTimeouts * electionTimeout).String())
		case was && !stalled:
			log.Info("the disk answers again")
		}
	}
}
