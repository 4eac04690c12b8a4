package statemachine

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/index"
)

// scanBudgets limits the table scans that replace indexes which are not ready.
type scanBudgets struct{ commands, queries, views index.ScanBudget }

// newScanBudgets returns the budgets for a time limit of calls. A command holds up all other writes, and the fill. A query,
// or a transaction on a follower, must have time left for its own work. A View is not retried.
func newScanBudgets(timeout time.Duration) *scanBudgets {
	return &scanBudgets{
		commands: index.ScanBudget{TimeMax: min(timeout, TimeoutDefault) / 10, Share: 4},
		queries:  index.ScanBudget{TimeMax: timeout / 2},
		views:    index.ScanBudget{TimeMax: 5 * time.Second},
	}
}

// IndexTasks returns the work on indexes that remains in the current state. If that is not reconciled, the next
// entry that this node executes changes it.
func (m *Machine) IndexTasks() (tasks []index.Task, reconciled bool) {
	view := m.View()
	defer view.Release()
	return index.Tasks(view), index.Reconciled(view, m.knownIndexes(view, m.shapesOf(view).recorded)) && !m.ShapesOverdue()
}

// IndexStep is one step of the task of an index. Its results are valid if its call has succeeded.
type IndexStep struct {
	// Task is the task after the step, and More whether it has further steps.
	index.Task
	More bool
}

// Call returns the call that makes the step. It is executed like a command, with the same limits on time and space.
func (s *IndexStep) Call(service *quorate.Service, id index.ID) quorate.Call {
	return bridge.Function(service, func(tx *quorate.Tx) error {
		state, _ := bridge.StateOf(tx)
		s.Task, s.More = index.Step(state, id, func(rowKey, row []byte) {
			core.FillIndex(bridge.Handle(&tx.View), id.Name, rowKey, row)
		})
		return nil
	})
}

// Inspect makes one step of an inspection on the current state. After an error, the inspection must begin again.
func (m *Machine) Inspect(n *core.Inspection) (ready, more bool, err error) {
	if n.Hangs() { // each further step would leave one more goroutine behind
		return false, false, quorate.Errorf(quorate.CodeTooSlow, "the function of index %q has not returned for a row; the leader's log has its stack", n.Index)
	}
	// The function of an index may hang. Its query is then abandoned, and may still write to its own copies.
	own, ownReady, ownMore := new(*n), false, false
	if query := own.Query(bridge.Service(m.service), &ownReady, &ownMore); query != nil {
		if err := m.Read([]quorate.Call{bridge.LocalCall(query)}, 0)[0].Err; err != nil {
			return false, false, err
		}
		*n = *own
		return ownReady, ownMore, nil
	}
	err = m.RunView(context.Background(), 0, Actor{}, measureTimeMax, func(view *quorate.View) error {
		ready, more = n.Step(bridge.Handle(view))
		return nil
	})
	return ready, more, err
}
