package index

import (
	"errors"
	"slices"
	"time"
)

// Reconcile prepares a state for a leader that knows some indexes, and reports whether that has changed it. Its
// writes must not be committed later than the first writes of that leader. It runs no code of the service.
func Reconcile(state State, known []ID) (changed bool) {
	tasks := newTasks(state, known)
	for _, task := range tasks {
		if task.Phase == Filling && task.TableIsEmpty(state) {
			state.Set(task.ReadyKey(), nil)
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
		ids = append(ids, idOf(key, readyPrefix))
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

// Limits of one step, for which other calls wait. With keys of 4 KiB that expire, it writes 3 × 4 MiB.
const (
	stepKeysMax = 1000
	stepTimeMax = 5 * time.Millisecond
)

// Step does a part of the task of an index, in a reconciled state. It returns the task as it is afterwards, and
// whether there is more to do. add adds the entry of a row.
func Step(state State, id ID, add func(rowKey, row []byte)) (task Task, more bool) {
	task, found := id.Task(state)
	if !found {
		return task, false
	}
	prefix, visit := id.rows(), add
	if task.Phase != Filling {
		prefix, visit = id.Entries(), func(entry, _ []byte) { state.Delete(entry) }
	}
	began, last := time.Now(), task.Done+stepKeysMax
	for key, value := range state.Scan(append([]byte(prefix), task.next...), end(prefix)) {
		visit(key, value)
		if task.Done++; task.Done == last || time.Since(began) >= stepTimeMax {
			task.next = append(slices.Clone(key[len(prefix):]), 0)
			task.store(state)
			return task, true
		}
	}
	switch task.Phase {
	case Clearing:
		task = Task{ID: id, Phase: Filling}
		task.store(state)
		return task, true
	case Filling:
		state.Set(id.ReadyKey(), nil)
	}
	state.Delete(id.key(taskPrefix))
	return task, false
}

// HasFilled reports whether the index is being filled, and that has passed a row.
func (id ID) HasFilled(state Reader, rowKey []byte) bool {
	task, found := id.Task(state)
	return found && task.Phase == Filling && string(rowKey[len(id.rows()):]) < string(task.next)
}

// NotReady is the cause of the error of a call that needs an index which is not ready. The call is
// retried, and its reply is not kept.
type NotReady struct{ Task }

// Error says what the index waits for.
func (e NotReady) Error() string {
	if e.isMaintained() {
		return "index " + e.Name + " is being filled; the status shows the progress, and the leader's log shows whether it is stuck"
	}
	return "index " + e.Name + " is not filled yet: that needs a leader whose release has it"
}

func (t Task) isMaintained() bool { return t.Phase == Clearing || t.Phase == Filling }

// UnknownToLeader reports whether a call has failed in this process because the leader's release lacks an index.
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
