package sim_test

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
)

// RunIdlePeriods runs the idle periods of the plan.
func RunIdlePeriods(w *World) {
	s := NewIdleClients(w)
	for i, n := range w.Plan.IdlePeriods {
		waitForReads(w)
		s.Lock(n.TTL)
		s.MakeCall(i)
		w.LogEvent("idle for %v, then %s, all %v, down for %v", n.Idle, n.End, n.All, n.Down)
		w.Sleep(n.Idle)
		w.ServingSince.Store(math.MaxInt64)
		endIdlePeriod(w, n)
		if n.End == Suspend && n.All {
			s.Lock(n.After)
			restartNode(w, Fault{Kind: Crash, For: time.Second}, w.Machines[max(w.Leader(), 0)], s.Random)
		}
		waitForReads(w)
		w.ServingSince.Store(int64(w.Now()))
		s.Lock(n.After)
		s.MakeCall(i + 100)
		s.RepeatCalls()
	}
	s.Watching.Wait()
}

// clockChangeMax is how long nodes may take to notice changed clocks and to rewrite their notes.
const clockChangeMax = 3 * time.Second

// waitForReads waits until the cluster answers reads.
func waitForReads(w *World) {
	began := w.Now()
	for w.Ctx.Err() == nil {
		for _, p := range w.Machines {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			replies, sent, received := w.Execute(ctx, p.Index, []quorate.Call{MustCall(Held{Key: "missing"})})
			cancel()
			if sent && received && replies[0].Err == nil {
				return
			}
		}
		if w.Now()-began > RecoverMax {
			w.Fail("progress", "%v after an idle period no node answers: %+v", RecoverMax, w.Statuses())
		}
		w.Sleep(20 * time.Millisecond)
	}
}

// endIdlePeriod causes the event at the end of an idle period.
func endIdlePeriod(w *World, n IdlePeriod) {
	dice := rand.New(rand.NewPCG(n.Dice, 0))
	f := Fault{Kind: n.End, For: n.Down}
	w.LeaderChanges.Add(1) // before anything checks who leads
	leader := max(w.Leader(), 0)
	switch {
	case n.End == TransferLeader:
		if l := w.Machines[leader].Running(); l != nil {
			w.Stats.CountFault(TransferLeader)
			l.Node.TransferLeadership(w.Ctx)
		}
	case n.End == SetClock:
		w.Stats.CountFault(SetClock)
		for _, p := range w.Machines {
			p.Clock.Set(Within(dice, OffsetMax))
		}
		w.Sleep(clockChangeMax)
	case n.End == Suspend:
		for _, p := range w.Machines {
			if !n.All || p.Index == leader {
				w.Stats.CountFault(Suspend)
				p.Clock.Suspend(n.All)
			}
		}
		w.SuspendedTime.Add(int64(n.Down))
		w.Sleep(n.Down)
		for _, p := range w.Machines {
			p.Clock.Resume()
		}
		w.Sleep(clockChangeMax)
	case n.End == Outage:
		powerOutage(w, f, dice)
	case n.All:
		for _, p := range w.Machines {
			p.Exclusive(func() { p.CloseNode(2 * time.Second) })
		}
		w.Sleep(n.Down)
		for _, p := range w.Machines {
			p.Exclusive(p.Start)
		}
	default:
		restartNode(w, f, w.Machines[leader], dice)
	}
}
