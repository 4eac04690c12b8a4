package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
)

func injectWindowFault(w *world.World, f plan.Fault, p *world.Machine, dice *rand.Rand) {
	l := p.Running()
	if l == nil || l.Status().Role != "leader" {
		return
	}
	if f.Kind == plan.LostWindow {
		loseWindow(w, f, l, dice)
	} else {
		stallTransfer(w, f, l)
	}
}

// loseWindow leaves a leader with several entries in flight whose outcome it does not learn until the fault ends. The
// others commit them if they still hear it, and may have a snapshot by then.
func loseWindow(w *world.World, f plan.Fault, l *world.Process, dice *rand.Rand) {
	ways := w.LinksTo(l.Machine.Index)
	if f.Dice%3 == 0 {
		ways = cutLinks(w, plan.Isolate, l.Machine.Index, dice)
	}
	w.CutFor(f, ways)
	w.AfterFault(f.For-time.Millisecond, func() { // or an append that waits in a connection would tell the outcome
		for _, way := range ways {
			w.Net.Break(world.Host(way.From), world.Host(way.To))
		}
	})
	w.Faults.Go(func() {
		for range 3 {
			incrementOnce(w, l, f.For)
			world.Sleep(w.Ctx, 2*plan.WindowSpacing)
			w.Faults.Go(func() { workload.ClientsOf(w).ExecuteFor(l.Machine.Index, 0) })
			world.Sleep(w.Ctx, 2*plan.WindowSpacing)
		}
	})
}

// stallTransfer lets a leadership transfer time out between two entries, while an earlier one waits for the disk of
// the leader. The leader refuses the first of the two, and would accept the second.
func stallTransfer(w *world.World, f plan.Fault, l *world.Process) {
	target := w.Machines[(l.Machine.Index+1)%len(w.Machines)].Running()
	if target == nil {
		return
	}
	timeout := w.Plan.ElectionTimeout
	f.For = 5 * timeout / 4
	w.Faults.Go(func() {
		ctx, cancel := context.WithTimeout(w.Ctx, timeout)
		defer cancel()
		err := l.Node.MakeLeader(ctx, target.ID)
		w.LogEvent("the transfer ends, outcome unknown: %v: %v", quorate.OutcomeUnknown(err), err)
	})
	w.Faults.Go(func() {
		w.AfterFault(f.For, l.Disk.Hang())
		incrementOnce(w, l, f.For)
		// That entry and the question of MakeLeader must reach the target. Otherwise the leader never stops writes.
		world.Sleep(w.Ctx, 2*w.Plan.Links.Delay+plan.WindowSpacing)
		w.CutFor(f, []world.Link{{From: l.Machine.Index, To: target.Machine.Index}, {From: target.Machine.Index, To: l.Machine.Index}})
		for range 8 {
			world.Sleep(w.Ctx, timeout/8)
			incrementOnce(w, l, f.For)
		}
	})
}

// incrementOnce increments a new counter in the background, by a call without an id. That waits for its outcome until
// long after a fault of the given length.
func incrementOnce(w *world.World, l *world.Process, fault time.Duration) {
	key := kv.Key(fmt.Sprint("once/", workload.ClientsOf(w).Tokens.Add(1)))
	w.Faults.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), fault+5*time.Second)
		defer cancel()
		n, err := quorate.Do(ctx, l.Node, kv.Inc{Key: key})
		w.LogEvent("the increment of %s returns %d, %v", key, n, err)
		if err == nil && n != 1 && !l.Ended.Load() {
			w.Fail("once", "the only increment of %s has made it %d", key, n)
		}
	})
}
