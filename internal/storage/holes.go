package storage

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/quorate/quorate/internal/storage/memtable"
)

// A deleted key stays in the memtable until a flush, and then in Pebble until a compaction. A scan that stepped over all
// of them would make a queue slower with each row that it has served. So a scan that passes many deleted keys in a row
// records the range as a gap, and later scans jump over it, in every layer and in both directions.
//
// Commits know nothing of gaps. The memtables are a log of the writes, and whoever needs the gaps of a newer state
// splits them at the keys that were set since: the next scan, or else the flush. Gaps are only in memory, so after a
// restart the first scan of a range passes its deleted keys once. They change what a scan reads, but never its result.

const (
	// gapBytesMax is the maximum memory of the gaps of a state: 50,000 gaps with keys of 20 bytes.
	gapBytesMax = 8 << 20
	// splitsMax bounds the splits while gaps are brought up to date; so many take about 10 ms. After that, each gap is
	// still split once, and a part of it in which another key was set is dropped. So a burst of writes to one queue
	// does not cost the others their gaps.
	splitsMax = 4096
	// writesPerStepMax bounds the work for a gap that a scan of an old view has found: it is compared with at most so
	// many later writes for each of its steps.
	writesPerStepMax = 64
)

// writePosition is a point in the writes of a store. States with the same one have the same keys.
type writePosition struct {
	// writes is the number of writes since the store was opened.
	writes int64
	// inTable is the position in the memtable that was mutable then.
	inTable memtable.Position
}

// knownGaps is gaps of the state at a position.
type knownGaps struct {
	tree *gapTree
	at   writePosition
}

// gapTree returns the gaps of the view.
func (v *View) gapTree() *gapTree {
	known := v.ownGaps.Load()
	if known == nil {
		if v.gaps == nil {
			return nil
		}
		known = v.store.gapsOf(v.state)
		v.ownGaps.Store(known)
	}
	return known.tree
}

// gapsOf brings the gaps of a state up to date. Unless a newer state has done that, it shares the result.
func (s *Store) gapsOf(of *state) *knownGaps {
	if of.gaps.at.writes == of.end.writes {
		return of.gaps
	}
	s.gapsMu.Lock()
	defer s.gapsMu.Unlock()
	newest := s.current.Load().gaps
	switch {
	case newest == nil || newest.at.writes > of.end.writes:
		return &knownGaps{of.advance(of.gaps), of.end}
	case newest.at.writes == of.end.writes:
		return newest
	}
	return s.publishGaps(of.advance(newest), of.end)
}

// advance returns what is left of the gaps of an earlier state. known may be nil.
func (s *state) advance(known *knownGaps) *gapTree {
	if known == nil || len(s.memtables) == 0 || known.at.writes < s.memtables[len(s.memtables)-1].writesBefore {
		return nil // some of the writes since are only in Pebble
	}
	tree, splits := known.tree, 0
	// The oldest first: the first row that is added to a queue then separates its deleted keys from the later rows.
	for i, table := range slices.Backward(s.memtables) {
		from, to := known.at, s.end
		if i > 0 {
			to = table.end
		}
		if from.writes <= table.writesBefore {
			from = writePosition{writes: table.writesBefore}
		}
		if from.writes >= to.writes {
			continue
		}
		for r := range table.Between(from.inTable, to.inTable) {
			if r.Deleted() {
				continue
			}
			switch g := tree.find(r.Key); {
			case g == nil:
			case splits < splitsMax || g == known.tree.find(r.Key):
				splits++
				tree = tree.replace(g, g.split(r.Key))
			default:
				tree = tree.replace(g, nil)
			}
		}
	}
	return tree
}

// addGap records a gap that a scan of the view has passed, for the view and for later ones.
func (v *View) addGap(g *gap) {
	v.ownGaps.Store(&knownGaps{limitGaps(v.gapTree().add(g)), v.end})
	s := v.store
	s.gapsMu.Lock()
	defer s.gapsMu.Unlock()
	now := s.current.Load()
	if len(v.memtables) == 0 || now.end.writes-v.end.writes > g.steps*writesPerStepMax {
		return
	}
	tree := now.advance(now.gaps)
	for _, part := range now.advance(&knownGaps{leafOf(g), v.end}).appendTo(nil) {
		tree = tree.add(part)
	}
	s.publishGaps(tree, now.end)
}

// ageGaps is called before a flushed memtable is dropped, and with it the log of its writes. Gaps make each write a
// little more expensive, so an unused gap is dropped once there were more writes than it saves steps.
func (s *Store) ageGaps(flushed *flushable) {
	s.gapsMu.Lock()
	defer s.gapsMu.Unlock()
	now := s.current.Load()
	var kept []*gap
	for _, g := range now.advance(now.gaps).appendTo(nil) {
		if g.used.Swap(false) {
			kept = append(kept, g)
		} else if steps := g.steps - (flushed.end.writes - flushed.writesBefore); steps > 0 {
			kept = append(kept, newGap(g.lower, g.upper, steps, false))
		}
	}
	s.publishGaps(treeOf(kept), now.end)
}

// publishGaps gives the current state and later ones the gaps of a position. The caller holds gapsMu.
func (s *Store) publishGaps(tree *gapTree, at writePosition) *knownGaps {
	known := &knownGaps{limitGaps(tree), at}
	s.updateState(func(next *state) {
		next.gaps = known
		if tree == nil {
			next.gaps = nil
		}
	})
	return known
}

// limitGaps returns the tree if it has at most gapBytesMax, and otherwise the half of that which saves most steps.
func limitGaps(tree *gapTree) *gapTree {
	if tree.bytes() <= gapBytesMax {
		return tree
	}
	gaps := tree.appendTo(nil)
	slices.SortFunc(gaps, func(a, b *gap) int { return cmp.Compare(b.steps, a.steps) })
	count := 0
	for size := 0; size < gapBytesMax/2; count++ {
		size += gaps[count].bytes()
	}
	slices.SortFunc(gaps[:count], func(a, b *gap) int { return bytes.Compare(a.lower, b.lower) })
	return treeOf(gaps[:count])
}
