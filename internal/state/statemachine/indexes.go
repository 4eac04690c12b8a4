package statemachine

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// scanBudgets limits the table scans that replace indexes which are not ready.
type scanBudgets struct {
	commands, queries, views index.ScanBudget
	trust                    *index.Trust
}

// newScanBudgets returns the budgets for a time limit of calls. A command holds up all other writes, and the fill. A query,
// or a transaction on a follower, must have time left for its own work. A View is not retried.
func newScanBudgets(timeout time.Duration) *scanBudgets {
	trust := new(index.Trust)
	return &scanBudgets{
		commands: index.ScanBudget{TimeMax: min(timeout, TimeoutDefault) / 10, Share: 4, Trust: trust},
		queries:  index.ScanBudget{TimeMax: timeout / 2, Trust: trust},
		views:    index.ScanBudget{TimeMax: 5 * time.Second, Trust: trust},
		trust:    trust,
	}
}

// IndexTasks returns the work on indexes that remains in the current state. If that is not reconciled, the next
// entry that this node executes changes it.
func (m *Machine) IndexTasks() (tasks []index.Task, reconciled bool) {
	view := m.View()
	defer view.Release()
	return index.Tasks(view), index.Reconciled(view, m.knownIndexes(view, m.shapesOf(view).recorded)) && !m.ShapesOverdue()
}

// RefillIndex returns the call by which the leader of a term has an index cleared and filled again.
func (m *Machine) RefillIndex(term uint64, id index.ID) quorate.Call {
	return m.inTerm(term, func(state core.State) error {
		id.Invalidate(state)
		schema.Touch(state, id.Table)
		return nil
	})
}

// CountKeys returns the number of keys in a range of the current state. It is 0 if ctx ends or the state is closed.
func (m *Machine) CountKeys(ctx context.Context, start, end []byte) (count uint64) {
	view := m.View()
	defer view.Release()
	for batch := range view.ScanBatches(core.BatchScan{Start: start, End: end, KeysOnly: true, Borrowed: true}) {
		if count += uint64(len(batch)); ctx.Err() != nil {
			return 0
		}
	}
	if view.Err() != nil {
		return 0
	}
	return count
}

// Inspect makes one step of an inspection on the current state. After an error, the inspection must begin again.
func (m *Machine) Inspect(n *core.Inspection) (ready, more bool, err error) {
	err = m.RunView(context.Background(), 0, Actor{}, measureTimeMax, func(view *quorate.View) error {
		ready, more = n.Step(bridge.Handle(view))
		return nil
	})
	return ready, more, err
}

// Compare makes one step of a comparison, as a query. All steps must get the same state. An error ends the comparison.
func (m *Machine) Compare(c *core.Comparison, state *storage.View) error {
	replies, _ := m.read(passAsker, state, []quorate.Call{bridge.LocalCall(c.Query(bridge.Service(m.service)))}, 0)
	if closed := state.Err(); closed != nil { // as when a snapshot has replaced the state, which then looks empty
		return quorate.Errorf(quorate.CodeUnavailable, "the state was closed during the read: %v", closed)
	}
	return replies[0].Err
}
