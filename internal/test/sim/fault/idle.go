package fault

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// RunIdlePeriods runs the idle periods of the plan.
func RunIdlePeriods(w *world.World) {
	s := workload.NewIdleClients(w)
	for i, n := range w.Plan.IdlePeriods {
		waitForReads(w)
		s.Lock(n.TTL)
		s.MakeCall(i)
		w.LogEvent("idle for %v, then %s, all %v, down for %v", n.Idle, n.End, n.All, n.Down)
		w.Sleep(n.Idle)
		w.ServingSince.Store(math.MaxInt64)
		endIdlePeriod(w, n)
		if n.End == plan.Suspend && n.All {
			s.Lock(n.After)
			restartNode(w, plan.Fault{Kind: plan.Crash, For: time.Second}, w.Machines[max(w.Leader(), 0)], s.Random)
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
func waitForReads(w *world.World) {
	began := w.Now()
	for w.Ctx.Err() == nil {
		for _, p := range w.Machines {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			replies, sent, received := w.Execute(ctx, p.Index, []quorate.Call{service.MustCall(service.Held{Key: "missing"})})
			cancel()
			if sent && received && replies[0].Err == nil {
				return
			}
		}
		if w.Now()-began > plan.RecoverMax {
			w.Fail("progress", "%v after an idle period no node answers: %+v", plan.RecoverMax, w.Statuses())
		}
		w.Sleep(20 * time.Millisecond)
	}
}

// endIdlePeriod causes the event at the end of an idle period.
func endIdlePeriod(w *world.World, n plan.IdlePeriod) {
	dice := rand.New(rand.NewPCG(n.Dice, 0))
	f := plan.Fault{Kind: n.End, For: n.Down}
	w.LeaderChanges.Add(1) // before anything checks who leads
	leader := max(w.Leader(), 0)
	switch {
	case n.End == plan.TransferLeader:
		if l := w.Machines[leader].Running(); l != nil {
			w.Stats.CountFault(plan.TransferLeader)
			l.Node.TransferLeadership(w.Ctx)
		}
	case n.End == plan.SetClock:
		w.Stats.CountFault(plan.SetClock)
		for _, p := range w.Machines {
			p.Clock.Set(draw.Within(dice, plan.OffsetMax))
		}
		w.Sleep(clockChangeMax)
	case n.End == plan.Suspend:
		for _, p := range w.Machines {
			if !n.All || p.Index == leader {
				w.Stats.CountFault(plan.Suspend)
				p.Clock.Suspend(n.All)
			}
		}
		w.SuspendedTime.Add(int64(n.Down))
		w.Sleep(n.Down)
		for _, p := range w.Machines {
			p.Clock.Resume()
		}
		w.Sleep(clockChangeMax)
	case n.End == plan.Outage:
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
