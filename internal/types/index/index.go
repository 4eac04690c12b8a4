// Package index keeps track of which indexes in a state can be trusted, and of the work on the others.
//
// It keeps one rule: an index is marked as ready only while it has exactly the entries of its table's rows.
// A leader updates the indexes that its release knows with each write. So before its first write it takes
// the mark from all others ([Reconcile]). An index without the mark has a [Task], which leaders do in small
// steps ([Walker.Step]). Package schema migrates rows by the same loop. The mark holds for the function of that leader,
// so each node also needs [Trust] in the index.
//
// Package core makes the entries of a row, and reads them. A backfill is kept as a kind of index: see [BackfillID].
package index

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"strings"
)

// An old index stays for as long as the leader's release declares it. Deleting it once no voter needs it would save some writes,
// but a rollback would then have to fill it again.

// Indexes are in the key space of the tables. No name of a table begins with a zero byte, so no operation, right
// or export reaches them. With numbers as uvarints:
//
//	00 "ix/e" table 00 name 00 key-in-index key-in-table  ->  length of key-in-table    an entry
//	00 "ix/r" table 00 name                               ->  nothing                   the index is ready
//	00 "ix/t" table 00 name                               ->  phase u8, done, next key  its task
//
// The key in the index is encoded as a field that others follow (package codec). An entry expires with its row.
// Row "ann" of "users", whose key in the index "city" is "Rome":
//
//	00 "ix/eusers" 00 "city" 00 "Rome" 00 01 "ann"  ->  03
//
// The mark is not a phase of the task: a transaction on a follower that reads it would conflict with each step.
const (
	// Prefix begins all these keys.
	Prefix      = "\x00ix/"
	entryPrefix = Prefix + "e"
	readyPrefix = Prefix + "r"
	taskPrefix  = Prefix + "t"
	// DeclaredPrefix begins each DeclaredKey.
	DeclaredPrefix = Prefix + "b"
	// RepairedPrefix and the name of a table are never stored. A follower deletes that key in a transaction that repairs the table.
	RepairedPrefix = Prefix + "p"
	// PredatedPrefix and the name of a table are never stored. A follower deletes that key in a transaction that writes the table
	// without knowing all its recorded fields.
	PredatedPrefix = Prefix + "o"
	// RestoresDuplicatesKey is never stored. A follower deletes it in a transaction that restores rows with the same key in a unique
	// index, so that the leader does not refuse them.
	RestoresDuplicatesKey = Prefix + "d"
)

// EntriesEnd returns the key after the entries of all indexes.
func EntriesEnd() []byte { return end(entryPrefix) }

// Reader is the part of an core.ReadState that this package needs.
type Reader interface {
	Get(key []byte) (value []byte, found bool)
	Scan(start, end []byte) iter.Seq2[[]byte, []byte]
}

// State is the part of an core.State that this package needs.
type State interface {
	Reader
	ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte]
	Set(key, value []byte)
	Delete(key []byte)
}

// ID identifies an index in the state.
type ID struct{ Table, Name string }

func (id ID) key(prefix string) []byte { return []byte(prefix + id.Table + "\x00" + id.Name) }

func idOf(key []byte, prefix string) ID {
	table, name, _ := strings.Cut(string(key[len(prefix):]), "\x00")
	return ID{table, name}
}

// Entries returns the prefix of the entries of the index.
func (id ID) Entries() string { return string(id.key(entryPrefix)) + "\x00" }

// rows returns the prefix of the rows of its table.
func (id ID) rows() string { return id.VisitedTable() + "\x00" }

// ReadyKey returns the key that exists while the index is ready.
func (id ID) ReadyKey() []byte { return id.key(readyPrefix) }

// IsMark reports whether a key is the ReadyKey of an index or a backfill.
func IsMark(key []byte) bool { return IsReadyKey(key) && !bytes.HasPrefix(key, []byte(extentPrefix)) }

// MarkedReady returns the index whose ReadyKey a key is, if it is one.
func MarkedReady(key []byte) (id ID, ok bool) {
	if !IsMark(key) {
		return id, false
	}
	return idOf(key, readyPrefix), true
}

// TableOf returns the table to which a key of the state belongs, as a row or as a part of an index. It is "" for other keys.
func TableOf(key []byte) []byte {
	if bytes.HasPrefix(key, []byte(Prefix)) {
		key = key[min(len(entryPrefix), len(key)):]
	}
	table, _, _ := bytes.Cut(key, []byte{0})
	return table
}

