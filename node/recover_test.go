package node_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// recover recovers the cluster through a node.
func (c *cluster) recover(i int, lost ...string) node.Recovery {
	c.t.Helper()
	found, err := c.nodes[i].Recover(c.t.Context(), lost...)
	if err != nil {
		c.t.Fatalf("recover through node %d: %v", i, err)
	}
	return found
}

// restart starts nodes again for as long as they stop with ErrRestart, as a program does, until all of them
// are ready. It returns the errors of those that have stopped for another reason.
func (c *cluster) restart() map[int]error {
	c.t.Helper()
	stopped := make(map[int]error)
	time.Sleep(100 * time.Millisecond) // a node restarts after it has answered Recover
	for range 1200 {
		time.Sleep(50 * time.Millisecond)
		ready := true
		for i, n := range c.nodes {
			if n == nil {
				continue
			}
			select {
			case <-n.Done():
				c.nodes[i] = nil
				if errors.Is(n.Err(), node.ErrRestart) {
					c.start(i)
				} else {
					stopped[i] = n.Err()
				}
				ready = false
			default:
				ctx, cancel := context.WithTimeout(c.t.Context(), time.Millisecond)
				ready = n.Ready(ctx) == nil && ready
				cancel()
			}
		}
		if ready {
			return stopped
		}
	}
	c.t.Fatal("not all nodes are ready")
	return nil
}

func TestRecover_TwoOfThreeLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		c.converged()
		old := c.nodes[0].Cluster()
		c.stop(1)
		c.stop(2)
		// What one of them had in its log stays on its disk; the other one is lost.
		c.disks[2] = vfs.NewMem()
		time.Sleep(3 * time.Second)

		found, err := c.nodes[0].PlanRecovery(t.Context())
		if err != nil || found.Newest != addr(0) || found.Complete.IsZero() || !found.Members[1].Lost && !found.Members[0].Lost {
			t.Fatalf("the plan is %+v, %v", found, err)
		}
		c.recover(0)
		if stopped := c.restart(); len(stopped) > 0 {
			t.Fatal(stopped)
		}
		if got := c.inc(0, "hits"); got != 2 {
			t.Errorf("the counter is %d, not 2", got)
		}
		if c.nodes[0].Cluster() == old {
			t.Error("the recovered cluster has the id of the old one")
		}

		// The one that comes back is told. Started again, it joins as a new member, as does the wiped one.
		c.start(1)
		c.start(2)
		stopped := c.restart()
		if err := stopped[1]; !errors.Is(err, node.ErrRecovered) || !errors.Is(err, node.ErrPermanent) || !strings.Contains(err.Error(), "has no additional entries") {
			t.Errorf("the lost node stops with %v", err)
		}
		c.start(1)
		c.voters(3, 0)
		c.converged()
		if v, err := quorate.Ask(t.Context(), c.nodes[1], kv.Get{Key: "hits"}); err != nil || v.Int() != 2 {
			t.Errorf("the counter is %v, %v", v, err)
		}
	})
}

// Machines without power refuse no connection, so each question to them takes its whole timeout. Two are
// needed: one for the plan, and one for the decision.
func TestRecover_LostMembersAreSilent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		c.isolate(0)
		c.stop(1)
		c.stop(2)
		time.Sleep(5 * time.Second)
		began := time.Now()
		c.recover(0)
		c.restart()
		if took := time.Since(began); took >= 3*time.Second {
			t.Errorf("the recovery took %v", took)
		}
	})
}

func TestRecover_OnBothSurvivorsAtOnce(t *testing.T) {
	testkit.Concurrent(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 5)
		defer c.close()
		c.inc(0, "hits")
		for i := 2; i < 5; i++ {
			c.stop(i)
		}
		began := time.Now()
		done := make(chan bool)
		go func() {
			defer close(done)
			c.recover(0)
		}()
		c.recover(1)
		<-done
		if stopped := c.restart(); len(stopped) > 0 {
			t.Fatal(stopped)
		}
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the recovery took %v", took)
		}
		if one, other := c.nodes[0].Cluster(), c.nodes[1].Cluster(); one != other {
			t.Fatalf("there are two clusters, %s and %s", one, other)
		}
		if got := c.inc(0, "hits") + c.inc(1, "hits"); got != 2+3 {
			t.Errorf("the two next values add up to %d, not 5", got)
		}

		// The others are a majority of the old cluster.
		for i := 2; i < 5; i++ {
			c.start(i)
		}
		stopped := c.restart()
		for i := 2; i < 5; i++ {
			if !errors.Is(stopped[i], node.ErrRecovered) {
				t.Errorf("node %d stops with %v", i, stopped[i])
			}
		}
	})
}

