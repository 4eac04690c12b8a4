package raftgroup_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/testkit"
)

// ailing is a cluster whose disks and links can be slow, and which writes all the time.
type ailing struct {
	*cluster
	// syncs has the time that each sync of a node's log takes.
	syncs [5]atomic.Int64
	// written is when the last write succeeded, in nanoseconds since 1970.
	written atomic.Int64
}

// inAiling runs f on a cluster of n nodes that node 0 leads. A writer pauses for think between its writes.
func inAiling(t *testing.T, n int, think time.Duration, priorities map[int]int, f func(t *testing.T, a *ailing)) {
	t.Helper()
	a := new(ailing)
	change := func(i int, c *raftgroup.Config, w *wal.Options) {
		c.Priority = priorities[i]
		w.SegmentBytes = 1 << 20
		w.FS = errorfs.Wrap(w.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
				time.Sleep(time.Duration(a.syncs[i].Load()))
			}
			return nil
		}))
	}
	inClusterOf(t, n, change, func(t *testing.T, c *cluster) {
		a.cluster = c
		c.lead(0)
		var writers sync.WaitGroup
		var done atomic.Bool
		for _, n := range c.nodes {
			group := n.group
			writers.Go(func() {
				for ; !done.Load(); time.Sleep(think) {
					if _, err := group.LeaderTerm(); err != nil {
						continue
					}
					if _, err := c.addOn(n, group); err == nil {
						a.written.Store(time.Now().UnixNano())
					}
				}
			})
		}
		defer writers.Wait()
		defer c.close() // ends the writes that wait
		defer done.Store(true)
		time.Sleep(electionTimeout)
		f(t, a)
	})
}

func (a *ailing) slowLinks(i int, delay time.Duration) {
	a.eachLink(i, func(x, y string) {
		a.net.Delay(x, y, func() time.Duration { return delay })
		a.net.Delay(y, x, func() time.Duration { return delay })
	})
}

// newest returns the node that leads the highest term, and that term.
func (a *ailing) newest() (leader int, term uint64) {
	leader = -1
	for i, n := range a.nodes {
		if n.group == nil {
			continue
		}
		if led, err := n.group.LeaderTerm(); err == nil && led > term {
			leader, term = i, led
		}
	}
	return leader, term
}

// mustStay checks that there is no election for some election timeouts.
func (a *ailing) mustStay(timeouts int) {
	a.t.Helper()
	leader, term := a.newest()
	time.Sleep(time.Duration(timeouts) * electionTimeout)
	if now, nowTerm := a.newest(); now != leader || nowTerm != term {
		a.t.Fatalf("a needless election: node %d led term %d, and node %d leads term %d", leader, term, now, nowTerm)
	}
}

// mustMove checks that another node than 0 leads and writes within a limit.
func (a *ailing) mustMove(limit time.Duration) {
	a.t.Helper()
	time.Sleep(limit)
	leader, _ := a.newest()
	if silent := time.Since(time.Unix(0, a.written.Load())); leader <= 0 || silent > electionTimeout {
		a.t.Fatalf("no handover within %v: node %d leads, and the last write was %v ago\n%s", limit, leader, silent, a.status())
	}
}

