package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/index"
	"github.com/quorate/quorate/internal/storage"
)

// reconcileIndexes writes down which indexes this release maintains, in the first entry of a term. An entry may
// be lost while the term goes on, so only a state that needs no change ends that.
func (r *runner) reconcileIndexes() {
	m := r.machine
	if m.reconciled != nil && *m.reconciled == r.base.Term {
		return
	}
	if !index.Reconcile(storage.DataState{Batch: r.batch}, internal.Indexes(m.service)) {
		m.reconciled = new(r.base.Term)
	}
	r.batch.Accept()
}

// IndexTasks returns the work on indexes that remains in the current state. If that is not reconciled, the next
// entry that this node executes changes it.
func (m *Machine) IndexTasks() (tasks []index.Task, reconciled bool) {
	view := m.View()
	defer view.Release()
	return index.Tasks(view), index.Reconciled(view, internal.Indexes(m.service))
}

// IndexStep is one step of the task of an index. Its results are valid if its call has succeeded.
type IndexStep struct {
	// Task is the task after the step, and More whether it has further steps.
	index.Task
	More bool
	// Duplicates names pairs of rows with the same key in a unique index.
	Duplicates []string
}

// Call returns the call that makes the step. It is executed like a command, with the same limits on time and space.
func (s *IndexStep) Call(service *quorate.Service, id index.ID) quorate.Call {
	return internal.Function(service, func(tx *quorate.Tx) error {
		state, _ := internal.StateOf(tx)
		s.Task, s.More = index.Step(state, id, func(rowKey, row []byte) {
			if rows := internal.FillIndex(tx, id.Name, rowKey, row); rows != "" {
				s.Duplicates = append(s.Duplicates, rows)
			}
		})
		return nil
	})
}
