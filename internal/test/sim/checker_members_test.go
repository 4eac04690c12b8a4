package sim_test

import (
	"maps"
	"slices"
)

// checkMembership checks all committed configurations: a node that was removed never returns or
// leads, and the machines with a vote become fewer only if a person wants it, or if others are about to
// get one. A removal that was answered not_applied never takes effect. It is called after the run.
func checkMembership(w *simulation) {
	var before configuration
	removed := make(map[string]uint64) // the term of the removal, of nodes that had a vote
	had := make(map[string]bool)       // who had a vote
	most := 0                          // machines with a vote, without those that a person removed
	for _, index := range slices.Sorted(maps.Keys(w.committed)) {
		r := w.committed[index]
		if r.kind != configurationKind {
			continue
		}
		c, err := readConfiguration(r)
		if err != nil {
			continue // was reported
		}
		for id := range removed {
			if c.has(id) {
				w.fail("members", "%s was removed, and is a member again at %d", id, index)
			}
		}
		for _, id := range c.voters {
			had[id] = true
		}
		machines := machinesOf(w, c.voters)
		for _, id := range slices.Concat(before.voters, before.learners) {
			if c.has(id) {
				continue
			}
			if had[id] { // one that never heard of its admission may ask again
				removed[id] = c.term
			}
			replaced := w.plan.has("quick-replacement") && w.countEvents(never, "replaced by another member member="+id) > 0
			if mayApply, asked := w.requested[id]; asked && !mayApply && !replaced && w.nodesIn(before, w.machines[w.disks[id].machine]) == 1 {
				w.fail("outcome", "the removal of %s was answered not_applied, and took effect at %d", id, index)
			}
			switch gone := !machines[w.disks[id].machine]; {
			case !gone, !slices.Contains(before.voters, id):
			case w.requested[id]:
				most--
			case len(before.learners) == 0, len(machinesOf(w, slices.Concat(c.voters, c.learners))) < most:
				w.fail("members", "nobody asked to remove the voter %s at %d; %d machines of %d have a vote, and %d members can take its place",
					id, index, len(machines), most, len(before.learners))
			}
		}
		most = max(most, len(machines))
		before = c
	}
	for term, id := range w.leaders {
		if at, gone := removed[id]; gone && term > at {
			w.fail("members", "%s leads in term %d, and was removed in term %d", id, term, at)
		}
	}
}

// machinesOf returns the machines on which some nodes ran.
func machinesOf(w *simulation, ids []string) map[int]bool {
	machines := make(map[int]bool)
	for _, id := range ids {
		machines[w.disks[id].machine] = true
	}
	return machines
}