func TestPlacement_AilingLeaderHandsOver(t *testing.T) {
	disk := func(sync time.Duration) func(*ailing) {
		return func(a *ailing) { a.syncs[0].Store(int64(sync)) }
	}
	for name, c := range map[string]struct {
		nodes int
		fault func(*ailing)
		limit time.Duration
	}{
		"a sync takes 3 s":    {3, disk(3 * time.Second), 2500 * time.Millisecond},
		"a sync takes 400 ms": {3, disk(400 * time.Millisecond), 3500 * time.Millisecond},
		"beside a lost node and a slow one": {5, func(a *ailing) {
			a.cut(4)
			disk(time.Second)(a)
			a.slowLinks(1, 20*time.Millisecond)
		}, 3 * time.Second},
		"links of 300 ms":     {3, func(a *ailing) { a.slowLinks(0, 300*time.Millisecond) }, 4 * time.Second},
		"links of 700 ms":     {3, func(a *ailing) { a.slowLinks(0, 700*time.Millisecond) }, 5 * time.Second},
		"an entry is refused": {3, (*ailing).damageNextEntry, 3500 * time.Millisecond},
		"it hangs, and the others refuse trials": {3, func(a *ailing) {
			for _, n := range a.nodes[1:] {
				n.group.Aside.Set(errors.New("no space"))
			}
			disk(15 * time.Second)(a)
			time.AfterFunc(time.Second, func() { disk(0)(a) })
		}, 14 * time.Second},
		"it stands aside": {3, func(a *ailing) { a.nodes[0].group.Aside.Set(errors.New("no space")) }, 600 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			if c.limit > 2500*time.Millisecond {
				testkit.Long(t)
			}
			inAiling(t, c.nodes, 90*time.Millisecond, nil, func(t *testing.T, a *ailing) {
				c.fault(a)
				a.mustMove(c.limit)
				a.mustStay(testkit.Size(2, 10, 60))
			})
		})
	}
}

func TestPlacement_NoNeedlessElection(t *testing.T) {
	testkit.Long(t)
	disks := func(sync time.Duration, nodes ...int) func(*ailing) {
		return func(a *ailing) {
			for _, i := range nodes {
				a.syncs[i].Store(int64(sync))
			}
		}
	}
	for name, fault := range map[string]func(*ailing){
		"all syncs take 3 s":               disks(3*time.Second, 0, 1, 2),
		"all syncs take 400 ms":            disks(400*time.Millisecond, 0, 1, 2),
		"no fast majority":                 disks(time.Second, 0, 1),
		"a follower is slow":               disks(3*time.Second, 1),
		"the leader is a little slow":      disks(100*time.Millisecond, 0),
		"the leader is only twice as slow": func(a *ailing) { disks(time.Second, 0)(a); disks(500*time.Millisecond, 1, 2)(a) },
		"all links take 300 ms":            func(a *ailing) { a.slowLinks(0, 300*time.Millisecond); a.slowLinks(1, 300*time.Millisecond) },
		"one sync takes 700 ms": func(a *ailing) {
			disks(700*time.Millisecond, 0)(a)
			time.Sleep(500 * time.Millisecond)
			disks(0, 0)(a)
		},
		"the leader is cut off for a moment": func(a *ailing) {
			a.cut(0)
			time.Sleep(700 * time.Millisecond)
			a.heal(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inAiling(t, 3, 90*time.Millisecond, nil, func(t *testing.T, a *ailing) {
				_, term := a.newest()
				fault(a)
				a.mustStay(20)
				if _, now := a.newest(); now != term {
					t.Errorf("a needless election: term %d became %d", term, now)
				}
				for _, i := range []int{0, 2} {
					if err := a.nodes[i].group.Health(); err != nil {
						t.Errorf("node %d is not healthy: %v", i, err)
					}
				}
			})
		})
	}
}

// The target of a transfer has raised its term, and was cut off before it could ask for votes.
func TestPlacement_HigherTermDeposesTheLeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		leader := c.leader()
		away, other := (leader+1)%3, (leader+2)%3
		c.mustAdd(leader, 1)
		c.stop(away)
		log, err := wal.Open(wal.Options{FS: c.nodes[away].disk, Dir: "data/wal", Group: 1, SegmentBytes: 64 << 10})
		if err != nil {
			t.Fatal(err)
		}
		vote := log.Vote()
		vote.Term++
		if err := errors.Join(log.SaveVote(vote), log.Close()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * electionTimeout)
		c.start(away)
		time.Sleep(8 * electionTimeout)
		for i, n := range c.nodes {
			if err := n.group.Health(); err != nil {
				t.Fatalf("node %d takes no part: %v\n%s", i, err, c.status())
			}
		}
		c.stop(other)
		c.mustAdd(c.leader(), 1)
	})
}

