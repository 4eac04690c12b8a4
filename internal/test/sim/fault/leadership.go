package fault

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// TransferLeadership makes a leader transfer leadership, half of the time while it executes a
// command. Half of the time it also stops receiving messages once it has told its successor. Then
// it does not learn that it was deposed, and considers itself the leader as long as it may.
func transferLeadership(w *world.World, f plan.Fault, l *world.Process, dice *rand.Rand) {
	w.Stats.CountFault(f.Kind)
	if busy := time.Duration(dice.Int64N(int64(2 * w.Plan.ElectionTimeout))); dice.IntN(2) == 0 {
		w.Faults.Go(func() { workload.ClientsOf(w).ExecuteFor(l.Machine.Index, busy) })
		world.Sleep(w.Ctx, busy/4)
	}
	w.Faults.Go(func() { l.TransferLeadership() })
	if dice.IntN(2) == 0 {
		return
	}
	delay := w.Plan.Links.Delay + time.Duration(dice.Int64N(int64(w.Plan.Links.Delay)+int64(w.Plan.Links.Jitter)+1))
	deaf := w.LinksTo(l.Machine.Index)
	w.Faults.Go(func() {
		world.Sleep(w.FaultsDone, delay)
		w.Stats.CountFault(plan.OneWay)
		w.Cut(deaf, 1)
		world.Sleep(w.FaultsDone, f.For)
		w.Cut(deaf, -1)
	})
}

// ProposeAfterOthersLed makes a leader execute a command while others lead and write, and transfers
// leadership until it leads again. It then proposes the result of an old state. It reports whether
// that happened before ctx ended.
func ProposeAfterOthersLed(ctx context.Context, w *world.World, p *world.Machine, takes time.Duration, dice *rand.Rand) bool {
	w.Faults.Go(func() { workload.ClientsOf(w).ExecuteFor(p.Index, takes) })
	for end, left := w.Now()+takes, false; w.Now() < end && ctx.Err() == nil; {
		world.Sleep(ctx, takes/20+time.Duration(dice.Int64N(int64(takes/5))))
		leader := w.Leader()
		if left && leader == p.Index {
			return true
		}
		left = left || leader >= 0 && leader != p.Index
		if leader >= 0 {
			if l := w.Machines[leader].Running(); l != nil {
				l.TransferLeadership()
			}
		}
	}
	return false
}

// AwaitCandidate makes a leader transfer leadership. It returns the machine that campaigns, before the leader can
// have heard of that; -1 if none does.
func AwaitCandidate(w *world.World, leader int, transfer func(*world.Process)) int {
	l := w.Machines[leader].Running()
	term := l.Status().Term
	w.Faults.Go(func() { transfer(l) })
	for end := w.Now() + w.Plan.ElectionTimeout; w.Now() < end && w.Ctx.Err() == nil; w.Sleep(w.Plan.Links.Delay / 4) {
		for _, p := range w.Machines {
			if other := p.Running(); other != nil && other.Status().Term > term {
				return p.Index
			}
		}
	}
	return -1
}