// One of two survivors lacks the newest writes. The command is given to that one.
func TestRecover_NewestLogGoesOn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 5)
		defer c.close()
		leader := c.leader()
		behind, newest := (leader+1)%5, (leader+2)%5
		c.inc(leader, "hits")
		c.isolate(behind)
		for range 5 {
			c.inc(leader, "hits")
		}
		c.read(newest, "hits") // it has them
		for i := range 5 {
			c.net.Break(host(behind), host(i)) // nothing that was sent arrives later
			if i != behind && i != newest {
				c.stop(i)
			}
		}
		time.Sleep(3 * time.Second) // the last one may lead for a moment
		c.heal()
		if found := c.recover(behind); found.Newest != addr(newest) {
			t.Errorf("%s is said to have the newest log, and not %s", found.Newest, addr(newest))
		}
		if stopped := c.restart(); len(stopped) > 0 {
			t.Fatalf("not all survivors go on: %v", stopped)
		}
		if got := c.read(behind, "hits"); got != 6 {
			t.Errorf("of 6 writes %d are left", got)
		}
	})
}

// The leader is one of the survivors. It does not know yet that it has no majority.
func TestRecover_LeaderStillLeads(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 5)
		defer c.close()
		leader := c.leader()
		through := (leader + 1) % 5
		c.inc(leader, "hits")
		old := c.nodes[leader].Cluster()
		for i := range 5 {
			if i != leader && i != through {
				c.isolate(i)
			}
		}
		c.recover(through)
		time.Sleep(time.Second)
		for i := range 5 {
			if i != leader && i != through {
				c.stop(i)
			}
		}
		c.restart()
		if got := c.inc(through, "hits"); got != 2 || c.nodes[through].Cluster() == old {
			t.Errorf("the counter is %d, in cluster %s", got, c.nodes[through].Cluster())
		}
	})
}

// The lost members were alive behind a broken network, and have gone on meanwhile.
func TestRecover_LostMembersWereAlive(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.inc(0, "hits")
		c.converged()
		c.isolate(0)
		time.Sleep(3 * time.Second)
		c.recover(0)
		time.Sleep(time.Second)
		for range 5 {
			c.inc(1, "hits")
		}
		c.restart()
		time.Sleep(5 * time.Minute)
		if got := c.inc(0, "hits"); got != 2 {
			t.Errorf("the recovered cluster counts %d", got)
		}
		c.heal()
		began := time.Now()
		for _, i := range []int{1, 2} {
			<-c.nodes[i].Done()
			if err := c.nodes[i].Err(); !errors.Is(err, node.ErrRecovered) || !strings.Contains(err.Error(), "may have writes that are lost") {
				t.Errorf("node %d stops with %v", i, err)
			}
			c.nodes[i] = nil
		}
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("the old cluster went on for %v", took)
		}
		c.start(1)
		c.start(2)
		c.voters(3, 0)
		if got := c.inc(1, "hits"); got != 3 {
			t.Errorf("the counter is %d, not 3", got)
		}
	})
}

func TestRecover_Refused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		check := func(want string, lost ...string) {
			t.Helper()
			if _, err := c.nodes[0].Recover(t.Context(), lost...); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("recover without %v: %v, want %q", lost, err, want)
			}
		}
		check("3 of 3 voters answer, which is a majority")
		c.isolate(0)
		for _, timeout := range []time.Duration{0, 50 * time.Millisecond} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			_, err := c.nodes[0].Recover(ctx)
			cancel()
			if quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
				t.Fatalf("recover within %v: %v, want not_applied", timeout, err)
			}
		}
		c.heal()
		c.stop(1)
		c.stop(2)
		time.Sleep(3 * time.Second)
		check("there is no member", "n7")
		check("it answers", addr(0))
		check("does not answer either: start it again, or name it in --lost", addr(1))
	})
}