func TestPlacement_Priority(t *testing.T) {
	testkit.Long(t)
	await := func(a *ailing, leader int, least, most time.Duration) {
		a.t.Helper()
		began := time.Now()
		a.until(fmt.Sprint("the preferred node ", leader, " leads"), func() bool {
			now, _ := a.newest()
			return now == leader
		})
		if took := time.Since(began); took < least || took > most {
			a.t.Fatalf("node %d leads after %v, want %v to %v", leader, took, least, most)
		}
	}
	const s = time.Second
	inAiling(t, 3, 400*time.Millisecond, map[int]int{0: -1, 2: 5}, func(t *testing.T, a *ailing) {
		// Node 2 may have led first, and rests then.
		await(a, 2, 8*s, 42*s)
		a.mustStay(15)

		// Health comes first, for as long as the fault lasts. As a follower the node keeps up, so only its probe fails.
		a.syncs[2].Store(int64(280 * time.Millisecond))
		await(a, 1, s, 4*s)
		a.mustStay(80)
		a.syncs[2].Store(0)
		await(a, 2, 0, 25*s)
		a.mustStay(2)

		// A node that has given up leadership rests, however healthy it is.
		a.nodes[2].group.TransferLeadership(t.Context(), "")
		await(a, 1, 0, s)
		await(a, 2, 59*s, 125*s)
	})
}

func TestGroup_Health(t *testing.T) {
	testkit.Long(t)
	inAiling(t, 3, 90*time.Millisecond, nil, func(t *testing.T, a *ailing) {
		expect := func(i int, after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			if got := fmt.Sprint(a.nodes[i].group.Health()); !strings.Contains(got, want) {
				t.Fatalf("the health of node %d is %q, want %q", i, got, want)
			}
		}
		const healthy = "<nil>"
		expect(1, 0, healthy)

		// Heartbeats arrive, and nothing gets back.
		a.net.CutOneWay(host(1), host(0))
		time.Sleep(2100 * time.Millisecond)
		if a.nodes[1].group.Health() == nil {
			t.Fatal("a follower that cannot reach its leader is healthy")
		}
		a.net.HealOneWay(host(1), host(0))
		expect(1, 3*time.Second, healthy)

		a.syncs[1].Store(int64(4 * time.Second))
		expect(1, 15*time.Second, "has not caught up")
		a.syncs[1].Store(0)
		expect(1, 6*time.Second, healthy)

		// There is no majority without the leader, so it stays, and says that it cannot commit.
		a.cut(2)
		a.syncs[1].Store(int64(4900 * time.Millisecond))
		a.nodes[0].group.Aside.Set(errors.New("no space"))
		expect(0, 0, "no space")
		a.mustStay(5)
	})
}

// The voter with the highest priority becomes healthy a moment after another one.
func TestPlacement_Priority_TheHighestWins(t *testing.T) {
	testkit.Long(t)
	inClusterOf(t, 3, func(i int, c *raftgroup.Config, _ *wal.Options) { c.Priority = i }, func(t *testing.T, c *cluster) {
		c.transferTo(0)
		for i := 1; i <= 2; i++ {
			c.stop(i) // a node that has led rests until it restarts
			c.start(i)
			c.until("a healthy node", func() bool { return c.nodes[i].group.Health() == nil })
		}
		for i := 1; i <= 2; i++ {
			c.nodes[i].group.Aside.Set(errors.New("not yet"))
		}
		time.Sleep(2 * electionTimeout)
		for i := 1; i <= 2; i++ {
			c.nodes[i].group.Aside.Set(nil)
			time.Sleep(electionTimeout * 2 / 5)
		}
		c.until("a handover", func() bool { return !c.nodes[0].group.IsLeader() })
		if leader := c.leader(); leader != 2 {
			t.Errorf("node %d leads, want node 2", leader)
		}
	})
}

