package schema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/shape"
)

// Phase is what the migration of a table does.
type Phase string

// A migration waits until it begins, and then has one of the other phases until it has finished.
const (
	Waiting    Phase = "waiting"
	Converting Phase = "converting"
	Moving     Phase = "moving"
	Deleting   Phase = "deleting"
)

// Task is the unfinished migration of a table.
type Task struct {
	Table string
	Phase Phase
	// Done counts the rows that the phase has passed.
	Done uint64
}

// Tasks returns the migrations that have begun in a state, and those that a release declares beyond them.
func Tasks(state index.Reader, recorded, release *shape.Schema) (tasks []Task) {
	all := maps.Clone(recorded.Tables)
	maps.Copy(all, release.Tables)
	for name := range sorted(all) {
		stored := recorded.Tables[name]
		phase := phaseOf(stored)
		if waits(stored, release.Tables[name]) || phase != "" && chainWaits(recorded, release, name) {
			tasks = append(tasks, Task{Table: name, Phase: Waiting})
		} else if phase != "" {
			done, _ := progress(state, name)
			tasks = append(tasks, Task{name, phase, done})
		}
	}
	return tasks
}

// waits reports whether a release declares a migration of a table that has not begun.
func waits(stored, own shape.Table) bool {
	if stored.Retired || own.Retired {
		return !stored.Retired
	}
	return len(own.Older) > 0 && own.Version > stored.Version
}

// chainWaits reports whether a migration in the chain of a table has not begun. The others then pause, because the
// release writes rows only in their final form.
func chainWaits(recorded, release *shape.Schema, table string) bool {
	return slices.ContainsFunc(release.Chain(table), func(name string) bool { return waits(recorded.Tables[name], release.Tables[name]) })
}

// phaseOf returns the phase of a recorded table, "" if no migration is under way.
func phaseOf(t shape.Table) Phase {
	switch {
	case t.Gone:
		return ""
	case t.MovedTo != "":
		return Moving
	case t.Retired:
		return Deleting
	case len(t.Older) > 0:
		return Converting
	}
	return ""
}

func progress(state index.Reader, table string) (done uint64, next []byte) {
	stored, _ := state.Get([]byte(progressPrefix + table))
	done, size := binary.Uvarint(stored)
	if size <= 0 {
		return 0, nil
	}
	return done, stored[size:]
}

// Begun returns the records that change when the waiting migrations of a release begin. A release that conflicts with
// them can no longer run from then on.
func Begun(recorded, release *shape.Schema) *shape.Schema {
	next := newSchema()
	for name, own := range release.Tables {
		stored, known := recorded.Tables[name]
		if stored.Gone || !chainWaits(recorded, release, name) {
			continue
		}
		if !known {
			own.Older = nil // it has no rows
		}
		stored = mergeTable(stored, own)
		if own.Retired {
			stored.Retired, stored.MovedTo = true, release.Destination(name)
		} else {
			rows := append(stored.Rows(), own.Rows()[stored.Version+1-own.Oldest():]...)
			stored.Version, stored.Older, stored.Row = own.Version, rows[:len(rows)-1], rows[len(rows)-1]
		}
		next.Tables[name] = stored
	}
	return next
}

// loadTable returns the record of a table, which Load has found to be valid.
func loadTable(state index.Reader, name string) (t shape.Table, err error) {
	stored, found := state.Get(TableKey(name))
	if !found {
		return t, fmt.Errorf("table %q has no recorded shape", name)
	}
	_, _, text := splitTable(stored)
	return t, json.Unmarshal(text, &t)
}

// Begin begins all waiting migrations of a release in a reconciled state. They begin together, because the first
// would end the possibility of a rollback for all.
func Begin(state index.State, release *shape.Schema) error {
	recorded, err := Load(state)
	if err != nil {
		return err
	}
	for name, t := range sorted(Begun(recorded, release).Tables) {
		state.Set(TableKey(name), encodeTable(t))
		state.Delete([]byte(progressPrefix + name))
		annotate(state, release, name, t)
	}
	StoreFailure(state, nil)
	return nil
}

// Limits of one step, for which other calls wait. With its last row, a step stays far below the limit of a command.
const (
	stepRowsMax  = 1000
	stepBytesMax = 1 << 20
	stepTimeMax  = 5 * time.Millisecond
)

// Step does a part of the migration of a table, and reports whether it has finished. convert converts or moves one
// row, and returns how many bytes it has written.
func Step(state index.State, table string, convert func(rowKey, row []byte) int) (done uint64, finished bool, err error) {
	t, err := loadTable(state, table)
	if err != nil || phaseOf(t) == "" {
		return 0, err == nil, err
	}
	if phaseOf(t) == Deleting {
		convert = func(rowKey, _ []byte) int {
			state.Delete(rowKey)
			return len(rowKey)
		}
	}
	done, next := progress(state, table)
	prefix, progressKey := table+"\x00", []byte(progressPrefix+table)
	began, last, written := time.Now(), done+stepRowsMax, 0
	for key, row := range state.Scan(append([]byte(prefix), next...), prefixEnd(prefix)) {
		written += convert(slices.Clone(key), row)
		done++
		if done == last || written >= stepBytesMax || time.Since(began) >= stepTimeMax {
			next = append(slices.Clone(key[len(prefix):]), 0)
			state.Set(progressKey, append(binary.AppendUvarint(nil, done), next...))
			return done, false, nil
		}
	}
	t.Older, t.Gone = nil, t.Retired
	state.Set(TableKey(table), encodeTable(t))
	state.Delete(progressKey)
	return done, true, nil
}

// NotReady is the cause of the error of a call that has to wait for a migration. The call is retried, and
// its reply is not kept.
type NotReady struct {
	// What says which access waits, and Table is the name of the migration in the status.
	What, Table string
	// Begun is false if a node of the older release can still answer the call.
	Begun bool
	// Failed is true if the rehearsal has failed.
	Failed bool
}

// Error says what waits, and for what.
func (e NotReady) Error() string {
	var state string
	switch {
	case e.Begun:
		state = "is still moving rows; the status shows the progress, and the leader's log shows whether the move is stuck"
	case e.Failed:
		state = "has not begun, because the rehearsal has failed: repair the rows that the status names (rows put, in the type that rows get shows, or rows delete), deploy a corrected release, or roll back"
	default:
		state = "has not begun: it begins when the voters with the older release, which the status names, have stopped and its rehearsal has succeeded"
	}
	return fmt.Sprintf("%s: the migration of table %s %s", e.What, e.Table, state)
}

// Awaited implements the cause that index.Awaited looks for.
func (NotReady) Awaited() {}

// NotBegun reports whether a call has failed in this process because a migration has not begun.
func NotBegun(err error) bool {
	cause, ok := errors.AsType[NotReady](err)
	return ok && !cause.Begun
}
