package sim_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/test/testkit"
)

// quietPlan returns a plan with three nodes, few calls of other clients, and some faults.
func quietPlan(length time.Duration, faults ...fault) plan {
	return plan{
		Seed: 1, Nodes: 3, Safety: length, ElectionTimeout: 300 * time.Millisecond, Faults: faults,
		SnapshotEntries: 1 << 20, SegmentBytes: 1 << 20, MemtableBytes: 32 << 20, CallTimeout: time.Second,
		Load:  load{Keys: 1, KeyOps: 50, Timeout: time.Second, ValueBytes: 8},
		Links: links{Delay: time.Millisecond}, Clocks: make([]clockPlan, 3),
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

// With one follower away, an entry is on a majority only once the leader has synced it. Few random plans have both faults.
// A single round does not always reveal an early reply, so the faults repeat.
func TestDurability_WhileTheLeaderSyncsSlowly(t *testing.T) {
	testkit.Long(t)
	const rounds, round = 8, 4 * time.Second
	var faults []fault
	for i := range rounds {
		at := 3*time.Second + time.Duration(i)*round
		faults = append(faults,
			fault{At: at, For: round / 2, Kind: isolate, Aim: "follower"},
			fault{At: at, For: round / 2, Kind: slowDisk, Aim: "leader", Dice: 2})
	}
	w := runPlan(t, plan{
		Seed: 1, Nodes: 3, Safety: time.Second + rounds*round, ElectionTimeout: 300 * time.Millisecond,
		SnapshotEntries: 1 << 20, SegmentBytes: 32 << 10, MemtableBytes: 32 << 20, CallTimeout: time.Second,
		Load:  load{Clients: 3, Keys: 1, KeyOps: 50, Think: 50 * time.Millisecond, Timeout: 200 * time.Millisecond, ValueBytes: 8},
		Links: links{Delay: time.Millisecond}, Clocks: make([]clockPlan, 3),
		Faults: faults,
	}).sim
	for _, finding := range w.findings() {
		t.Error(finding)
	}
	if w.stats.faults[isolate] != rounds || w.stats.faults[slowDisk] != rounds {
		t.Errorf("the faults were %v", w.stats.faults)
	}
}

// Few random plans have outages that outlast the TTL and no other fault.
func TestLocks_ThroughOutages(t *testing.T) {
	testkit.Long(t)
	p := quietPlan(50*time.Second, fault{At: 9 * time.Second, For: 12 * time.Second, Kind: outage}, fault{At: 35 * time.Second, For: 6 * time.Second, Kind: outage})
	p.Locks = &lockPlan{Limit: 1, Election: true, TTL: 4 * time.Second}
	w := runPlan(t, p).sim
	for _, finding := range w.findings() {
		t.Error(finding)
	}
	if s := w.stats; s.faults[outage] != 2 || s.grants < 5 || s.expiredSessions < 2 {
		t.Errorf("the faults were %v, with %d grants and %d expired sessions", s.faults, s.grants, s.expiredSessions)
	}
}

// In few random plans the cluster is steady for long enough after a failover to show the order of the waiters.
func TestQueue_ThroughFailovers(t *testing.T) {
	testkit.Long(t)
	p := quietPlan(50 * time.Second)
	for at := 5 * time.Second; at < p.Safety; at += 4 * time.Second {
		p.Faults = append(p.Faults, fault{At: at, For: 100 * time.Millisecond, Kind: kill, Aim: "leader"})
	}
	p.Queue = true
	w := runPlan(t, p).sim
	for _, finding := range w.findings() {
		t.Error(finding)
	}
	if s := w.stats; s.faults[kill] != len(p.Faults) || s.servedWaiters < 20 || s.orderedWaiters < 5 {
		t.Errorf("the faults were %v; %d waiters were served, %d times before a later one", s.faults, s.servedWaiters, s.orderedWaiters)
	}
}

// In few random plans, only a standby has the newer release.
func TestNewerOperations_ThroughAStandby(t *testing.T) {
	testkit.Long(t)
	p := quietPlan(10 * time.Second)
	p.Nodes, p.Clocks, p.Members, p.ReplaceAfter = 4, make([]clockPlan, 4), true, time.Minute
	p.Upgrades = []upgrade{{0, -1}, {1, -1}, {2, -1}, {3, -1}}
	w := runPlanWith(t, p, func(w *simulation) {
		w.faults.Go(func() {
			w.sleep(2 * time.Second)
			c, _ := w.newestConfiguration()
			w.machineOf(c.learners[0]).upgrade()
		})
	}).sim
	if len(w.findings()) > 0 {
		t.Error(w.findings())
	}
	if upgrades := w.countEvents(w.now(), " is upgraded"); upgrades != 2 {
		t.Errorf("%d machines were upgraded, want the standby and one voter:\n%s", upgrades, w.eventLog())
	}
}

// In few random plans, the expiry of a session is awaited through the node whose reads hang.
func TestExpiry_AwaitedThroughAHungNode(t *testing.T) {
	testkit.Long(t)
	p := newPlan(1710960139) // the reads of n2 hang for 22 s, while n0 leads
	p.Faults[0].At, p.Safety = 13*time.Second, 42*time.Second
	w := runPlanWith(t, p, func(w *simulation) {
		w.faults.Go(func() {
			for w.countEvents(w.now(), "the reads of n2 hang") == 0 && w.faultsDone.Err() == nil {
				w.sleep(100 * time.Millisecond)
			}
			err := awaitExpiryThrough(w, 2, func(expiry time.Duration) {
				stored, hung := w.machines[0].running().status().AppliedIndex, w.machines[2].running()
				for hung.status().SnapshotIndex < stored && w.now() < expiry {
					acceptsWrites(w, w.machines[0]) // until a snapshot has moved the entry to the disk
				}
			})
			if err != nil {
				t.Errorf("open a session while the reads hang: %v", err)
			}
		})
	}).sim
	if len(w.findings()) > 0 {
		t.Error(w.findings())
	}
}

// Few random plans let these faults run their course without others.
func TestWindow_Faults(t *testing.T) {
	testkit.Long(t)
	p := plan{
		Seed: 1, Nodes: 3, Safety: 7 * time.Second, ElectionTimeout: 300 * time.Millisecond, Window: statemachine.WindowMax,
		SnapshotEntries: 5, SegmentBytes: 32 << 10, MemtableBytes: 32 << 20, CallTimeout: time.Second,
		Load:  load{Clients: 1, Keys: 1, KeyOps: 50, Think: 50 * time.Millisecond, Timeout: 3 * time.Second, ValueBytes: 8},
		Links: links{Delay: 14 * time.Millisecond}, Clocks: make([]clockPlan, 3),
		Faults: []fault{
			{At: 3 * time.Second, Kind: stuckTransfer, Aim: "leader"},
			{At: 4 * time.Second, For: 2 * time.Second, Kind: lostWindow, Aim: "leader", Dice: 1},
		},
	}
	w := runPlan(t, p).sim
	for _, finding := range w.findings() {
		t.Error(finding)
	}
	if s := w.stats; s.faults[stuckTransfer] != 1 || s.faults[lostWindow] != 1 || s.followed < 5 {
		t.Errorf("the faults were %v, and %d entries followed one in flight", s.faults, s.followed)
	}
	if !strings.Contains(w.eventLog(), "the transfer ends, outcome unknown: true") {
		t.Errorf("no transfer was begun, so this test proves less:\n%s", w.eventLog())
	}
}

// While the disk is full, a compaction waits for space. That wait must not delay the next compaction.
func TestSpace_IsFreedAfterTheDiskWasFull(t *testing.T) {
	testkit.Long(t)
	p := newBarePlan(1)
	p.Nodes, p.Clocks, p.Safety = 1, make([]clockPlan, 1), formingTime
	synctest.Test(t, func(t *testing.T) {
		w := newSimulation(p)
		installFeatures(w)
		m := w.machines[0]
		m.exclusive(m.start)
		defer w.closeAll()
		do := func(command quorate.Command[bool]) {
			if _, err := quorate.Do(t.Context(), m.running().node, command); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 { // two tables with the same keys, so that a compaction must write
			do(storeLarge{Count: 20, Sent: randomBytes(0, 500<<10)})
			m.restartWith(func() {})
		}
		do(storeLarge{Count: 20, Sent: randomBytes(0, 500<<10)})
		m.hardware.free.Store(100 << 20)
		time.Sleep(20 * time.Second)
		m.hardware.free.Store(0)
		time.Sleep(5 * time.Second)
		stateOf[largeValues](w).deleted = true
		do(deleteLarge{20})
		verifySpace(&actor{simulation: w})
		for _, finding := range w.findings() {
			t.Error(finding)
		}
	})
}
