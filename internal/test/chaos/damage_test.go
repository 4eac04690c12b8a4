//go:build long

package chaos

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// Each kind of file is overwritten on a follower and on the leader. Only damage to the leader's state causes a failover.
func TestDamage_RunningNode(t *testing.T) {
	t.Parallel()
	d := newDamageRun(t)
	for _, role := range []struct {
		name      string
		pick      func() int
		failovers uint64
	}{{"follower", d.leastRepairedFollower, 0}, {"leader", d.leader, 1}} {
		d.step("small files of the "+role.name, role.pick(), 0, func(i int) { d.damageRunning(i, "rewritten", smallFiles...) })
		d.step("log of the "+role.name, role.pick(), 0, func(i int) { d.damageRunning(i, "truncated", d.markLog()) })
		d.step("table of the "+role.name, role.pick(), role.failovers, func(i int) { d.damageRunning(i, "refilled", tableFile) })
	}
	d.finish()
}

// A node that was damaged while it was stopped keeps its id, unless it no longer knows what it has promised.
func TestDamage_StoppedNode(t *testing.T) {
	t.Parallel()
	d := newDamageRun(t)
	for _, tt := range []struct {
		kind    func() fileKind
		methods []string
	}{
		{func() fileKind { return tableFile }, []string{"refilled"}},
		{func() fileKind { return manifestFile }, []string{"refilled"}},
		{d.markLog, []string{"rejoined", "truncated"}}, // a snapshot may cover the damaged entry
		{func() fileKind { return identityFile }, []string{"rejoined"}},
	} {
		kind := tt.kind()
		d.step(kind.pattern, d.leastRepairedFollower(), 0, func(i int) {
			id, began := d.currentStatus(i).ID, time.Now()
			d.stop(i)
			d.overwrite(i, kind)
			d.start(i)
			method := d.waitRepair(i, began, tt.methods...)
			t.Logf("the node was %s", method)
			if now := d.currentStatus(i).ID; (now != id) != (method == "rejoined") {
				t.Errorf("the node was %s, and its id has gone from %s to %s", method, id, now)
			}
		})
	}
	d.interruptRefill()
	d.finish()
}

// interruptRefill kills a follower while it receives a state. After its next start, the follower must refill again.
func (d *damageRun) interruptRefill() {
	const attemptsMax = 4 // the refills that two followers still accept
	for attempt, interrupted := 0, false; !interrupted; attempt++ {
		if attempt == attemptsMax {
			d.t.Fatal("each refill has ended before the kill")
		}
		d.step("kill during a refill", d.leastRepairedFollower(), 0, func(i int) {
			began := time.Now()
			d.stop(i)
			state := d.paths(i, "state-*")[0]
			d.overwrite(i, tableFile)
			interrupted = d.killDuringRefill(i, state)
			d.start(i)
			if interrupted {
				d.waitRepair(i, began, "refilled")
			}
			testkit.WaitFor(d.t, "only the new state is left", func() error {
				if states := d.paths(i, "state-*"); len(states) != 1 || states[0] == state {
					return fmt.Errorf("node %d has %v", i, states)
				}
				return nil
			})
		})
	}
}

// damageRun is a cluster under load, whose nodes a test damages one at a time.
type damageRun struct {
	*cluster
	load *load
	// steadyWrites counts the acknowledged increments of writeSteadily.
	steadyWrites atomic.Int64
	// damaged counts the steps for each node.
	damaged [clusterSize]int
}

const (
	// damageElectionTimeout is long, because these tests count elections and a busy machine must not cause one.
	damageElectionTimeout = 2 * time.Second
	// damagePause keeps the log short. A node verifies for 2 % of the time at most, so a long log would take minutes.
	damagePause = 50 * time.Millisecond
)

func newDamageRun(t *testing.T) *damageRun {
	c := newCluster(t, settings{env: verifyOften, election: damageElectionTimeout, snapshot: 200})
	c.putColdValues()
	d := &damageRun{cluster: c, load: &load{
		on: c, name: "damage", pause: damagePause, keys: newKeys("damage"),
		history: newHistory(), figures: newFigures(), ids: &idBudget{began: time.Now()},
	}}
	d.load.start(seeds.First(t))
	t.Cleanup(d.load.finish)
	for i := range c.nodes {
		c.findSpots(i, tableFile) // the first snapshot writes the table
	}
	return d
}

