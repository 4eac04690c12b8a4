package sim_test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/sim/checker"
	"github.com/quorate/quorate/internal/test/sim/fault"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/internal/test/testkit"
)

// A leader answers the request of a follower without a round. That is wrong only while a deposed leader does not know
// of its successor and can still be reached, which few random plans arrange. The links are slow enough for rounds to
// overlap.
func TestReads_WhileADeposedLeaderAnswers(t *testing.T) {
	testkit.Long(t)
	p := plan.Plan{
		Seed: 1, Nodes: 3, Members: true, Spares: 1, ReplaceAfter: time.Hour, Safety: 10 * time.Second,
		ElectionTimeout: time.Second, SnapshotEntries: 10_000, TrailingEntries: 50, SegmentBytes: 128 << 10, MemtableBytes: 32 << 20,
		CallTimeout: time.Second, Links: plan.Links{Delay: 10 * time.Millisecond}, Clocks: make([]plan.Clock, 4),
		Load:   plan.Load{Clients: 2, Keys: 2, KeyOps: 30, Think: 200 * time.Millisecond, Timeout: time.Second, ValueBytes: 8, Reads: 60},
		Faults: []plan.Fault{{At: 2 * time.Second, For: time.Millisecond, Kind: plan.Join}},
	}
	for i := range p.Clocks {
		p.Clocks[i].CountsSleep = true
	}
	var w *world.World
	reached := false
	synctest.Test(t, func(t *testing.T) {
		w = world.New(p)
		w.Faults.Go(func() {
			w.Sleep(6 * time.Second)
			reached = readBesideDeposedLeader(w)
		})
		simulate(w)
	})
	if _, wrong, _ := checker.Linearizable(world.StateOf[workload.History](w).Operations()); wrong != "" {
		w.Fail("linearizability", "%s", wrong)
	}
	if len(w.Findings()) > 0 {
		t.Fatal(w.Findings())
	}
	if !reached {
		t.Errorf("no leader outlasted a write of its successor, so this test proves nothing:\n%s", w.EventLog())
	}
}

// readBesideDeposedLeader replaces the leader of three voters and a standby without its knowledge. The standby stays
// with the old leader, and the third voter can still send to it. After the successor has acknowledged a write, clients
// read through all nodes. It reports whether the old leader then still considered itself the leader.
func readBesideDeposedLeader(w *world.World) bool {
	members, _ := w.NewestConfiguration()
	old := w.Leader()
	standby := slices.IndexFunc(w.Machines, func(p *world.Machine) bool {
		l := p.Running()
		return l != nil && slices.Contains(members.Learners, l.ID)
	})
	if old < 0 || standby < 0 {
		return false
	}
	workload.ClientsOf(w).ReadEverywhere()
	successor := fault.AwaitCandidate(w, old, (*world.Process).TransferLeadership)
	if successor < 0 {
		return false
	}
	voter := 0 + 1 + 2 + 3 - old - standby - successor
	ways := []world.Link{{From: old, To: successor}, {From: successor, To: old}, {From: standby, To: successor}, {From: successor, To: standby}, {From: standby, To: voter}, {From: voter, To: standby}}
	w.Cut(ways, 1)
	defer w.Cut(ways, -1)
	// No heartbeat reaches the voter, since its answer would depose the old leader.
	heartbeats := []world.Link{{From: old, To: voter}}
	w.Cut(heartbeats, 1)
	w.Sleep(12 * w.Plan.Links.Delay)
	before := w.ReplySeen(0)
	workload.ClientsOf(w).ExecuteFor(successor, 0)
	reached := w.ReplySeen(0) > before && w.Machines[old].Running().Status().Role == "leader"
	var reading sync.WaitGroup
	reading.Go(workload.ClientsOf(w).ReadEverywhere)
	w.Sleep(8 * w.Plan.Links.Delay)
	w.Cut(heartbeats, -1)
	reading.Wait()
	return reached
}
