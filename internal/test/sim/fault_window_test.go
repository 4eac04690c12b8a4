package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
)

func injectWindowFault(w *simulation, f fault, p *machine, dice *rand.Rand) {
	l := p.running()
	if l == nil || l.status().Role != "leader" {
		return
	}
	if f.Kind == lostWindow {
		loseWindow(w, f, l, dice)
	} else {
		stallTransfer(w, f, l)
	}
}

// loseWindow leaves a leader with several entries in flight whose outcome it does not learn until the fault ends. The
// others commit them if they still hear it, and may have a snapshot by then.
func loseWindow(w *simulation, f fault, l *process, dice *rand.Rand) {
	ways := w.linksTo(l.machine.index)
	if f.Dice%3 == 0 {
		ways = cutLinks(w, isolate, l.machine.index, dice)
	}
	w.cutFor(f, ways)
	w.afterFault(f.For-time.Millisecond, func() { // or an append that waits in a connection would tell the outcome
		for _, way := range ways {
			w.net.Break(host(way.from), host(way.to))
		}
	})
	w.faults.Go(func() {
		for range 3 {
			incrementOnce(w, l, f.For)
			sleep(w.ctx, 2*windowSpacing)
			w.faults.Go(func() { clientsOf(w).executeFor(l.machine.index, 0) })
			sleep(w.ctx, 2*windowSpacing)
		}
	})
}

// stallTransfer lets a leadership transfer time out between two entries, while an earlier one waits for the disk of
// the leader. The leader refuses the first of the two, and would accept the second.
func stallTransfer(w *simulation, f fault, l *process) {
	target := w.machines[(l.machine.index+1)%len(w.machines)].running()
	if target == nil {
		return
	}
	timeout := w.plan.ElectionTimeout
	f.For = 5 * timeout / 4
	w.faults.Go(func() {
		ctx, cancel := context.WithTimeout(w.ctx, timeout)
		defer cancel()
		err := l.node.MakeLeader(ctx, target.id)
		w.logEvent("the transfer ends, outcome unknown: %v: %v", quorate.OutcomeUnknown(err), err)
	})
	w.faults.Go(func() {
		w.afterFault(f.For, l.disk.hang())
		incrementOnce(w, l, f.For)
		// That entry and the question of MakeLeader must reach the target. Otherwise the leader never stops writes.
		sleep(w.ctx, 2*w.plan.Links.Delay+windowSpacing)
		w.cutFor(f, []link{{l.machine.index, target.machine.index}, {target.machine.index, l.machine.index}})
		for range 8 {
			sleep(w.ctx, timeout/8)
			incrementOnce(w, l, f.For)
		}
	})
}

// incrementOnce increments a new counter in the background, by a call without an id. That waits for its outcome until
// long after a fault of the given length.
func incrementOnce(w *simulation, l *process, fault time.Duration) {
	key := kv.Key(fmt.Sprint("once/", clientsOf(w).tokens.Add(1)))
	w.faults.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), fault+5*time.Second)
		defer cancel()
		n, err := quorate.Do(ctx, l.node, kv.Inc{Key: key})
		w.logEvent("the increment of %s returns %d, %v", key, n, err)
		if err == nil && n != 1 && !l.ended.Load() {
			w.fail("once", "the only increment of %s has made it %d", key, n)
		}
	})
}
