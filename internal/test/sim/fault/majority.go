package fault

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// LoseMajority is the last fault of a run: all nodes lose power while clients write, and most of them do not
// come back. A person recovers the cluster from the others.
//
// Only the newest writes may be lost, and none that was acknowledged before the time up to which the log of
// the survivors is said to be complete. When the lost nodes come back all the same, they are a majority of the
// old cluster. They must not serve it, and stop.
func LoseMajority(w *world.World) {
	all := w.Survivors()
	if len(all) < 3 || w.Plan.Product != nil || w.Plan.Members || w.Plan.Ailing || w.Plan.IdlePeriods != nil || w.Ctx.Err() != nil {
		return
	}
	dice := draw.Source(w.Plan.Seed, "majority")
	dice.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	left := 1 + dice.IntN((len(all)-1)/2)
	writes := startWriters(w, all)
	writes.runFor(w.Ctx, time.Duration(dice.Int64N(int64(2*time.Second))))
	for i, p := range all {
		if i == left && dice.IntN(2) == 0 { // meanwhile the others acknowledge what the survivors lack
			writes.runFor(w.Ctx, time.Duration(dice.Int64N(int64(3*w.Plan.ElectionTimeout))))
		}
		p.Exclusive(func() { p.Crash(p.Running(), dice.IntN(101)) })
	}
	acknowledged := writes.stop()
	w.LogEvent("%d of %d nodes are lost, after %d writes", len(all)-left, len(all), len(acknowledged))

	survivors := startAgain(w, all[:left])
	defer survivors.close()
	var found node.Recovery
	survivors.await("recovers the cluster", func(n *node.Node) (err error) {
		if found.Cluster == "" { // once is enough
			found, err = n.Recover(w.Ctx)
		}
		return err
	})
	old := found.Cluster
	var kept map[int64][]uint64
	survivors.await("serves the new cluster", func(n *node.Node) (err error) {
		if n.Cluster() == old {
			return errors.New("it is still in the old cluster")
		}
		kept, err = quorate.Ask(w.Ctx, n, service.Marks{})
		return err
	})
	checkKept(w, kept, acknowledged, found)
	checkRevisions(w, survivors, acknowledged)

	lost := startAgain(w, all[left:])
	defer lost.close()
	lost.await("stops", func(n *node.Node) error {
		if err := n.Err(); errors.Is(err, node.ErrRecovered) {
			return nil
		}
		ctx, cancel := context.WithTimeout(w.Ctx, 100*time.Millisecond)
		defer cancel()
		_, err := quorate.Do(ctx, n, service.Hold{Key: "lost", TTL: time.Second})
		if err == nil {
			w.Fail("recovery", "lost nodes serve the cluster %s, which was recovered without them", n.Cluster())
		}
		return fmt.Errorf("it runs: %v", err)
	})
}

// checkKept checks which writes a recovered cluster has.
func checkKept(w *world.World, kept map[int64][]uint64, acknowledged []write, found node.Recovery) {
	for token, revisions := range w.Effects {
		if len(kept[token]) != len(revisions) {
			w.Fail("recovery", "operation with token %d had effects at %d, and now at %d", token, revisions, kept[token])
		}
	}
	firstLost := ^uint64(0)
	for _, a := range acknowledged {
		if len(kept[a.token]) == 0 {
			firstLost = min(firstLost, a.revision)
			if a.at.Before(found.Complete) {
				w.Fail("recovery", "a write of %v is lost, and the log should be complete up to %v", a.at, found.Complete)
			}
		}
	}
	for _, a := range acknowledged {
		if at := kept[a.token]; len(at) > 1 || len(at) == 1 && (at[0] != a.revision || at[0] > firstLost) {
			w.Fail("recovery", "the write of revision %d is now at %d, and that of %d is lost", a.revision, at, firstLost)
		}
	}
}

