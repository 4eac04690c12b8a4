package sim_test

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/state/statemachine"
)

// InjectAll runs the faults of the plan, and ends them when their time is over.
func InjectAll(w *World) {
	for _, f := range w.Plan.Faults {
		Sleep(w.Ctx, f.At-w.Now())
		if w.Ctx.Err() != nil {
			return
		}
		target := aim(w, f)
		w.LogEvent("fault: %s, n%d", f, target)
		if of := Named(string(f.Kind)); of != nil {
			Start(w, of, f, w.Machines[target])
			continue
		}
		w.Disturb(0)
		inject(w, f, w.Machines[target], rand.New(rand.NewPCG(f.Dice, 0)))
	}
	Sleep(w.Ctx, w.Plan.Safety-w.Now())
}

// aim returns the machine that a fault hits now.
func aim(w *World, f Fault) int {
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
func inject(w *World, f Fault, p *Machine, dice *rand.Rand) {
	switch f.Kind {
	case Isolate, OneWay, Split, Partial, Bridged, Ring:
		w.CutFor(f, cutLinks(w, f.Kind, p.Index, dice))
	case Reset:
		w.Stats.CountFault(f.Kind)
		for _, q := range w.Machines {
			if q != p && dice.IntN(2) == 0 {
				w.Net.Break(Host(p.Index), Host(q.Index))
			}
		}
	case SlowLink:
		w.Stats.CountFault(f.Kind)
		stretch := int64(2 + dice.IntN(20))
		p.Slowdown.Store(stretch)
		w.AfterFault(f.For, func() { p.Slowdown.CompareAndSwap(stretch, 1) })
	case SetClock:
		if w.Plan.Clocks[p.Index].Set {
			w.Stats.CountFault(f.Kind)
			p.Clock.Set(Within(dice, Pick(dice, 10*time.Second, time.Hour, OffsetMax)))
		}
	case Suspend:
		// Its goroutines continue, because all share one clock, but the node is cut off.
		if len(w.Machines) > 1 {
			w.CutFor(f, cutLinks(w, Isolate, p.Index, dice))
		}
		suspendMachine(w, f, p)
	case SlowDisk:
		slowDownDisk(w, f, p, dice)
	case FailDisk:
		breakDisk(w, f, p, dice)
	case TransferLeader:
		if l := p.Running(); l != nil {
			transferLeadership(w, f, l, dice)
		}
	case LostWindow, StuckTransfer:
		injectWindowFault(w, f, p, dice)
	case StaleProposal:
		w.Stats.CountFault(f.Kind)
		w.Faults.Go(func() {
			ProposeAfterOthersLed(w.FaultsDone, w, p, CommandTimeMax/4+time.Duration(dice.Int64N(int64(CommandTimeMax*3/4))), dice)
		})
	case Hanging:
		w.Stats.CountFault(f.Kind)
		w.Faults.Go(func() { ClientsOf(w).Hang(p.Index, dice.IntN(2) == 0) })
	case Crash, Kill, Restart:
		w.Faults.Go(func() { restartNode(w, f, p, dice) })
	case Outage:
		w.Faults.Go(func() { powerOutage(w, f, dice) })
	case Rollback:
		w.Faults.Go(func() { rollBack(w, p) })
	case LoseDirectory:
		w.Faults.Go(func() { removeDirectory(w, p) })
	case Replace, LoseWAL, Corrupt:
		w.Faults.Go(func() { destroyDisk(w, f.Kind, p, dice) })
	case Join:
		w.Faults.Go(func() { joinMachine(w, f, dice) })
	case Remove:
		w.Faults.Go(func() { removeMember(w, f, p, dice) })
	case Move:
		w.Faults.Go(func() { moveMachines(w, p, dice) })
	case NewRelease, OldRelease, Finish:
		w.Faults.Go(func() { injectLevelFault(w, f, p, dice) })
	case Standby:
		w.Faults.Go(func() { awaitStandby(w, f, p, dice) })
	default:
		injectAilment(w, f, p, dice)
	}
}

// The faults of core plans, in groups that a product plan draws together.
var _ = []*Feature{
	Register(Feature{Name: "partitions", Class: ClassFault, NodesMin: 2, Kinds: []Kind{Isolate, Isolate, OneWay, Split, Partial, Bridged, Ring}}),
	Register(Feature{Name: "broken-links", Class: ClassFault, NodesMin: 2, Kinds: []Kind{Reset, Firewall, LargeLost, RefusedEntry}}),
	Register(Feature{Name: "latency", Class: ClassFault, NodesMin: 2, Kinds: []Kind{SlowLink, AilingLinks, AllLinksSlow}}),
	Register(Feature{Name: "crashes", Class: ClassFault, Kinds: []Kind{Crash, Crash, Kill, Kill, Outage, FailDisk}}),
	Register(Feature{Name: "clocks", Class: ClassFault, Kinds: []Kind{SetClock, Suspend}}),
	Register(Feature{Name: "lost-logs", Class: ClassFault, NodesMin: 3, Kinds: []Kind{Replace, LoseWAL, Corrupt, Rollback, LoseDirectory}}),
	Register(Feature{
		Name: "entries-in-flight", Class: ClassFault, NodesMin: 3, Kinds: WindowKinds,
		Draw: func(p *Plan, r *rand.Rand) any {
			p.Window = Pick(r, 2, statemachine.WindowMax)
			return p.Window
		},
	}),
}
