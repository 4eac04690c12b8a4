package sim_test

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/state/statemachine"
)

// injectFaults runs the faults of the plan, and ends them when their time is over.
func injectFaults(w *simulation) {
	for _, f := range w.plan.Faults {
		sleep(w.ctx, f.At-w.now())
		if w.ctx.Err() != nil {
			return
		}
		target := aim(w, f)
		w.logEvent("fault: %s, n%d", f, target)
		if of := featureNamed(string(f.Kind)); of != nil {
			injectFeature(w, of, f, w.machines[target])
			continue
		}
		w.disturb(0)
		inject(w, f, w.machines[target], rand.New(rand.NewPCG(f.Dice, 0)))
	}
	sleep(w.ctx, w.plan.Safety-w.now())
}

// aim returns the machine that a fault hits now.
func aim(w *simulation, f fault) int {
	leader := w.leader()
	if f.Aim == "leader" && leader >= 0 {
		return leader
	}
	for i := range w.machines {
		at := (f.Target + i) % len(w.machines)
		if f.Aim == "follower" && at != leader && w.machines[at].running() != nil {
			return at
		}
	}
	return f.Target
}

// inject starts one fault.
func inject(w *simulation, f fault, p *machine, dice *rand.Rand) {
	switch f.Kind {
	case isolate, oneWay, split, partial, bridged, ring:
		w.cutFor(f, cutLinks(w, f.Kind, p.index, dice))
	case reset:
		w.stats.countFault(f.Kind)
		for _, q := range w.machines {
			if q != p && dice.IntN(2) == 0 {
				w.net.Break(host(p.index), host(q.index))
			}
		}
	case slowLink:
		w.stats.countFault(f.Kind)
		stretch := int64(2 + dice.IntN(20))
		p.slowdown.Store(stretch)
		w.afterFault(f.For, func() { p.slowdown.CompareAndSwap(stretch, 1) })
	case setClock:
		if w.plan.Clocks[p.index].Set {
			w.stats.countFault(f.Kind)
			p.clock.set(within(dice, pick(dice, 10*time.Second, time.Hour, offsetMax)))
		}
	case suspend:
		// Its goroutines continue, because all share one clock, but the node is cut off.
		if len(w.machines) > 1 {
			w.cutFor(f, cutLinks(w, isolate, p.index, dice))
		}
		suspendMachine(w, f, p)
	case slowDisk:
		slowDownDisk(w, f, p, dice)
	case failDisk:
		breakDisk(w, f, p, dice)
	case transferLeader:
		if l := p.running(); l != nil {
			transferLeadership(w, f, l, dice)
		}
	case lostWindow, stuckTransfer:
		injectWindowFault(w, f, p, dice)
	case staleProposal:
		w.stats.countFault(f.Kind)
		w.faults.Go(func() {
			proposeAfterOthersLed(w.faultsDone, w, p, commandTimeMax/4+time.Duration(dice.Int64N(int64(commandTimeMax*3/4))), dice)
		})
	case hanging:
		w.stats.countFault(f.Kind)
		w.faults.Go(func() { clientsOf(w).hang(p.index, dice.IntN(2) == 0) })
	case crash, kill, restart:
		w.faults.Go(func() { restartNode(w, f, p, dice) })
	case outage:
		w.faults.Go(func() { powerOutage(w, f, dice) })
	case rollback:
		w.faults.Go(func() { rollBack(w, p) })
	case loseDirectory:
		w.faults.Go(func() { removeDirectory(w, p) })
	case replace, loseWAL, corrupt:
		w.faults.Go(func() { destroyDisk(w, f.Kind, p, dice) })
	case join:
		w.faults.Go(func() { joinMachine(w, f, dice) })
	case remove:
		w.faults.Go(func() { removeMember(w, f, p, dice) })
	case move:
		w.faults.Go(func() { moveMachines(w, p, dice) })
	case newRelease, oldRelease, finish:
		w.faults.Go(func() { injectLevelFault(w, f, p, dice) })
	case standby:
		w.faults.Go(func() { awaitStandby(w, f, p, dice) })
	default:
		injectAilment(w, f, p, dice)
	}
}

// The faults of core plans, in groups that a product plan draws together.
var _ = []*feature{
	register(feature{name: "partitions", class: classFault, nodesMin: 2, kinds: []kind{isolate, isolate, oneWay, split, partial, bridged, ring}}),
	register(feature{name: "broken-links", class: classFault, nodesMin: 2, kinds: []kind{reset, firewall, largeLost, refusedEntry}}),
	register(feature{name: "latency", class: classFault, nodesMin: 2, kinds: []kind{slowLink, ailingLinks, allLinksSlow}}),
	register(feature{name: "crashes", class: classFault, kinds: []kind{crash, crash, kill, kill, outage, failDisk}}),
	register(feature{name: "clocks", class: classFault, kinds: []kind{setClock, suspend}}),
	register(feature{name: "lost-logs", class: classFault, nodesMin: 3, kinds: []kind{replace, loseWAL, corrupt, rollback, loseDirectory}}),
	register(feature{
		name: "entries-in-flight", class: classFault, nodesMin: 3, kinds: windowKinds,
		draw: func(p *plan, r *rand.Rand) any {
			p.Window = pick(r, 2, statemachine.WindowMax)
			return p.Window
		},
	}),
}