// Both survivors lose their power at random moments of the recovery, again and again.
func TestRecover_PowerFailures(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](2, 20)) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T) { crashWhileRecovering(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func crashWhileRecovering(t *testing.T, random *rand.Rand) {
	c := newCluster(t, 5)
	for i := range c.disks {
		c.disks[i] = vfs.NewCrashableMem()
	}
	for i := range c.nodes {
		c.start(i)
	}
	c.ready()
	defer c.close()
	c.inc(0, "hits")
	c.converged()
	for i := 2; i < 5; i++ {
		c.stop(i)
	}
	time.Sleep(3 * time.Second)
	old, lost := c.nodes[0].Cluster(), []string{addr(2), addr(3), addr(4)}
	for range 4 {
		// An error means that the other one is just starting, or that the new cluster does not have them.
		_, _ = c.nodes[random.IntN(2)].Recover(t.Context(), lost...)
		// Most steps are within some milliseconds.
		end := time.Now().Add(time.Duration(random.ExpFloat64() * float64(150*time.Millisecond)))
		for time.Now().Before(end) {
			time.Sleep(time.Millisecond)
			for i := range 2 {
				select {
				case <-c.nodes[i].Done():
					if !errors.Is(c.nodes[i].Err(), node.ErrRestart) {
						t.Fatalf("node %d stops with %v", i, c.nodes[i].Err())
					}
					c.start(i)
				default:
				}
			}
		}
		for _, victims := range [][]int{{0}, {1}, {0, 1}}[random.IntN(3)] {
			c.crashStopped(random, victims)
		}
		c.heal()
		for i := range 2 {
			if c.nodes[i] == nil {
				c.start(i)
			}
		}
	}
	time.Sleep(5 * time.Second)
	_, _ = c.nodes[0].Recover(t.Context(), lost...)
	if stopped := c.restart(); len(stopped) > 0 {
		t.Fatal(stopped)
	}
	if c.nodes[0].Cluster() == old {
		t.Fatal("no recovery was left")
	}
	if one, other := c.nodes[0].Cluster(), c.nodes[1].Cluster(); one != other {
		t.Fatalf("there are two clusters, %s and %s", one, other)
	}
	if got := c.inc(0, "hits") + c.inc(1, "hits"); got != 2+3 {
		t.Errorf("the two next values add up to %d, not 5", got)
	}
}

// crashStopped is crash for a node that may have stopped by itself.
func (c *cluster) crashStopped(random *rand.Rand, i int) {
	c.isolate(i)
	image := c.disks[i].(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: random.IntN(101), RNG: random})
	c.nodes[i].Close(c.t.Context())
	c.nodes[i], c.disks[i] = nil, image
	c.drop(i)
}

// The survivor loses its power right before each write of the recovery.
func TestRecover_PowerFailure_AtEachStep(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		disk := vfs.NewCrashableMem()
		var mu sync.Mutex
		var images []vfs.FS // of the recovery
		armed, random := false, seeds.Random(t)
		c.disks[0] = errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if armed && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				images = append(images, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: random}))
			}
			return nil
		}))
		arm := func(on bool) {
			mu.Lock()
			defer mu.Unlock()
			armed = on
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		c.inc(0, "hits")
		c.converged()
		c.stop(1)
		c.stop(2)
		time.Sleep(3 * time.Second)
		old := c.nodes[0].Cluster()
		arm(true)
		c.recover(0)
		c.restart()
		arm(false)
		c.close()

		again := 0
		for i, image := range images {
			c.nodes[0], c.disks[0] = nil, image
			c.start(0)
			time.Sleep(2 * time.Second)
			if c.nodes[0].Err() == nil && c.nodes[0].Cluster() == old {
				again++
				c.recover(0)
			}
			if stopped := c.restart(); len(stopped) > 0 {
				t.Fatalf("after a crash at write %d the node stops with %v", i, stopped)
			}
			if got := c.inc(0, "hits"); got != 2 || c.nodes[0].Cluster() == old {
				t.Fatalf("after a crash at write %d the counter is %d, in cluster %s", i, got, c.nodes[0].Cluster())
			}
			c.stop(0)
		}
		t.Logf("%d crashes, %d of them before the plan was durable", len(images), again)
		if again == 0 || again == len(images) {
			t.Errorf("%d of %d crashes were before the plan was durable", again, len(images))
		}
	})
}

