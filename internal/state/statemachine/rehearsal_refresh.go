package statemachine

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
)

// storedRowsBytesMax bounds the memory of storedRows: some 200,000 short keys.
const storedRowsBytesMax = 16 << 20

// storedRows collects the keys of the rows that merged entries store in the tables of a rehearsal.
type storedRows struct {
	store *storage.Store
	// tables has the rehearsed tables. A table is true if it was the only one of its chain with rows, so that a
	// row in it can be judged alone.
	tables map[string]bool

	// mu guards the fields below.
	mu    sync.Mutex
	keys  map[string]struct{}
	bytes int
	// outdated means that only a new rehearsal can give a result.
	outdated bool
}

// note is called with the writes of each entry, after they are visible. s may be nil.
func (s *storedRows) note(writes []byte) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	decoder := entry.NewWriteDecoder(writes, nil)
	for w, ok := decoder.Next(); ok && !s.outdated; w, ok = decoder.Next() {
		if storage.Space(w.Key[0]) == storage.Data && !w.Deleted {
			s.add(w.Key[1:])
		}
	}
	s.outdated = s.outdated || decoder.Err() != nil
}

func (s *storedRows) add(key []byte) {
	if id, ok := index.MarkedReady(key); ok { // the rows were not compared with its entries
		s.outdated = s.tables[id.Table]
		return
	}
	name, _, _ := bytes.Cut(key, []byte{0})
	alone, rehearsed := s.tables[string(name)]
	if _, known := s.keys[string(key)]; known || !rehearsed {
		return
	}
	s.keys[string(key)] = struct{}{}
	s.bytes += len(key) + keyOverheadBytes
	s.outdated = !alone || s.bytes > storedRowsBytesMax
}

// take returns the keys since the last time, and false if there may be others.
func (s *storedRows) take() (keys []string, complete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys = slices.Collect(maps.Keys(s.keys))
	clear(s.keys)
	s.bytes = 0
	return keys, !s.outdated
}

// Refresh rehearses the rows that were stored since Run began, and reports whether the result holds for the current
// state. Once it does not, only a new rehearsal can tell.
func (r *Rehearsal) Refresh(ctx context.Context) (holds bool) {
	keys, complete := r.stored.take()
	holds = complete && r.machine.storedRows.Load() == r.stored && !r.isRepaired()
	for holds && len(keys) > 0 {
		step := &core.RehearsalStep{Selected: keys}
		holds = ctx.Err() == nil && r.Failure.Err() == nil && r.execute(step) == nil && step.Err == nil && !step.DependsOnOthers
		if holds {
			keys = keys[step.Keys:]
		}
	}
	if !holds || r.stored.store != r.machine.state() {
		r.Close()
		return false
	}
	return true
}

// isRepaired reports whether a failed row has been deleted.
func (r *Rehearsal) isRepaired() bool {
	view := r.machine.View()
	defer view.Release()
	return len(r.Failure.Remaining(view)) < len(r.Failure.Rows)
}

// Close ends the collection of stored rows for Refresh.
func (r *Rehearsal) Close() { r.machine.storedRows.CompareAndSwap(r.stored, nil) }
