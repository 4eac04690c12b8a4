package raftgroup_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
)

// inClusterWithBlockers is inCluster with a syncBlocker for each log. Node 0 leads, and all nodes
// have applied one Add.
func inClusterWithBlockers(t *testing.T, f func(t *testing.T, c *cluster, blockers []*syncBlocker)) {
	blockers := []*syncBlocker{{}, {}, {}}
	inClusterOf(t, len(blockers), func(i int, _ *raftgroup.Config, w *wal.Options) {
		w.FS = errorfs.Wrap(w.FS, blockers[i])
	}, func(t *testing.T, c *cluster) {
		c.lead(0)
		c.mustAdd(0, 1)
		c.converge(1)
		f(t, c, blockers)
	})
}

// addResult is the result of an Add.
type addResult struct {
	sum int64
	err error
}

func (c *cluster) addAsync(i int) <-chan addResult {
	done := make(chan addResult, 1)
	go func() {
		sum, err := c.add(i)
		done <- addResult{sum, err}
	}()
	return done
}

func TestGroup_Propose_HidesEntriesUntilTheyAreDurable(t *testing.T) {
	inClusterWithBlockers(t, func(t *testing.T, c *cluster, blockers []*syncBlocker) {
		for _, n := range c.nodes[1:] {
			n.group.Aside.Set(errors.New("the leader must not hand over"))
		}
		before := c.nodes[0].log.LastIndex()
		release := blockers[0].block()
		done := c.addAsync(0)
		c.until("both followers have the entry", func() bool {
			return c.nodes[1].log.LastIndex() == before+1 && c.nodes[2].log.LastIndex() == before+1
		})
		time.Sleep(4 * electionTimeout) // after five the leader would give up
		for i, n := range c.nodes {
			if n.group.Committed() != before || n.group.Status().CommitIndex != before || n.machine.Meta().Index != before {
				t.Errorf("node %d shows an entry that the leader has not made durable:\n%s", i, c.status())
			}
		}
		if commit, err := c.nodes[0].group.Commit(); err != nil || commit.Index != before {
			t.Errorf("the leader sends readers commit index %v, %v; only %d is durable", commit, err, before)
		}
		select {
		case got := <-done:
			release(nil)
			t.Fatalf("the call was answered too early: %v", got)
		default:
		}
		release(nil)
		if got := <-done; got.err != nil || got.sum != 2 {
			t.Errorf("after the entry was durable, the answer was %v", got)
		}
		c.converge(2)
	})
}

func TestGroup_Propose_DiskFailsBeforeTheAnswer(t *testing.T) {
	inClusterWithBlockers(t, func(t *testing.T, c *cluster, blockers []*syncBlocker) {
		before := c.nodes[0].log.LastIndex()
		release := blockers[0].block()
		done := c.addAsync(0)
		c.until("a follower has the entry", func() bool { return c.nodes[1].log.LastIndex() == before+1 })
		broken := errors.New("broken")
		release(broken)
		got := <-done
		if e, ok := errors.AsType[*quorate.Error](got.err); !ok || !e.OutcomeUnknown {
			t.Errorf("the answer is %v, want an unknown outcome", got)
		}
		if err := <-c.nodes[0].failed; !errors.Is(err, broken) {
			t.Errorf("the node stopped with %v", err)
		}
		if at := c.nodes[0].machine.Meta().Index; at != before {
			t.Errorf("it applied entry %d, which is not durable", at)
		}
		c.stop(0)
		c.mustAdd(c.leader(), 1)
		c.converge(3) // a majority has the entry
	})
}

func TestGroup_Propose_CrashBeforeTheEntryIsDurable(t *testing.T) {
	inClusterWithBlockers(t, func(t *testing.T, c *cluster, blockers []*syncBlocker) {
		before := c.nodes[0].log.LastIndex()
		release := blockers[0].block()
		done := c.addAsync(0)
		c.until("both followers have the entry", func() bool {
			return c.nodes[1].log.LastIndex() == before+1 && c.nodes[2].log.LastIndex() == before+1
		})
		time.AfterFunc(time.Millisecond, func() { release(nil) }) // c.crash closes the log, which waits for the sync
		c.crash(0, rand.New(rand.NewPCG(1, 1)))
		<-done
		c.start(0)
		c.converge(2)
	})
}
