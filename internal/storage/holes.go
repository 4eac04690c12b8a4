package storage

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/quorate/quorate/internal/storage/memtable"
)

// A deleted key stays in the memtable until a flush, and then in Pebble until a compaction. A scan that stepped over all
// of them would make a queue slower with each row that it has served. So a scan that passes many deleted keys in a row
// records the range as a hole, and later scans jump over it, in every layer and in both directions.
//
// Commits know nothing of holes. The memtables are a log of the writes, and whoever needs the holes of a newer state
// splits them at the keys that were set since: the next scan, or else the flush. Holes are only in memory, so after a
// restart the first scan of a range passes its deleted keys once. They change what a scan reads, but never its result.

const (
	// holeBytesMax is the maximum memory of the holes of a state: 50,000 holes with keys of 20 bytes.
	holeBytesMax = 8 << 20
	// splitsMax bounds the splits while holes are brought up to date; so many take about 10 ms. After that, each hole is
	// still split once, and a part of it in which another key was set is dropped. So a burst of writes to one queue
	// does not cost the others their holes.
	splitsMax = 4096
	// writesPerStepMax bounds the work for a hole that a scan of an old view has found: it is compared with at most so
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

// knownHoles is holes of the state at a position.
type knownHoles struct {
	tree *holeTree
	at   writePosition
}

// holeTree returns the holes of the view.
func (v *View) holeTree() *holeTree {
	known := v.ownHoles.Load()
	if known == nil {
		if v.holes == nil {
			return nil
		}
		known = v.store.holesOf(v.state)
		v.ownHoles.Store(known)
	}
	return known.tree
}

// holesOf brings the holes of a state up to date. Unless a newer state has done that, it shares the result.
func (s *Store) holesOf(of *state) *knownHoles {
	if of.holes.at.writes == of.end.writes {
		return of.holes
	}
	s.holesMu.Lock()
	defer s.holesMu.Unlock()
	newest := s.current.Load().holes
	switch {
	case newest == nil || newest.at.writes > of.end.writes:
		return &knownHoles{of.advance(of.holes), of.end}
	case newest.at.writes == of.end.writes:
		return newest
	}
	return s.publishHoles(of.advance(newest), of.end)
}

// advance returns what is left of the holes of an earlier state. known may be nil.
func (s *state) advance(known *knownHoles) *holeTree {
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
			switch h := tree.find(r.Key); {
			case h == nil:
			case splits < splitsMax || h == known.tree.find(r.Key):
				splits++
				tree = tree.replace(h, h.split(r.Key))
			default:
				tree = tree.replace(h, nil)
			}
		}
	}
	return tree
}

// addHole records a hole that a scan of the view has passed, for the view and for later ones.
func (v *View) addHole(h *hole) {
	v.ownHoles.Store(&knownHoles{limitHoles(v.holeTree().add(h)), v.end})
	s := v.store
	s.holesMu.Lock()
	defer s.holesMu.Unlock()
	now := s.current.Load()
	if len(v.memtables) == 0 || now.end.writes-v.end.writes > h.steps*writesPerStepMax {
		return
	}
	tree := now.advance(now.holes)
	for _, part := range now.advance(&knownHoles{leafOf(h), v.end}).appendTo(nil) {
		tree = tree.add(part)
	}
	s.publishHoles(tree, now.end)
}

// ageHoles is called before a flushed memtable is dropped, and with it the log of its writes. Holes make each write a
// little more expensive, so an unused hole is dropped once there were more writes than it saves steps.
func (s *Store) ageHoles(flushed *flushable) {
	s.holesMu.Lock()
	defer s.holesMu.Unlock()
	now := s.current.Load()
	var kept []*hole
	for _, h := range now.advance(now.holes).appendTo(nil) {
		if h.used.Swap(false) {
			kept = append(kept, h)
		} else if steps := h.steps - (flushed.end.writes - flushed.writesBefore); steps > 0 {
			kept = append(kept, newHole(h.lower, h.upper, steps, false))
		}
	}
	s.publishHoles(treeOf(kept), now.end)
}

// publishHoles gives the current state and later ones the holes of a position. The caller holds holesMu.
func (s *Store) publishHoles(tree *holeTree, at writePosition) *knownHoles {
	known := &knownHoles{limitHoles(tree), at}
	s.updateState(func(next *state) {
		next.holes = known
		if tree == nil {
			next.holes = nil
		}
	})
	return known
}

// limitHoles returns the tree if it has at most holeBytesMax, and otherwise the half of that which saves most steps.
func limitHoles(tree *holeTree) *holeTree {
	if tree.bytes() <= holeBytesMax {
		return tree
	}
	holes := tree.appendTo(nil)
	slices.SortFunc(holes, func(a, b *hole) int { return cmp.Compare(b.steps, a.steps) })
	count := 0
	for size := 0; size < holeBytesMax/2; count++ {
		size += holes[count].bytes()
	}
	slices.SortFunc(holes[:count], func(a, b *hole) int { return bytes.Compare(a.lower, b.lower) })
	return treeOf(holes[:count])
}
