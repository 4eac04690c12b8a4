package sim_test

import (
	"context"
	"math/rand/v2"
	"time"
)

// transferLeadership makes a leader transfer leadership, half of the time while it executes a
// command. Half of the time it also stops receiving messages once it has told its successor. Then
// it does not learn that it was deposed, and considers itself the leader as long as it may.
func transferLeadership(w *simulation, f fault, l *process, dice *rand.Rand) {
	w.stats.countFault(f.Kind)
	if busy := time.Duration(dice.Int64N(int64(2 * w.plan.ElectionTimeout))); dice.IntN(2) == 0 {
		w.faults.Go(func() { clientsOf(w).executeFor(l.machine.index, busy) })
		sleep(w.ctx, busy/4)
	}
	w.faults.Go(func() { l.transferLeadership() })
	if dice.IntN(2) == 0 {
		return
	}
	delay := w.plan.Links.Delay + time.Duration(dice.Int64N(int64(w.plan.Links.Delay)+int64(w.plan.Links.Jitter)+1))
	deaf := w.linksTo(l.machine.index)
	w.faults.Go(func() {
		sleep(w.faultsDone, delay)
		w.stats.countFault(oneWay)
		w.cut(deaf, 1)
		sleep(w.faultsDone, f.For)
		w.cut(deaf, -1)
	})
}

// proposeAfterOthersLed makes a leader execute a command while others lead and write, and transfers
// leadership until it leads again. It then proposes the result of an old state. It reports whether
// that happened before ctx ended.
func proposeAfterOthersLed(ctx context.Context, w *simulation, p *machine, takes time.Duration, dice *rand.Rand) bool {
	w.faults.Go(func() { clientsOf(w).executeFor(p.index, takes) })
	for end, left := w.now()+takes, false; w.now() < end && ctx.Err() == nil; {
		sleep(ctx, takes/20+time.Duration(dice.Int64N(int64(takes/5))))
		leader := w.leader()
		if left && leader == p.index {
			return true
		}
		left = left || leader >= 0 && leader != p.index
		if leader >= 0 {
			if l := w.machines[leader].running(); l != nil {
				l.transferLeadership()
			}
		}
	}
	return false
}

// awaitCandidate makes a leader transfer leadership. It returns the machine that campaigns, before the leader can
// have heard of that; -1 if none does.
func awaitCandidate(w *simulation, leader int, transfer func(*process)) int {
	l := w.machines[leader].running()
	term := l.status().Term
	w.faults.Go(func() { transfer(l) })
	for end := w.now() + w.plan.ElectionTimeout; w.now() < end && w.ctx.Err() == nil; w.sleep(w.plan.Links.Delay / 4) {
		for _, p := range w.machines {
			if other := p.running(); other != nil && other.status().Term > term {
				return p.index
			}
		}
	}
	return -1
}
