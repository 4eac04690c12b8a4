package raftgroup_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestElection_WithSlowDisks(t *testing.T) {
	clusters := []struct {
		nodes int
		slow  []int
	}{{3, []int{2}}, {3, []int{0, 1, 2}}, {5, []int{3, 4}}, {5, []int{0, 1, 2, 3, 4}}}
	syncs := []time.Duration{time.Second, 300 * time.Millisecond, 2 * time.Second}
	for _, c := range clusters[:testkit.Size(2, 4)] {
		for _, sync := range syncs[:testkit.Size(1, 3)] {
			for _, loss := range []string{"stops", "is silent", "is silent at once"} {
				t.Run(fmt.Sprintf("%v of %d need %v, the leader %s", c.slow, c.nodes, sync, loss), func(t *testing.T) {
					inAiling(t, c.nodes, 50*time.Millisecond, nil, func(t *testing.T, a *ailing) {
						for _, i := range c.slow {
							a.syncs[i].Store(int64(sync))
						}
						a.mustReplaceLeader(loss, 15*electionTimeout+30*sync)
					})
				})
			}
		}
	}
}

// mustReplaceLeader takes node 0 away, and checks that another node serves within a limit.
func (a *ailing) mustReplaceLeader(loss string, limit time.Duration) {
	if loss != "is silent at once" { // then no node knows yet that its disk is slow
		time.Sleep(5 * electionTimeout)
	}
	_, before := a.newest()
	if loss == "stops" {
		a.nodes[0].transport.Close()
	} else {
		a.cut(0)
	}
	for began := time.Now(); time.Since(began) < limit; time.Sleep(electionTimeout / 10) {
		if leader, term := a.newest(); leader > 0 {
			a.t.Logf("replaced after %v and %d terms", time.Since(began), term-before)
			return
		}
	}
	a.t.Fatalf("no leader after %v\n%s", limit, a.status())
}

// A leader could not keep its lease over these links. Its election would only delay a majority with faster ones.
func TestElection_NeedsRoundTripsWithinTheTimeout(t *testing.T) {
	for _, delay := range []time.Duration{520 * time.Millisecond, 700 * time.Millisecond} {
		t.Run(delay.String(), func(t *testing.T) {
			inAiling(t, 3, electionTimeout, nil, func(t *testing.T, a *ailing) {
				_, term := a.newest()
				a.cut(2)
				a.slowLinks(0, delay)
				time.Sleep(30 * electionTimeout)
				for i, n := range a.nodes {
					if now := n.group.Status().Term; now != term {
						t.Fatalf("a useless election: the term of node %d went from %d to %d", i, term, now)
					}
				}
				a.slowLinks(0, electionTimeout/10)
				a.leader()
			})
		})
	}
}

// The vote file has two copies, so two syncs are the least.
func TestElection_StoresTermAndVoteTogether(t *testing.T) {
	var syncs [3]atomic.Int32
	count := func(i int, _ *raftgroup.Config, w *wal.Options) {
		w.FS = errorfs.Wrap(w.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, "vote") {
				syncs[i].Add(1)
			}
			return nil
		}))
	}
	inClusterOf(t, 3, count, func(t *testing.T, c *cluster) {
		c.lead(0)
		c.stop(2)
		syncs[0].Store(0)
		syncs[1].Store(0)
		c.lead(1)
		if voter, candidate := syncs[0].Load(), syncs[1].Load(); voter != 2 || candidate != 2 {
			t.Errorf("the voter has synced %d times and the candidate %d times, want 2 each", voter, candidate)
		}
	})
}