// The leader and the other follower acknowledge writes that have not reached the survivor yet.
func TestRecover_SaysUpToWhenNothingIsLost(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader := c.leader()
		alone := (leader + 1) % 3
		c.net.Delay(host(leader), host(alone), func() time.Duration { return 50 * time.Millisecond })
		var acknowledged []time.Time // of the value 1, 2, …
		for end := time.Now().Add(2 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
			c.inc(leader, "hits")
			acknowledged = append(acknowledged, time.Now())
		}
		for i := range 3 {
			if i != alone {
				c.isolate(i)
			}
		}
		for i := range 3 {
			if i != alone {
				c.stop(i)
			}
		}
		before := c.nodes[alone].Status(t.Context()).Revision
		found := c.recover(alone)
		c.restart()
		if after := c.nodes[alone].Status(t.Context()).Revision; after <= before+uint64(len(acknowledged)) {
			t.Errorf("after revision %d, which clients may have seen, the revision is %d", before, after)
		}
		kept := int(c.read(alone, "hits"))
		if found.Led || kept == len(acknowledged) {
			t.Fatalf("of %d writes %d are left, led %v", len(acknowledged), kept, found.Led)
		}
		if lost := acknowledged[kept]; lost.Before(found.Complete) {
			t.Errorf("a write of %v is lost, and the log should be complete up to %v", lost, found.Complete)
		}
		const untilHeartbeat = 200 // the writes during which the survivor cannot tell that its leader is gone
		if lost := len(acknowledged) - kept; int(found.AtRisk) < lost || int(found.AtRisk) > (lost+untilHeartbeat)*3/2 {
			t.Errorf("%d writes are lost, and about %d should be at risk", lost, found.AtRisk)
		}
		if since := acknowledged[len(acknowledged)-1].Sub(found.Complete); since > 100*time.Millisecond {
			t.Errorf("the log is said to be complete only up to %v before the end", since)
		}
	})
}

func TestRecover_LeaderIsLeft_NothingIsLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader := c.leader()
		for range 100 {
			c.inc(leader, "hits")
		}
		for i := range 3 {
			if i != leader {
				c.stop(i)
			}
		}
		if found := c.recover(leader); !found.Led {
			t.Errorf("the leader is left, and it found %+v", found)
		}
		c.restart()
		if got := c.read(leader, "hits"); got != 100 {
			t.Errorf("of 100 writes %d are left", got)
		}
	})
}

// A leader is left that was cut off. The answers of the others arrived so late that it wrote to its log after
// they had elected another one and acknowledged writes.
func TestRecover_LeaderWasCutOff(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		leader, began := c.leader(), time.Now()
		others := slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return i == leader })
		for _, i := range others { // slower and slower, so that the leader does not miss them
			c.net.Delay(host(i), host(leader), func() time.Duration { return min(3*time.Second, time.Since(began)/2) })
		}
		time.Sleep(10 * time.Second)
		ctx, quit := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for range 2 { // the second write enters the log when the first one is committed
			writers.Go(func() { _, _ = quorate.Do(ctx, c.nodes[leader], kv.Inc{Key: "hits"}) })
			time.Sleep(100 * time.Millisecond)
		}
		for _, i := range others {
			c.net.CutOneWay(host(leader), host(i))
		}
		c.inc(others[0], "hits")
		lost := time.Now()
		time.Sleep(3 * time.Second)
		for _, i := range others {
			c.isolate(i)
			c.stop(i)
		}
		found := c.recover(leader)
		quit()
		writers.Wait()
		c.restart()
		if found.Complete.IsZero() || found.Complete.After(lost) {
			t.Errorf("a write of %v is lost, and the log should be complete up to %v", lost, found.Complete)
		}
	})
}
