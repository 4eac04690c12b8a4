package sim_test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// A leader answers the request of a follower without a round. That is wrong only while a deposed leader does not know
// of its successor and can still be reached, which few random plans arrange. The links are slow enough for rounds to
// overlap.
func TestReads_WhileADeposedLeaderAnswers(t *testing.T) {
	testkit.Long(t)
	p := plan{
		Seed: 1, Nodes: 3, Members: true, Spares: 1, ReplaceAfter: time.Hour, Safety: 10 * time.Second,
		ElectionTimeout: time.Second, SnapshotEntries: 10_000, TrailingEntries: 50, SegmentBytes: 128 << 10, MemtableBytes: 32 << 20,
		CallTimeout: time.Second, Links: links{Delay: 10 * time.Millisecond}, Clocks: make([]clockPlan, 4),
		Load:   load{Clients: 2, Keys: 2, KeyOps: 30, Think: 200 * time.Millisecond, Timeout: time.Second, ValueBytes: 8, Reads: 60},
		Faults: []fault{{At: 2 * time.Second, For: time.Millisecond, Kind: join}},
	}
	for i := range p.Clocks {
		p.Clocks[i].CountsSleep = true
	}
	var w *simulation
	reached := false
	synctest.Test(t, func(t *testing.T) {
		w = newSimulation(p)
		w.faults.Go(func() {
			w.sleep(6 * time.Second)
			reached = readBesideDeposedLeader(w)
		})
		simulate(w)
	})
	if _, wrong, _ := linearizable(stateOf[history](w).operations()); wrong != "" {
		w.fail("linearizability", "%s", wrong)
	}
	if len(w.findings()) > 0 {
		t.Fatal(w.findings())
	}
	if !reached {
		t.Errorf("no leader outlasted a write of its successor, so this test proves nothing:\n%s", w.eventLog())
	}
}

// readBesideDeposedLeader replaces the leader of three voters and a standby without its knowledge. The standby stays
// with the old leader, and the third voter can still send to it. After the successor has acknowledged a write, clients
// read through all nodes. It reports whether the old leader then still considered itself the leader.
func readBesideDeposedLeader(w *simulation) bool {
	members, _ := w.newestConfiguration()
	old := w.leader()
	standby := slices.IndexFunc(w.machines, func(p *machine) bool {
		l := p.running()
		return l != nil && slices.Contains(members.learners, l.id)
	})
	if old < 0 || standby < 0 {
		return false
	}
	clientsOf(w).readEverywhere()
	successor := awaitCandidate(w, old, (*process).transferLeadership)
	if successor < 0 {
		return false
	}
	voter := 0 + 1 + 2 + 3 - old - standby - successor
	ways := []link{{old, successor}, {successor, old}, {standby, successor}, {successor, standby}, {standby, voter}, {voter, standby}}
	w.cut(ways, 1)
	defer w.cut(ways, -1)
	// No heartbeat reaches the voter, since its answer would depose the old leader.
	heartbeats := []link{{old, voter}}
	w.cut(heartbeats, 1)
	w.sleep(12 * w.plan.Links.Delay)
	before := w.replySeen(0)
	clientsOf(w).executeFor(successor, 0)
	reached := w.replySeen(0) > before && w.machines[old].running().status().Role == "leader"
	var reading sync.WaitGroup
	reading.Go(clientsOf(w).readEverywhere)
	w.sleep(8 * w.plan.Links.Delay)
	w.cut(heartbeats, -1)
	reading.Wait()
	return reached
}
