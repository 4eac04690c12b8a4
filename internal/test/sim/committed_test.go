package sim_test

import (
	"maps"
	"slices"
	"testing"
)

// completeCommitted adds to w.committed the entries that all nodes have truncated between two observations.
// An entry is committed if it precedes a committed one in any log. It is called after the run.
func (w *simulation) completeCommitted() {
	for _, r := range slices.Collect(maps.Values(w.committed)) {
		for {
			previous, known := w.previous[position{r.index, r.term}]
			if _, seen := w.committed[previous.index]; seen || !known {
				break
			}
			w.committed[previous.index], r = previous, previous
		}
	}
}

// As in figure 8 of the Raft paper, an entry of term 2 is committed in term 4, and replaces one of term 3.
func TestSimulation_CompleteCommitted(t *testing.T) {
	w := newSimulation(plan{})
	for _, terms := range [][]uint64{{1, 2, 4, 4, 4}, {1, 3}, {1, 2, 2}} {
		p := &machine{sim: w, state: newDiskState(0)}
		for i, term := range terms {
			p.synced(nil, walRecord{recordEntry, newRecord(uint64(i+1), term, 0, nil, nil)})
		}
	}
	w.committed[4] = w.entries[position{4, 4}]
	w.completeCommitted()
	terms := make(map[uint64]uint64)
	for index, r := range w.committed {
		terms[index] = r.term
	}
	if want := map[uint64]uint64{1: 1, 2: 2, 3: 4, 4: 4}; !maps.Equal(terms, want) {
		t.Errorf("the terms of the committed entries are %v, want %v", terms, want)
	}
}