// TableIsEmpty reports whether the table of the index has no rows.
func (id ID) TableIsEmpty(state Reader) bool {
	for range state.Scan([]byte(id.rows()), end(id.rows())) {
		return false
	}
	return true
}

// end returns the first key after those with one of the prefixes in this package.
func end(prefix string) []byte {
	key := []byte(prefix)
	key[len(key)-1]++
	return key
}

// Phase is what a task does.
type Phase uint8

// An index that a leader has left out goes through all phases, a new one begins with Filling.
const (
	// Dropping deletes the entries of an index that the leader does not know, and then the task.
	Dropping Phase = iota + 1
	// Clearing deletes the entries too, since some are stale. Those that writes add meanwhile are right.
	Clearing
	// Filling adds the entry of each row, and then marks the index as ready.
	Filling
	// Comparing is never stored. It describes an index with the mark that a node has yet to compare with its rows: see Trust.
	Comparing Phase = 0xff
)

// String returns the name of the phase.
func (p Phase) String() string {
	switch p {
	case Dropping:
		return "dropping"
	case Clearing:
		return "clearing"
	case Filling:
		return "filling"
	case Comparing:
		return "comparing"
	}
	return "waiting"
}

// Task is the work that remains for an index which is not ready.
type Task struct {
	ID
	Phase Phase
	Position
	// Retrying and Failed are zero except for a backfill in the phase Filling. Failed is the number of its entries. Retrying is true
	// once all rows were visited. Its passes then visit the entries, again and again.
	Retrying bool
	Failed   uint64
}

// owner returns the name of the extent of the task.
func (id ID) owner() string { return "index " + id.Table + "\x00" + id.Name }

func (t Task) store(state State) {
	next := t.Store(state, t.owner())
	if t.IsBackfill() && t.Phase == Filling {
		next = t.encodePass()
	}
	state.Set(t.key(taskPrefix), append(binary.AppendUvarint([]byte{byte(t.Phase)}, t.Done), next...))
}

func (t Task) delete(state State) {
	Position{}.Store(state, t.owner())
	state.Delete(t.key(taskPrefix))
}

// readTask decodes a task. One that this release cannot read has no phase, and begins again.
func readTask(state Reader, id ID, stored []byte) Task {
	done, size := binary.Uvarint(stored[min(1, len(stored)):])
	if size <= 0 {
		return Task{ID: id}
	}
	t := Task{ID: id, Phase: Phase(stored[0]), Position: LoadPosition(state, id.owner(), done, stored[1+size:])}
	if t.IsBackfill() && t.Phase == Filling {
		t.decodePass(stored[1+size:])
	}
	return t
}

// TaskOf returns the index whose task a key is, if it is one.
func TaskOf(key []byte) (id ID, ok bool) {
	if len(key) < len(taskPrefix) || string(key[:len(taskPrefix)]) != taskPrefix {
		return id, false
	}
	return idOf(key, taskPrefix), true
}

// BeginsClearing reports whether a stored task has yet to delete the first of the entries of its index.
func BeginsClearing(stored []byte) bool { return bytes.Equal(stored, []byte{byte(Clearing), 0}) }

// IsReady reports whether the index has the mark of a ready index.
func (id ID) IsReady(state Reader) bool {
	_, ready := state.Get(id.ReadyKey())
	return ready
}

// IsAbsent reports whether the index has neither that mark nor a task, and so no entries.
func (id ID) IsAbsent(state Reader) bool {
	_, hasTask := state.Get(id.key(taskPrefix))
	return !hasTask && !id.IsReady(state)
}

// Task returns the task of the index, and whether it has one.
func (id ID) Task(state Reader) (Task, bool) {
	stored, found := state.Get(id.key(taskPrefix))
	return readTask(state, id, stored), found
}

// Tasks returns all tasks in a state.
func Tasks(state Reader) (tasks []Task) {
	for key, stored := range state.Scan([]byte(taskPrefix), end(taskPrefix)) {
		tasks = append(tasks, readTask(state, idOf(key, taskPrefix), stored))
	}
	return tasks
}

// Unready returns some tasks of a state, and one for each other known index that is not ready. That has no phase if no leader
// has begun to fill the index.
func Unready(state Reader, tasks []Task, known []ID) []Task {
	for _, id := range known {
		if !id.IsReady(state) && !slices.ContainsFunc(tasks, func(task Task) bool { return task.ID == id }) {
			task, _ := id.Task(state)
			tasks = append(tasks, task)
		}
	}
	return tasks
}
