package index

import (
	"errors"
	"slices"
)

// Reconcile prepares a state for a leader that knows some indexes, and reports whether that has changed it. Its
// writes must not be committed later than the first writes of that leader. It runs no code of the service.
func Reconcile(state State, known []ID) (changed bool) {
	tasks := newTasks(state, known)
	for _, task := range tasks {
		if task.Phase == Filling && task.TableIsEmpty(state) {
			task.markReady(state)
			continue
		}
		state.Delete(task.ReadyKey())
		task.store(state)
	}
	return len(tasks) > 0
}

// Reconciled reports whether Reconcile would change nothing.
func Reconciled(state Reader, known []ID) bool { return len(newTasks(state, known)) == 0 }

// Ready returns the indexes that are ready in a state.
func Ready(state Reader) (ids []ID) {
	for key := range state.Scan([]byte(readyPrefix), end(readyPrefix)) {
		if id, ok := MarkedReady(key); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// newTasks returns the tasks that a leader with some indexes has to add or replace.
func newTasks(state Reader, known []ID) (tasks []Task) {
	present := make(map[ID]bool)
	for _, id := range Ready(state) {
		present[id] = true
		if !slices.Contains(known, id) {
			tasks = append(tasks, Task{ID: id, Phase: Dropping})
		}
	}
	for _, task := range Tasks(state) {
		present[task.ID] = true
		switch maintained := slices.Contains(known, task.ID); {
		case maintained && task.Phase != Clearing && task.Phase != Filling:
			tasks = append(tasks, Task{ID: task.ID, Phase: Clearing})
		case !maintained && task.Phase != Dropping:
			tasks = append(tasks, Task{ID: task.ID, Phase: Dropping})
		}
	}
	for _, id := range known {
		if !present[id] { // so it has no entries either
			tasks = append(tasks, Task{ID: id, Phase: Filling})
		}
	}
	return tasks
}

// Step does a part of the task of an index or a backfill, in a reconciled state. w.Visit gets the rows of the phase Filling.
func (w Walker) Step(state State, id ID) (step Step) {
	task, found := id.Task(state)
	reachedEnd := false
	switch {
	case !found:
		return step
	case task.Phase != Filling:
		reachedEnd, _ = w.Deleting(state).Advance(state, id.Entries(), &task.Position)
	case id.IsBackfill():
		reachedEnd = task.advanceBackfill(state, w, &step)
	default:
		reachedEnd, step.Waits = w.Advance(state, id.rows(), &task.Position)
	}
	if reachedEnd && task.Phase == Clearing {
		task, reachedEnd = Task{ID: id, Phase: Filling}, false
	}
	if reachedEnd && task.Phase == Filling {
		task.markReady(state)
	}
	if reachedEnd {
		task.delete(state)
	} else {
		task.store(state)
	}
	step.Phase, step.Position, step.Failed, step.More = task.PhaseName(), task.Position, task.Failed, !reachedEnd
	if step.Prefix = id.Entries(); task.Phase == Filling && !task.Retrying {
		step.Prefix = id.rows()
	}
	return step
}

func (t Task) markReady(state State) {
	var value []byte
	if t.IsBackfill() && !t.inherited {
		value = []byte{tracedMark}
	}
	state.Set(t.ReadyKey(), value)
}

// HasFilled reports whether the index is being filled, and that will not visit a row: it has passed the row, or ends before it.
func (id ID) HasFilled(state Reader, rowKey []byte) bool {
	task, found := id.Task(state)
	return found && task.Phase == Filling && task.covers(rowKey[len(id.rows()):])
}

// NotReady is the cause of the error of a call that needs an index which is not ready. The call is
// retried, and its reply is not kept.
type NotReady struct{ Task }

// Error says what the index waits for.
func (e NotReady) Error() string {
	if e.Phase == Comparing {
		return "index " + e.Name + " is being compared with its rows, since this program has not used it before; try again"
	}
	if e.isMaintained() {
		return "index " + e.Name + " is being filled; the status shows the progress, and the leader's log shows whether it is stuck"
	}
	return "index " + e.Name + " is not filled yet: that needs a leader whose release has it"
}

func (t Task) isMaintained() bool { return t.Phase == Clearing || t.Phase == Filling }

// UnknownToLeader reports whether a call has failed in this process for an index that the leader is not filling: its release lacks
// the index, or this node does not trust the index. The leader may be able to answer the call.
func UnknownToLeader(err error) bool {
	cause, ok := errors.AsType[NotReady](err)
	return ok && !cause.isMaintained()
}

// Awaited marks the causes that the function Awaited looks for.
func (NotReady) Awaited() {}

// Awaited reports whether a call has failed in this process because an index is not ready, or a table
// that is being migrated.
func Awaited(err error) bool {
	_, ok := errors.AsType[interface {
		error
		Awaited()
	}](err)
	return ok
}