// checkRevisions checks that a recovered cluster continues above all revisions of the old one, also those that it lost.
func checkRevisions(w *world.World, survivors *revived, acknowledged []write) {
	var revision uint64
	survivors.await("answers a read", func(n *node.Node) error {
		reply := n.Execute(w.Ctx, []quorate.Call{service.MustCall(service.Marks{})})[0]
		revision = reply.Revision
		return reply.Err
	})
	for _, a := range acknowledged {
		if w.Ctx.Err() == nil && (revision <= a.revision || revision >= 1<<53) {
			w.Fail("recovery", "the recovered cluster is at revision %d, and the old one has acknowledged %d", revision, a.revision)
		}
	}
}

// write is an acknowledged write.
type write struct {
	token    int64
	revision uint64
	at       time.Time
}

// writers write through all nodes until they are stopped.
type writers struct {
	quit  context.CancelFunc
	tasks sync.WaitGroup
	// paced is set while each write is followed by writerPause.
	paced atomic.Bool

	// mu guards acknowledged.
	mu           sync.Mutex
	acknowledged []write
}

func startWriters(w *world.World, machines []*world.Machine) *writers {
	ctx, quit := context.WithCancel(w.Ctx)
	all := &writers{quit: quit}
	for i, p := range machines {
		all.tasks.Go(func() {
			for token := int64(-1 - i); ctx.Err() == nil; token -= int64(len(machines)) { // those of clients are positive
				calling, cancel := context.WithTimeout(ctx, time.Second)
				replies, sent, received := w.Execute(calling, p.Index, []quorate.Call{service.MustCall(service.Del{Key: "last", Token: token})})
				cancel()
				if !sent {
					return
				}
				if received && replies[0].Err == nil {
					all.mu.Lock()
					all.acknowledged = append(all.acknowledged, write{token, replies[0].Revision, time.Now()})
					all.mu.Unlock()
				}
				if all.paced.Load() {
					world.Sleep(ctx, writerPause)
				}
			}
		})
	}
	return all
}

// writerPause bounds the real time of a run. Fast links carry tens of thousands of writes in a virtual second.
const writerPause = 10 * time.Millisecond

// runFor lets the writers work with pauses, and then briefly without. So writes are in flight when it returns.
func (a *writers) runFor(ctx context.Context, length time.Duration) {
	a.paced.Store(true)
	world.Sleep(ctx, length)
	a.paced.Store(false)
	world.Sleep(ctx, 2*writerPause)
}

func (a *writers) stop() []write {
	a.quit()
	a.tasks.Wait()
	return a.acknowledged
}

// revived is nodes that run again after the last fault. The checks of a run know nothing of them.
type revived struct {
	sim      *world.World
	machines []*world.Machine
	nodes    []*node.Node
	hosts    []*memnet.Host
}

func startAgain(w *world.World, machines []*world.Machine) *revived {
	r := &revived{w, machines, make([]*node.Node, len(machines)), make([]*memnet.Host, len(machines))}
	for i := range machines {
		r.start(i)
	}
	return r
}

func (r *revived) start(i int) {
	var err error
	if r.nodes[i], r.hosts[i], err = r.machines[i].StartGhost(r.machines[i].CurrentDisk(), nil); err != nil {
		r.sim.Fail("recovery", "n%d does not start: %v", r.machines[i].Index, err)
	}
}

// await waits until a condition is true for each node. Nodes that stop to be restarted are.
func (r *revived) await(what string, done func(*node.Node) error) {
	began := r.sim.Now()
	for i := range r.nodes {
		for r.sim.Ctx.Err() == nil {
			for j, n := range r.nodes {
				if errors.Is(n.Err(), node.ErrRestart) {
					n.Close(world.Canceled())
					r.start(j)
				}
			}
			if r.sim.Ctx.Err() != nil {
				return
			}
			err := done(r.nodes[i])
			if err == nil {
				break
			}
			if r.sim.Now()-began > 3*plan.RecoverMax {
				r.sim.Fail("recovery", "after %v it is not true that n%d %s: %v", 3*plan.RecoverMax, r.machines[i].Index, what, err)
			}
			r.sim.Sleep(50 * time.Millisecond)
		}
	}
}

func (r *revived) close() {
	for i, n := range r.nodes {
		if n != nil {
			n.Close(world.Canceled())
			r.hosts[i].PowerOff()
		}
	}
}