// The successor is always a few entries behind.
func TestPlacement_PlannedHandoverUnderLoad(t *testing.T) {
	testkit.Long(t)
	for want, c := range map[leaderpolicy.Reason]struct {
		priorities map[int]int
		cause      func(*raftgroup.Group)
	}{
		leaderpolicy.ReasonPriority:         {map[int]int{2: 1}, func(*raftgroup.Group) {}},
		leaderpolicy.ReasonDiskSpace:        {nil, func(g *raftgroup.Group) { g.Aside.Set(errors.New("no space")) }},
		leaderpolicy.ReasonUnknownOperation: {nil, func(g *raftgroup.Group) { g.Suggest(leaderpolicy.ReasonUnknownOperation, member(2).ID) }},
		leaderpolicy.ReasonOperator:         {nil, func(g *raftgroup.Group) { g.TransferLeadership(context.Background(), member(2).ID) }},
		leaderpolicy.ReasonShutdown:         {nil, func(g *raftgroup.Group) { g.TransferLeadership(raftgroup.ForShutdown(context.Background()), "") }},
	} {
		inAiling(t, 3, 5*time.Millisecond, c.priorities, func(t *testing.T, a *ailing) {
			for i, ms := range []time.Duration{20, 20, 90} {
				a.syncs[i].Store(int64(ms * time.Millisecond))
			}
			time.Sleep(2 * electionTimeout)
			_, before := a.newest()
			c.cause(a.nodes[0].group)
			a.until("a handover", func() bool { return !a.nodes[0].group.IsLeader() })
			a.mustMove(electionTimeout)
			for i, n := range a.nodes {
				if s := n.group.Status(); s.Term != before+1 || !strings.HasSuffix(s.LeaderReason, want.String()) {
					t.Errorf("node %d has seen %d elections because %q, want one because %q", i, s.Term-before, s.LeaderReason, want)
				}
			}
		})
	}
}

func TestPlacement_PriorityOfAnUnreliableNode(t *testing.T) {
	testkit.Long(t)
	for _, restarts := range []bool{false, true} {
		inClusterOf(t, 3, func(i int, c *raftgroup.Config, _ *wal.Options) { c.Priority = i / 2 }, func(t *testing.T, c *cluster) {
			for range 12 {
				time.Sleep(16 * time.Second)
				c.cut(2)
				time.Sleep(4 * time.Second)
				if restarts {
					c.stop(2)
					c.start(2)
					c.eachLink(2, c.net.Break)
				}
				c.heal(2)
			}
			if led := c.nodes[2].logged.count("this node became the leader"); led < 2 || led > 4 {
				t.Errorf("restarts %v: the node has led %d times in four minutes, want waits of 30, 60 and 120 s", restarts, led)
			}
		})
	}
}

// damageNextEntry makes the followers refuse the next entry of node 0.
func (a *ailing) damageNextEntry() {
	log := a.nodes[0].log
	next := log.LastIndex() + 1
	a.cut(0)
	a.until("a new entry", func() bool { return log.LastIndex() >= next })
	e, err := log.Entry(next)
	if err != nil {
		a.t.Fatal(err)
	}
	a.eachLink(0, a.net.Break)
	flipBit(e.Data) // in the cache of the log
	a.heal(0)
}

func TestPlacement_OperatorReplacesAStuckLeader(t *testing.T) {
	testkit.Long(t)
	inAiling(t, 3, 90*time.Millisecond, nil, func(t *testing.T, a *ailing) {
		a.nodes[2].group.Aside.Set(errors.New("no probe finds a majority"))
		a.damageNextEntry()
		a.mustStay(4)
		a.nodes[0].group.TransferLeadership(t.Context(), member(1).ID)
		a.mustMove(electionTimeout)
	})
}
