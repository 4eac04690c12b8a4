package fault

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// InjectAll runs the faults of the plan, and ends them when their time is over.
func InjectAll(w *world.World) {
	for _, f := range w.Plan.Faults {
		world.Sleep(w.Ctx, f.At-w.Now())
		if w.Ctx.Err() != nil {
			return
		}
		target := aim(w, f)
		w.LogEvent("fault: %s, n%d", f, target)
		if of := feature.Named(string(f.Kind)); of != nil {
			feature.Start(w, of, f, w.Machines[target])
			continue
		}
		w.Disturb(0)
		inject(w, f, w.Machines[target], rand.New(rand.NewPCG(f.Dice, 0)))
	}
	world.Sleep(w.Ctx, w.Plan.Safety-w.Now())
}

// aim returns the machine that a fault hits now.
func aim(w *world.World, f plan.Fault) int {
	if f.Aim == "observer" {
		return anyObserver(w, f)
	}
	leader := w.Leader()
	if f.Aim == "leader" && leader >= 0 {
		return leader
	}
	for i := range w.Machines {
		at := (f.Target + i) % len(w.Machines)
		if f.Aim == "follower" && at != leader && w.Machines[at].Running() != nil {
			return at
		}
	}
	return f.Target
}

// inject starts one fault.
func inject(w *world.World, f plan.Fault, p *world.Machine, dice *rand.Rand) {
	switch f.Kind {
	case plan.Isolate, plan.OneWay, plan.Split, plan.Partial, plan.Bridged, plan.Ring:
		w.CutFor(f, cutLinks(w, f.Kind, p.Index, dice))
	case plan.Reset:
		w.Stats.CountFault(f.Kind)
		for _, q := range w.Machines {
			if q != p && dice.IntN(2) == 0 {
				w.Net.Break(world.Host(p.Index), world.Host(q.Index))
			}
		}
	case plan.SlowLink:
		w.Stats.CountFault(f.Kind)
		stretch := int64(2 + dice.IntN(20))
		p.Slowdown.Store(stretch)
		w.AfterFault(f.For, func() { p.Slowdown.CompareAndSwap(stretch, 1) })
	case plan.SetClock:
		if w.Plan.Clocks[p.Index].Set {
			w.Stats.CountFault(f.Kind)
			p.Clock.Set(draw.Within(dice, draw.Pick(dice, 10*time.Second, time.Hour, plan.OffsetMax)))
		}
	case plan.Suspend:
		// Its goroutines continue, because all share one clock, but the node is cut off.
		if len(w.Machines) > 1 {
			w.CutFor(f, cutLinks(w, plan.Isolate, p.Index, dice))
		}
		suspendMachine(w, f, p)
	case plan.SlowDisk:
		slowDownDisk(w, f, p, dice)
	case plan.FailDisk:
		breakDisk(w, f, p, dice)
	case plan.TransferLeader:
		if l := p.Running(); l != nil {
			transferLeadership(w, f, l, dice)
		}
	case plan.LostWindow, plan.StuckTransfer:
		injectWindowFault(w, f, p, dice)
	case plan.StaleProposal:
		w.Stats.CountFault(f.Kind)
		w.Faults.Go(func() {
			ProposeAfterOthersLed(w.FaultsDone, w, p, plan.CommandTimeMax/4+time.Duration(dice.Int64N(int64(plan.CommandTimeMax*3/4))), dice)
		})
	case plan.Hanging:
		w.Stats.CountFault(f.Kind)
		w.Faults.Go(func() { workload.ClientsOf(w).Hang(p.Index, dice.IntN(2) == 0) })
	case plan.Crash, plan.Kill, plan.Restart:
		w.Faults.Go(func() { restartNode(w, f, p, dice) })
	case plan.Outage:
		w.Faults.Go(func() { powerOutage(w, f, dice) })
	case plan.Rollback:
		w.Faults.Go(func() { rollBack(w, p) })
	case plan.LoseDirectory:
		w.Faults.Go(func() { removeDirectory(w, p) })
	case plan.Replace, plan.LoseWAL, plan.Corrupt:
		w.Faults.Go(func() { destroyDisk(w, f.Kind, p, dice) })
	case plan.Join:
		w.Faults.Go(func() { joinMachine(w, f, dice) })
	case plan.Remove:
		w.Faults.Go(func() { removeMember(w, f, p, dice) })
	case plan.Move:
		w.Faults.Go(func() { moveMachines(w, p, dice) })
	case plan.NewRelease, plan.OldRelease, plan.Finish:
		w.Faults.Go(func() { injectLevelFault(w, f, p, dice) })
	case plan.Standby:
		w.Faults.Go(func() { awaitStandby(w, f, p, dice) })
	default:
		injectAilment(w, f, p, dice)
	}
}

// The faults of core plans, in groups that a product plan draws together.
var _ = []*feature.Feature{
	feature.Register(feature.Feature{Name: "partitions", Class: feature.ClassFault, NodesMin: 2, Kinds: []plan.Kind{plan.Isolate, plan.Isolate, plan.OneWay, plan.Split, plan.Partial, plan.Bridged, plan.Ring}}),
	feature.Register(feature.Feature{Name: "broken-links", Class: feature.ClassFault, NodesMin: 2, Kinds: []plan.Kind{plan.Reset, plan.Firewall, plan.LargeLost, plan.RefusedEntry}}),
	feature.Register(feature.Feature{Name: "latency", Class: feature.ClassFault, NodesMin: 2, Kinds: []plan.Kind{plan.SlowLink, plan.AilingLinks, plan.AllLinksSlow}}),
	feature.Register(feature.Feature{Name: "crashes", Class: feature.ClassFault, Kinds: []plan.Kind{plan.Crash, plan.Crash, plan.Kill, plan.Kill, plan.Outage, plan.FailDisk}}),
	feature.Register(feature.Feature{Name: "clocks", Class: feature.ClassFault, Kinds: []plan.Kind{plan.SetClock, plan.Suspend}}),
	feature.Register(feature.Feature{Name: "lost-logs", Class: feature.ClassFault, NodesMin: 3, Kinds: []plan.Kind{plan.Replace, plan.LoseWAL, plan.Corrupt, plan.Rollback, plan.LoseDirectory}}),
	feature.Register(feature.Feature{
		Name: "entries-in-flight", Class: feature.ClassFault, NodesMin: 3, Kinds: plan.WindowKinds,
		Draw: func(p *plan.Plan, r *rand.Rand) any {
			p.Window = draw.Pick(r, 2, statemachine.WindowMax)
			return p.Window
		},
	}),
}
