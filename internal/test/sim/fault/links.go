package fault

import (
	"math/rand/v2"

	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// cutLinks returns the links that a partition cuts.
func cutLinks(w *world.World, k plan.Kind, target int, dice *rand.Rand) (ways []world.Link) {
	n := len(w.Machines)
	order := dice.Perm(n)
	side := dice.IntN(1<<n-2) + 1
	outwards := dice.IntN(2) == 0
	other := (target + 1 + dice.IntN(max(1, n-1))) % n
	for a := range n {
		for b := range n {
			if a != b && isCut(w, k, a, b, target, other, side, outwards, order) {
				ways = append(ways, world.Link{From: a, To: b})
			}
		}
	}
	return ways
}

// isCut reports whether a partition cuts the link from a to b.
func isCut(w *world.World, k plan.Kind, a, b, target, other, side int, outwards bool, order []int) bool {
	n := len(order)
	switch k {
	case plan.Isolate:
		return a == target || b == target
	case plan.OneWay:
		return outwards && a == target || !outwards && b == target
	case plan.Partial:
		return a == target && b == other || a == other && b == target
	case plan.Split:
		return side>>a&1 != side>>b&1
	case plan.Bridged:
		// The first machine in the order sees both halves.
		x, y := order[a], order[b]
		return x != 0 && y != 0 && (x <= n/2) != (y <= n/2)
	case plan.Ring:
		distance := (order[a] - order[b] + n) % n
		return distance != 1 && distance != n-1
	}
	return false
}

// damageEntries makes all followers refuse the entries of a leader, or a follower those of any leader.
func damageEntries(w *world.World, f plan.Fault, l *world.Process) {
	d := &world.EntryDamage{Ways: w.LinksTo(l.Machine.Index)}
	if w.Leader() == l.Machine.Index {
		d = &world.EntryDamage{Ways: w.LinksFrom(l.Machine.Index), Term: l.Status().Term}
	}
	w.Stats.CountFault(f.Kind)
	w.ImpairFor(f, d.Ways, func(_, _ string, on bool) {
		if on {
			w.Damage.Store(d)
		} else {
			w.Damage.Store(nil)
		}
	})
}
