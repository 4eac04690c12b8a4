package sim_test

import "math/rand/v2"

// cutLinks returns the links that a partition cuts.
func cutLinks(w *simulation, k kind, target int, dice *rand.Rand) (ways []link) {
	n := len(w.machines)
	order := dice.Perm(n)
	side := dice.IntN(1<<n-2) + 1
	outwards := dice.IntN(2) == 0
	other := (target + 1 + dice.IntN(max(1, n-1))) % n
	for a := range n {
		for b := range n {
			if a != b && isCut(w, k, a, b, target, other, side, outwards, order) {
				ways = append(ways, link{a, b})
			}
		}
	}
	return ways
}

// isCut reports whether a partition cuts the link from a to b.
func isCut(w *simulation, k kind, a, b, target, other, side int, outwards bool, order []int) bool {
	n := len(order)
	switch k {
	case isolate:
		return a == target || b == target
	case oneWay:
		return outwards && a == target || !outwards && b == target
	case partial:
		return a == target && b == other || a == other && b == target
	case split:
		return side>>a&1 != side>>b&1
	case bridged:
		// The first machine in the order sees both halves.
		x, y := order[a], order[b]
		return x != 0 && y != 0 && (x <= n/2) != (y <= n/2)
	case ring:
		distance := (order[a] - order[b] + n) % n
		return distance != 1 && distance != n-1
	}
	return false
}

// damageEntries makes all followers refuse the entries of a leader, or a follower those of any leader.
func damageEntries(w *simulation, f fault, l *process) {
	d := &damage{ways: w.linksTo(l.machine.index)}
	if w.leader() == l.machine.index {
		d = &damage{w.linksFrom(l.machine.index), l.status().Term}
	}
	w.stats.countFault(f.Kind)
	w.impairFor(f, d.ways, func(_, _ string, on bool) {
		if on {
			w.damage.Store(d)
		} else {
			w.damage.Store(nil)
		}
	})
}
