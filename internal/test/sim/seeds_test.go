package sim_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/internal/test/testkit"
)

var (
	idleFlag     = flag.Bool("idle", false, "run only seeds whose plan has idle periods")
	membersFlag  = flag.Bool("members", false, "run only seeds in whose plan the members change")
	levelsFlag   = flag.Bool("levels", false, "run only seeds in whose plan the cluster is upgraded")
	ailingFlag   = flag.Bool("ailing", false, "run only seeds whose plan has a lasting fault")
	checkFlag    = flag.String("check", "", "continue after a failed seed until the check of this name fails")
	failuresFlag = flag.String("failures", filepath.Join(os.TempDir(), "quorate-sim"), "directory for the files of failed seeds")
)

// Without -seeds or -duration, a run has a fixed number of seeds.
const seedsSmall, seedsFull = 3, 20

// seedsMany is how many seeds from 1 on have every kind of fault. The step sim runs as many.
const seedsMany = 100

// seedQueue returns seeds until it is time to stop.
type seedQueue struct {
	mu     sync.Mutex
	next   uint64
	skip   func(seed uint64) bool // may be nil
	left   int                    // -1: no limit
	end    time.Time              // zero: no time limit
	failed bool
}

// newSeedQueue returns the seeds that the flags ask for, or else count seeds.
func newSeedQueue(t *testing.T, count int) *seedQueue {
	s := &seedQueue{next: seeds.First(t), left: cmp.Or(int(seeds.Count()), count)}
	if seeds.Duration() > 0 {
		s.left, s.end = -1, time.Now().Add(seeds.Duration())
	}
	return s
}

// take returns the next seed, or false if there is none.
func (s *seedQueue) take() (uint64, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left == 0 || s.failed || !s.end.IsZero() && time.Now().After(s.end) {
		return 0, false
	}
	if s.left > 0 {
		s.left--
	}
	for s.skip != nil && s.skip(s.next) {
		s.next++
	}
	seed := s.next
	s.next++
	return seed, true
}

// isSelected reports whether a plan has what the flags ask for.
func isSelected(p plan.Plan) bool {
	return (!*idleFlag || p.IdlePeriods != nil) && (!*membersFlag || p.Members) && (!*levelsFlag || p.Levels) && (!*ailingFlag || p.Ailing)
}

// stop ends the queue after a failure.
func (s *seedQueue) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed = true
}

// slowSeed is the real time after which a running seed is reported: virtual time may be standing
// still.
const slowSeed = 2 * time.Minute

// drain runs each seed as a subtest, on all processors.
func (s *seedQueue) drain(t *testing.T, run func(t *testing.T, seed uint64)) {
	t.Logf("seeds from %d on", s.next)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for seed, ok := s.take(); ok; seed, ok = s.take() {
				t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) { run(t, seed) })
			}
		})
	}
	workers.Wait()
}

func TestSeeds(t *testing.T) {
	queue := newSeedQueue(t, testkit.Size(seedsSmall, seedsFull))
	queue.skip = func(seed uint64) bool { return !isSelected(plan.NewCore(seed)) }
	began, total := time.Now(), world.NewStats()
	queue.drain(t, func(t *testing.T, seed uint64) {
		slow := time.AfterFunc(slowSeed, func() { fmt.Printf("seed %d is still running after %v\n", seed, slowSeed) })
		defer slow.Stop()
		r := run(t, seed)
		total.Add(r.sim.Stats)
		if len(r.sim.Findings()) > 0 {
			t.Error(r.report(*failuresFlag))
		}
		if slices.ContainsFunc(r.sim.Findings(), func(f world.Finding) bool { return *checkFlag == "" || f.Check == *checkFlag }) {
			queue.stop()
		}
	})
	t.Log(total.Summary(time.Since(began)))
	fixed := seeds.First(t) == 1 && !*idleFlag && !*membersFlag && !*levelsFlag && !*ailingFlag
	if (total.Runs >= seedsMany || total.Runs >= seedsFull && fixed) && !*idleFlag && total.Answered < answeredMean*total.Runs && !t.Failed() {
		t.Errorf("only %d operations were answered in %d seeds", total.Answered, total.Runs)
	}
	if total.Runs >= seedsMany && fixed && !t.Failed() {
		for _, k := range plan.Kinds {
			if total.Faults[k] == 0 {
				t.Errorf("no fault of kind %s in %d seeds", k, total.Runs)
			}
		}
	}
}
