package sim_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/seeds"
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
func isSelected(p plan) bool {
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
	queue.skip = func(seed uint64) bool { return !isSelected(newPlan(seed)) }
	began, total := time.Now(), newStats()
	queue.drain(t, func(t *testing.T, seed uint64) {
		slow := time.AfterFunc(slowSeed, func() { fmt.Printf("seed %d is still running after %v\n", seed, slowSeed) })
		defer slow.Stop()
		r := run(t, seed)
		total.add(r.sim.stats)
		if len(r.sim.findings()) > 0 {
			t.Error(r.report(*failuresFlag))
		}
		if slices.ContainsFunc(r.sim.findings(), func(f finding) bool { return *checkFlag == "" || f.check == *checkFlag }) {
			queue.stop()
		}
	})
	t.Log(total.summary(time.Since(began)))
	fixed := seeds.First(t) == 1 && !*idleFlag && !*membersFlag && !*levelsFlag && !*ailingFlag
	if (total.runs >= seedsMany || total.runs >= seedsFull && fixed) && !*idleFlag && total.answered < answeredMean*total.runs && !t.Failed() {
		t.Errorf("only %d operations were answered in %d seeds", total.answered, total.runs)
	}
	if total.runs >= seedsMany && fixed && !t.Failed() {
		for _, k := range kinds {
			if total.faults[k] == 0 {
				t.Errorf("no fault of kind %s in %d seeds", k, total.runs)
			}
		}
	}
}

// Only one random plan in hundreds removes a voter while the rest would have no majority.
func TestRemoval_WhileAnotherVoterIsDown(t *testing.T) {
	testkit.Long(t)
	p := newPlan(907)           // three voters, and an election timeout of a second
	p.SnapshotEntries = 1 << 20 // the check needs the previous configuration in the log
	p.Faults = []fault{
		{At: 4 * time.Second, For: 14 * time.Second, Kind: restart, Target: 1},
		{At: 10 * time.Second, For: time.Second, Kind: remove, Target: 2, Dice: 4}, // by these dice the member runs
	}
	r := runPlan(t, p)
	if len(r.sim.findings()) > 0 {
		t.Error(r.sim.findings())
	}
	if p.Nodes != 3 || r.sim.stats.faults[remove] != 1 {
		t.Errorf("%d of %d nodes were to be removed, want 1 of 3", r.sim.stats.faults[remove], p.Nodes)
	}
}

// Few random plans end their faults while several commands that exceed the call timeout have an unknown outcome.
func TestRecovery_AfterAbandonedCommands(t *testing.T) {
	testkit.Long(t)
	p := quietPlan(5 * time.Second)
	p.Load.IDs = 100
	r := runPlanWith(t, p, func(w *simulation) {
		w.faults.Go(func() {
			w.sleep(p.Safety - time.Second)
			for range 4 {
				clientsOf(w).retryUnknown(commandTimeMax)
			}
		})
	})
	if len(r.sim.findings()) > 0 {
		t.Error(r.sim.findings())
	}
	if events := r.sim.eventLog(); !strings.Contains(events, "call abandoned") {
		t.Errorf("no command was abandoned:\n%s", events)
	}
}

// In most random plans, other faults keep the standby from taking the voter's place.
func TestStandby_ReplacesAVoterThatIsAway(t *testing.T) {
	testkit.Long(t)
	for name, dice := range map[string]uint64{"cut off": 1, "killed": 0} {
		t.Run(name, func(t *testing.T) {
			r := runPlan(t, plan{
				Seed: 1, Nodes: 4, Members: true, ReplaceAfter: 3 * time.Second, Safety: 20 * time.Second, // three voters and a standby
				ElectionTimeout: 500 * time.Millisecond, SnapshotEntries: 10_000, TrailingEntries: 50, SegmentBytes: 128 << 10, MemtableBytes: 32 << 20,
				CallTimeout: time.Second, Links: links{Delay: time.Millisecond}, Clocks: slices.Repeat([]clockPlan{{CountsSleep: true}}, 4),
				Load:   load{Clients: 2, Keys: 2, KeyOps: 30, Think: 200 * time.Millisecond, Timeout: time.Second, ValueBytes: 8, Reads: 60},
				Faults: []fault{{At: 5 * time.Second, For: 14 * time.Second, Kind: standby, Aim: "leader", Dice: dice}},
			})
			if len(r.sim.findings()) > 0 {
				t.Error(r.sim.findings())
			}
			if events := r.sim.eventLog(); !strings.Contains(events, replacedByStandby) {
				t.Errorf("the voter was not replaced:\n%s", events)
			}
		})
	}
}

// Few random plans have a leader that loses large packets, hands over, and then catches up once before its entries are lost.
func TestHonesty_WhileLargePacketsAreLost(t *testing.T) {
	testkit.Long(t)
	for name, dice := range map[string]uint64{"both directions": 13886893982670036352, "from the leader": 1} {
		t.Run(name, func(t *testing.T) {
			p := newPlan(1626347619)
			last := &p.Faults[len(p.Faults)-1]
			if last.Kind != largeLost || last.Aim != "leader" {
				t.Fatalf("the plan ends with the fault %v", last)
			}
			last.Dice = dice
			p.Safety = 16 * time.Second
			for i := range p.Faults {
				p.Faults[i].For = 9 * time.Second
			}
			if r := runPlan(t, p); len(r.sim.findings()) > 0 {
				t.Error(r.sim.findings())
			}
		})
	}
}
