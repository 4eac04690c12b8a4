package sim_test

import (
	"maps"
	"slices"

	"github.com/anishathalye/porcupine"

	"github.com/quorate/quorate/internal/calls/entry"
)

// checkRecord checks the log and the history after the bubble has ended. It returns the drawing of a history that is not
// linearizable, or nil.
func checkRecord(w *simulation) *porcupine.LinearizationInfo {
	w.checking.Store(true)
	all := stateOf[history](w).operations()
	countOperations(w.stats, all)
	w.completeCommitted()
	w.stats.skipped = checkMerges(w)
	checkBases(w)
	checkEffects(w)
	checkVotes(w)
	checkLoggedAlarms(w)
	checkMembership(w)
	checkLogTime(w)
	checked, wrong, drawing := linearizable(all)
	w.stats.checked = checked
	if wrong != "" {
		w.fail("linearizability", "%s", wrong)
	}
	return drawing
}

// checkMerges applies the merge rule to the committed log: an entry takes effect only on the state
// on which it was executed. It compares the revisions with those of the nodes, and returns the
// number of skipped entries.
func checkMerges(w *simulation) (skipped int) {
	var revision, before uint64
	known := true // revision is the one after the previous entry
	for _, index := range slices.Sorted(maps.Keys(w.committed)) {
		r := w.committed[index]
		known = known && index == before+1 // an entry that was truncated at once may be missing
		before = index
		h, _, err := entry.Read(r.data)
		if r.kind != 0 || err != nil {
			continue
		}
		switch {
		case h.Term != r.term || known && !h.NoOp && h.Base != revision:
			skipped++
		case h.NoOp:
			revision++
		default:
			// This also holds after a gap: the leader of a term proposes its entries one after the
			// other.
			revision, known = h.Base+h.Count, true
		}
		if had, seen := w.revisions[index]; seen && known && had != revision {
			w.fail("merge", "after entry %d a node had revision %d; by the merge rule it is %d", index, had, revision)
			return skipped
		}
	}
	return skipped
}

// checkBases checks that each entry of a term was executed on the state that the one before it leaves. Watches and
// restores find revisions in the log by that.
func checkBases(w *simulation) {
	var before entry.Header
	var at uint64
	for _, index := range slices.Sorted(maps.Keys(w.committed)) {
		r := w.committed[index]
		h, _, err := entry.Read(r.data)
		if r.kind != 0 || err != nil || h.NoOp || h.Term != r.term {
			continue
		}
		if at == index-1 && h.Term == before.Term && h.Base != before.Base+before.Count {
			w.fail("bases", "entry %d was executed on revision %d, and the one before it leaves %d", index, h.Base, before.Base+before.Count)
			return
		}
		before, at = h, index
	}
}

// checkVotes checks that every vote names a member by its id: its address may belong to another
// member tomorrow. It is called after the run.
func checkVotes(w *simulation) {
	for id, state := range w.disks {
		for term, candidate := range state.votes {
			if w.disks[candidate] == nil {
				w.fail("vote", "%s voted in term %d for %q, which is not the id of a member", id, term, candidate)
			}
		}
	}
}
