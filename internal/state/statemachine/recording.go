package statemachine

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/internal/storage"
)

// recordedViewsMax bounds the views of a Recording: 4 MiB, and more than the entries of two seconds.
const recordedViewsMax = 16 << 10

// Recording keeps the state after each merged entry until its user has chosen one. So members can look at one index while
// writes continue, without an entry in the log. It must be closed soon, because it keeps memtables in memory.
type Recording struct {
	machine *Machine
	// First is the index of the oldest state.
	First uint64
	// The fields below are guarded by recordings.mu. chosen is 0 until At is called.
	views  []*storage.View
	chosen uint64
}

// recordings is the open recordings of a machine.
type recordings struct {
	// count is the length of open, for merges, which do not lock while it is 0.
	count atomic.Int32
	mu    sync.Mutex
	open  []*Recording
}

// Record begins a recording with the current state.
func (m *Machine) Record() *Recording {
	all := &m.recordings
	all.mu.Lock()
	defer all.mu.Unlock()
	all.count.Add(1) // before the view, so that no later entry is missed
	view := m.View()
	r := &Recording{machine: m, First: view.Meta().Index, views: []*storage.View{view}}
	all.open = append(all.open, r)
	return r
}

// add is called after each entry.
func (all *recordings) add(store *storage.Store) {
	if all.count.Load() == 0 {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, r := range all.open {
		if r.chosen == 0 && len(r.views) < recordedViewsMax || r.chosen == store.Meta().Index {
			r.views = append(r.views, store.View())
		}
	}
}

// At waits for the state at an index, and returns it. The view is valid until Close. At is called once.
func (r *Recording) At(ctx context.Context, index uint64) (*storage.View, error) {
	if view := r.choose(index); view != nil {
		return view, nil
	}
	if err := r.machine.applied.Wait(ctx, index); err != nil {
		return nil, fmt.Errorf("wait for entry %d: %w", index, err)
	}
	if view := r.choose(index); view != nil {
		return view, nil
	}
	return nil, fmt.Errorf("the state at entry %d was not kept", index)
}

// choose releases the views at other indexes, and returns the view at an index, or nil.
func (r *Recording) choose(index uint64) *storage.View {
	all := &r.machine.recordings
	all.mu.Lock()
	defer all.mu.Unlock()
	r.chosen = index
	r.views = slices.DeleteFunc(r.views, func(view *storage.View) bool {
		other := view.Meta().Index != index
		if other {
			view.Release()
		}
		return other
	})
	if len(r.views) == 0 {
		return nil
	}
	return r.views[0]
}

// Close ends the recording. It may be called again.
func (r *Recording) Close() {
	all := &r.machine.recordings
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, view := range r.views {
		view.Release()
	}
	r.views = nil
	all.open = slices.DeleteFunc(all.open, func(other *Recording) bool { return other == r })
	all.count.Store(int32(len(all.open)))
}
