package checker

import (
	"maps"
	"slices"

	"github.com/anishathalye/porcupine"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// CheckRecord checks the log and the history after the bubble has ended. It returns the drawing of a history that is not
// linearizable, or nil.
func CheckRecord(w *world.World) *porcupine.LinearizationInfo {
	w.Checking.Store(true)
	all := world.StateOf[workload.History](w).Operations()
	workload.CountOperations(w.Stats, all)
	w.CompleteCommitted()
	w.Stats.Skipped = CheckMerges(w)
	checkBases(w)
	checkEffects(w)
	checkVotes(w)
	CheckMembership(w)
	workload.CheckLogTime(w)
	checked, wrong, drawing := Linearizable(all)
	w.Stats.Checked = checked
	if wrong != "" {
		w.Fail("linearizability", "%s", wrong)
	}
	return drawing
}

// CheckMerges applies the merge rule to the committed log: an entry takes effect only on the state
// on which it was executed. It compares the revisions with those of the nodes, and returns the
// number of skipped entries.
func CheckMerges(w *world.World) (skipped int) {
	var revision, before uint64
	known := true // revision is the one after the previous entry
	for _, index := range slices.Sorted(maps.Keys(w.Committed)) {
		r := w.Committed[index]
		known = known && index == before+1 // an entry that was truncated at once may be missing
		before = index
		h, _, err := entry.Read(r.Data)
		if r.Kind != 0 || err != nil {
			continue
		}
		switch {
		case h.Term != r.Term || known && !h.NoOp && h.Base != revision:
			skipped++
		case h.NoOp:
			revision++
		default:
			// This also holds after a gap: the leader of a term proposes its entries one after the
			// other.
			revision, known = h.Base+h.Count, true
		}
		if had, seen := w.Revisions[index]; seen && known && had != revision {
			w.Fail("merge", "after entry %d a node had revision %d; by the merge rule it is %d", index, had, revision)
			return skipped
		}
	}
	return skipped
}

// checkBases checks that each entry of a term was executed on the state that the one before it leaves. Watches and
// restores find revisions in the log by that.
func checkBases(w *world.World) {
	var before entry.Header
	var at uint64
	for _, index := range slices.Sorted(maps.Keys(w.Committed)) {
		r := w.Committed[index]
		h, _, err := entry.Read(r.Data)
		if r.Kind != 0 || err != nil || h.NoOp || h.Term != r.Term {
			continue
		}
		if at == index-1 && h.Term == before.Term && h.Base != before.Base+before.Count {
			w.Fail("bases", "entry %d was executed on revision %d, and the one before it leaves %d", index, h.Base, before.Base+before.Count)
			return
		}
		before, at = h, index
	}
}

// checkVotes checks that every vote names a member by its id: its address may belong to another
// member tomorrow. It is called after the run.
func checkVotes(w *world.World) {
	for id, state := range w.Disks {
		for term, candidate := range state.Votes {
			if w.Disks[candidate] == nil {
				w.Fail("vote", "%s voted in term %d for %q, which is not the id of a member", id, term, candidate)
			}
		}
	}
}
