package node_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// censusLoad makes calls through the nodes of a cluster, while these are restarted.
type censusLoad struct {
	censusCluster
	// serving is whether a node takes calls, and the node if so. calls counts those that it has.
	serving [3]atomic.Pointer[node.Node]
	calls   [3]atomic.Int64
	stopped atomic.Bool
	callers sync.WaitGroup
}

func newCensusLoad(c censusCluster) *censusLoad {
	l := &censusLoad{censusCluster: c}
	for i, n := range c.nodes {
		l.serving[i].Store(n)
	}
	return l
}

// run starts a caller, which pauses after each call.
func (l *censusLoad) run(seed uint64, pause time.Duration, call func(*node.Node, *rand.Rand)) {
	l.callers.Go(func() {
		for r := rand.New(rand.NewPCG(seed, 0)); !l.stopped.Load(); time.Sleep(pause) {
			i := r.IntN(len(l.serving))
			l.calls[i].Add(1)
			if n := l.serving[i].Load(); n != nil {
				call(n, r)
			}
			l.calls[i].Add(-1)
		}
	})
}

func (l *censusLoad) end() {
	l.stopped.Store(true)
	l.callers.Wait()
}

// restart restarts a node with a release, as behind a load balancer.
func (l *censusLoad) restart(i int, release *quorate.Service) {
	for l.serving[i].Store(nil); l.calls[i].Load() > 0; {
		time.Sleep(time.Millisecond)
	}
	l.upgrade(i, release)
	l.serving[i].Store(l.nodes[i])
}

// delayLinks makes messages take time, so that faults and calls come between the steps of a fill.
func (c censusCluster) delayLinks(d time.Duration) {
	for i := range c.nodes {
		for other := range c.nodes {
			c.net.Delay(host(i), host(other), func() time.Duration { return d })
		}
	}
}

// relocateAnyhow makes a random write to one of so many rows.
func relocateAnyhow(ctx context.Context, n *node.Node, r *rand.Rand, rows int64) error {
	write := Relocate{ID: r.Int64N(rows), City: fmt.Sprint("city", r.IntN(1000))}
	switch r.IntN(8) {
	case 0:
		write.City = ""
	case 1:
		write.TTL = time.Duration(1+r.IntN(3000)) * time.Millisecond
	}
	if r.IntN(4) == 0 {
		return write.byUpdate(ctx, n)
	}
	return write.byCommand(ctx, n)
}

// A rolling upgrade adds an index to a table that callers write to. No call fails or waits longer than a command may
// run, and in the end the index equals a scan. The soak size runs in real time and on real disks.
func TestIndex_RollingUpgrade_UnderLoad(t *testing.T) {
	testkit.Concurrent(t)
	if !testkit.Soaking() {
		inBubble(t, func(t *testing.T) {
			c := startCensus(t, plainRelease, plainRelease, plainRelease)
			c.delayLinks(time.Millisecond)
			upgradeUnderLoad(t, c, testkit.Size[int64](2000, 5000))
		})
		return
	}
	c := censusCluster{cluster: newCluster(t, 3)}
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	c.change = func(i int, config *node.Config) {
		*config = platform.With(*config, platform.Platform{})
		config.Dir = dirs[i]
	}
	for i := range c.nodes {
		c.startAs(i, plainRelease)
	}
	c.ready()
	upgradeUnderLoad(t, c, 1_000_000)
}

func upgradeUnderLoad(t *testing.T, c censusCluster, rows int64) {
	defer c.close()
	c.populate(rows)
	l := newCensusLoad(c)
	defer l.end()
	const callers = 8
	var waits [callers][]time.Duration
	for caller := range waits {
		l.run(uint64(caller), time.Millisecond, func(n *node.Node, r *rand.Rand) {
			began := time.Now()
			if err := relocateAnyhow(t.Context(), n, r, rows+rows/10); err != nil {
				t.Errorf("a write has failed: %v", err)
			}
			waits[caller] = append(waits[caller], time.Since(began))
		})
	}
	began := time.Now()
	for i := range c.nodes {
		l.restart(i, cityRelease)
	}
	for len(c.nodes[0].Status(t.Context()).Indexes) > 0 {
		if time.Sleep(10 * time.Millisecond); time.Since(began) > 10*time.Minute {
			t.Fatalf("the index is not ready: %v", c.nodes[0].Status(t.Context()).Indexes)
		}
	}
	took := time.Since(began)
	l.end()
	all := slices.Sorted(slices.Values(slices.Concat(waits[:]...)))
	longest := all[len(all)-1]
	t.Logf("%d rows: ready %v after the upgrade began; %d writes meanwhile took %v in the median, %v at p99, %v at most",
		rows, took, len(all), all[len(all)/2], all[len(all)*99/100], longest)
	if longest > quorate.TxTimeMax {
		t.Errorf("a write has waited for %v", longest)
	}
	for i := range c.nodes {
		c.must(c.audit(i))
	}
}

// Nodes are cut off and restarted with one release or the other, and leadership moves. Each read of the index
// equals a scan, or is refused.
func TestIndex_MixedReleases_UnderFaults(t *testing.T) {
	testkit.Long(t)
	for seed := range cmp.Or(seeds.Count(), 4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { inBubble(t, func(t *testing.T) { mixReleases(t, seed) }) })
	}
}

func mixReleases(t *testing.T, seed uint64) {
	const rows = 2100 // three steps
	c := startCensus(t, plainRelease, cityRelease, cityRelease)
	defer c.close()
	c.populate(rows)
	c.delayLinks(20 * time.Millisecond)
	l := newCensusLoad(c)
	defer l.end()
	for caller := range uint64(3) {
		l.run(seed<<2|caller, 20*time.Millisecond, func(n *node.Node, r *rand.Rand) {
			_ = relocateAnyhow(t.Context(), n, r, rows) // its outcome does not matter
		})
	}
	l.run(seed<<2|3, 200*time.Millisecond, func(n *node.Node, _ *rand.Rand) {
		if n.Service() != cityRelease {
			return
		}
		if err := n.View(t.Context(), cityCensus.differs); err != nil && quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Error(err)
		}
	})
	r := rand.New(rand.NewPCG(seed, 1))
	for range 14 {
		time.Sleep(time.Duration(r.IntN(400)) * time.Millisecond)
		switch leader := c.leader(); r.IntN(4) {
		case 0:
			c.isolate(leader)
			time.Sleep(2 * time.Second)
			c.heal()
		case 1:
			l.restart(leader, []*quorate.Service{plainRelease, cityRelease}[r.IntN(2)])
		default:
			c.nodes[leader].TransferLeadership(t.Context())
		}
	}
	for i := range c.nodes {
		l.restart(i, cityRelease)
	}
	l.end()
	c.mustShow(0, "[]")
	c.must(c.audit(0))
}