// leastRepairedFollower spreads the damage, because a node refuses a fifth refill or rejoin within a day.
func (d *damageRun) leastRepairedFollower() int {
	leader := d.leader()
	one, other := (leader+1)%clusterSize, (leader+2)%clusterSize
	if d.damaged[other] < d.damaged[one] {
		return other
	}
	return one
}

// markLog returns the segment with a new entry, which other entries follow: damage to the last one is like a torn write.
func (d *damageRun) markLog() fileKind {
	d.t.Helper()
	marker := fmt.Sprint("marker-", d.load.made.Add(1), "-in-the-log")
	d.putText("marker", marker)
	goal := d.currentStatus(d.leader()).AppliedIndex + 50
	for i := range d.nodes {
		d.waitStatus(i, "applies more entries", func(s status) bool { return s.AppliedIndex >= goal })
	}
	return logFile(marker)
}

// step runs a function that damages a node and waits for its repair. Meanwhile the other nodes must acknowledge each write,
// repair nothing, and have a number of elections.
func (d *damageRun) step(name string, victim int, failovers uint64, damage func(i int)) {
	d.t.Helper()
	d.t.Logf("%s, node %d", name, victim)
	d.damaged[victim]++
	began, term := time.Now(), d.currentStatus(d.leader()).Term
	others := slices.Delete([]int{0, 1, 2}, victim, victim+1)
	stop := d.writeSteadily(others)
	defer stop()
	damage(victim)
	d.waitAgreed()
	d.t.Logf("sound after %v; the slowest write took %v", time.Since(began).Round(time.Millisecond), stop().Round(time.Millisecond))
	for _, i := range others {
		s := d.currentStatus(i)
		if repairs := s.repairsSince(began); len(repairs) > 0 {
			d.t.Errorf("%s: the sound node %d has made the repairs %+v", name, i, repairs)
		}
		if s.Term-term != failovers {
			d.t.Errorf("%s: node %d has seen %d elections, want %d", name, i, s.Term-term, failovers)
		}
	}
}

// writeSteadily increments a counter through some nodes in turn, and repeats no call. The function that it returns ends
// that, and returns the time of the slowest call.
func (d *damageRun) writeSteadily(nodes []int) (stop func() time.Duration) {
	var stopped atomic.Bool
	var writing sync.WaitGroup
	var slowest time.Duration
	writing.Go(func() {
		client := newClient(2 * testkit.Timeout)
		defer client.CloseIdleConnections()
		for turn := 0; !stopped.Load(); turn++ {
			add := call{path: "/v1/inc", body: keyBody("steady"), id: fmt.Sprint("steady-", d.steadyWrites.Load()), timeout: testkit.Timeout}
			node, began := nodes[turn%len(nodes)], time.Now()
			if a, out := d.post(context.Background(), client, node, add); out != acknowledged {
				d.t.Errorf("the sound node %d has not acknowledged a write: %v", node, a)
				return
			}
			slowest = max(slowest, time.Since(began))
			d.steadyWrites.Add(1)
			time.Sleep(damagePause / 5)
		}
	})
	return func() time.Duration {
		stopped.Store(true)
		writing.Wait()
		return slowest
	}
}

// finish checks that all copies are sound and equal, and that they have each acknowledged write.
func (d *damageRun) finish() {
	d.t.Helper()
	began := time.Now()
	d.load.finish()
	d.waitVerified(0, 1, 2)
	d.waitConverged()
	d.load.checkLater()
	if wrong := d.load.history.check(); len(wrong) > 0 {
		d.t.Errorf("not linearizable: %v", wrong)
	}
	for i := range d.nodes {
		if s := d.currentStatus(i); s.Integrity.Damage != nil || len(s.repairsSince(began)) > 0 {
			d.t.Errorf("node %d has found more damage: %+v", i, s.Integrity)
		}
		if got, err := d.get(i, "steady"); err != nil || got != d.steadyWrites.Load() {
			d.t.Errorf("node %d has the counter %d (%v) after %d increments", i, got, err, d.steadyWrites.Load())
		}
	}
}
