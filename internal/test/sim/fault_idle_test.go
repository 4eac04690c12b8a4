package sim_test

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
)

// runIdlePeriods runs the idle periods of the plan.
func runIdlePeriods(w *simulation) {
	s := newIdleClients(w)
	for i, n := range w.plan.IdlePeriods {
		waitForReads(w)
		s.lock(n.TTL)
		s.makeCall(i)
		w.logEvent("idle for %v, then %s, all %v, down for %v", n.Idle, n.End, n.All, n.Down)
		w.sleep(n.Idle)
		w.servingSince.Store(math.MaxInt64)
		endIdlePeriod(w, n)
		if n.End == suspend && n.All {
			s.lock(n.After)
			restartNode(w, fault{Kind: crash, For: time.Second}, w.machines[max(w.leader(), 0)], s.random)
		}
		waitForReads(w)
		w.servingSince.Store(int64(w.now()))
		s.lock(n.After)
		s.makeCall(i + 100)
		s.repeatCalls()
	}
	s.watching.Wait()
}

// clockChangeMax is how long nodes may take to notice changed clocks and to rewrite their notes.
const clockChangeMax = 3 * time.Second

// waitForReads waits until the cluster answers reads.
func waitForReads(w *simulation) {
	began := w.now()
	for w.ctx.Err() == nil {
		for _, p := range w.machines {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			replies, sent, received := w.execute(ctx, p.index, []quorate.Call{mustCall(held{"missing"})})
			cancel()
			if sent && received && replies[0].Err == nil {
				return
			}
		}
		if w.now()-began > recoverMax {
			w.fail("progress", "%v after an idle period no node answers: %+v", recoverMax, w.statuses())
		}
		w.sleep(20 * time.Millisecond)
	}
}

// endIdlePeriod causes the event at the end of an idle period.
func endIdlePeriod(w *simulation, n idlePeriod) {
	dice := rand.New(rand.NewPCG(n.Dice, 0))
	f := fault{Kind: n.End, For: n.Down}
	w.leaderChanges.Add(1) // before anything checks who leads
	leader := max(w.leader(), 0)
	switch {
	case n.End == transferLeader:
		if l := w.machines[leader].running(); l != nil {
			w.stats.countFault(transferLeader)
			l.node.TransferLeadership(w.ctx)
		}
	case n.End == setClock:
		w.stats.countFault(setClock)
		for _, p := range w.machines {
			p.clock.set(within(dice, offsetMax))
		}
		w.sleep(clockChangeMax)
	case n.End == suspend:
		for _, p := range w.machines {
			if !n.All || p.index == leader {
				w.stats.countFault(suspend)
				p.clock.suspend(n.All)
			}
		}
		w.suspendedTime.Add(int64(n.Down))
		w.sleep(n.Down)
		for _, p := range w.machines {
			p.clock.resume()
		}
		w.sleep(clockChangeMax)
	case n.End == outage:
		powerOutage(w, f, dice)
	case n.All:
		for _, p := range w.machines {
			p.exclusive(func() { p.closeNode(2 * time.Second) })
		}
		w.sleep(n.Down)
		for _, p := range w.machines {
			p.exclusive(p.start)
		}
	default:
		restartNode(w, f, w.machines[leader], dice)
	}
}
