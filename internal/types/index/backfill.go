package index

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"
	"strings"
	"time"
)

// A backfill is kept as an index. It is complete while it has the mark of a ready index. So the leader of any release that
// lacks it takes the mark before its first write, and deletes its keys. The index belongs to no table, because a leader keeps the
// marks of a table that it does not write, while a backfill also depends on other tables. Its entries are the rows for which its
// function has failed, and its task in the phase Filling has a pass in place of the next key:
//
//	ID      empty table; as the name: the visited table, 00, the name of the backfill
//	entry   first 64 bytes of the key in the table, 16 bytes of its SHA-256  ->  length, key in the table, error
//	pass    retrying u8, failed, length, end, next key
//
// The digest is needed because the longest key of a row leaves no room for a prefix.

// BackfillID returns the ID of a backfill.
func BackfillID(table, name string) ID { return ID{Name: table + "\x00" + name} }

// Backfill returns the name of the backfill that the ID identifies, if it is one.
func (id ID) Backfill() (name string, ok bool) {
	_, name, ok = strings.Cut(id.Name, "\x00")
	return name, ok
}

// IsBackfill reports whether the ID identifies a backfill.
func (id ID) IsBackfill() bool { return id.Table == "" }

// VisitedTable returns the table whose rows the index or backfill is filled from.
func (id ID) VisitedTable() string {
	table, _, _ := strings.Cut(cmp.Or(id.Table, id.Name), "\x00")
	return table
}

// DeclaredKey is never stored. A follower whose release has the backfill deletes it in each transaction, so that the leader
// can tell the transactions of other releases. Leaders without backfills ignore it, like all keys with Prefix.
func (id ID) DeclaredKey() []byte { return id.key(DeclaredPrefix) }

// Pass is the position of a backfill in the phase Filling. The zero value has not begun.
type Pass struct {
	// Retrying is true once all rows were visited. The pass then visits the entries, again and again.
	Retrying bool
	// Failed is the number of entries.
	Failed uint64
	// end follows the last row that the table had when the pass began. Later rows are from a release with the backfill. Without
	// this bound, a pass could follow a writer, or its own function, forever.
	end []byte
	// next is the row or entry at which the pass continues. Like end, it has no prefix.
	next []byte
}

// Pass returns the position of the task of a backfill.
func (t Task) Pass() Pass {
	if t.Phase != Filling || len(t.next) == 0 {
		return Pass{}
	}
	failed, size := binary.Uvarint(t.next[1:])
	if size <= 0 {
		return Pass{}
	}
	end, next := cutSized(t.next[1+size:])
	return Pass{Retrying: t.next[0] == 1, Failed: failed, end: end, next: next}
}

// PhaseName returns the phase of the task of a backfill, as the status shows it.
func (t Task) PhaseName() string {
	if t.Pass().Retrying {
		return "retrying"
	}
	return t.Phase.String()
}

func (t *Task) storePass(state State, p Pass) {
	retrying := byte(0)
	if p.Retrying {
		retrying = 1
	}
	t.next = append(appendSized(binary.AppendUvarint([]byte{retrying}, p.Failed), p.end), p.next...)
	t.store(state)
}

func appendSized(dst, field []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// cutSized splits what appendSized has written from the rest. Both are nil if the data is damaged.
func cutSized(data []byte) (field, rest []byte) {
	length, size := binary.Uvarint(data)
	if size <= 0 || length > uint64(len(data)-size) {
		return nil, nil
	}
	return data[size : size+int(length)], data[size+int(length):]
}

// Restart makes a backfill visit all rows again, and reports whether it was complete.
func (id ID) Restart(state State) (wasComplete bool) {
	if _, complete := state.Get(id.ReadyKey()); complete {
		state.Delete(id.ReadyKey())
		Task{ID: id, Phase: Filling}.store(state)
		return true
	}
	task, _ := id.Task(state)
	if pass := task.Pass(); pass.hasBegun() {
		task.Done = 0
		task.storePass(state, Pass{Failed: pass.Failed}) // the entries stay, so the status keeps naming their rows
	}
	return false
}

func (p Pass) hasBegun() bool { return p.Retrying || len(p.end) > 0 }

// Errors returns the errors of the first failed rows of a backfill.
func (id ID) Errors(state Reader, limit int) (errors []string) {
	for _, value := range state.Scan([]byte(id.Entries()), end(id.Entries())) {
		_, message := cutSized(value)
		if errors = append(errors, string(message)); len(errors) == limit {
			break
		}
	}
	return errors
}

// BackfillState is the part of a core.State that a backfill needs.
type BackfillState interface {
	State
	ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte]
}

// Visit is the outcome of the function of a backfill for one row.
type Visit struct {
	// Error is empty if the function has succeeded.
	Error string
	// Waits means that the row cannot be visited yet, and Full that the step has no room for another row.
	Waits, Full bool
}

// BackfillStep is the result of StepBackfill.
type BackfillStep struct {
	// Task is the task after the step, and More whether it has further steps.
	Task
	More bool
	// Began is true if the step has begun a pass, and Retried if it has retried the last failed row.
	Began, Retried bool
	// Waits is true if the step has ended at a row that cannot be visited yet.
	Waits bool
}

// StepBackfill is Step for a backfill. It marks the backfill as complete once visit has succeeded for all rows.
func StepBackfill(state BackfillState, id ID, visit func(rowKey, row []byte) Visit) (step BackfillStep) {
	step.Task, step.More = id.Task(state)
	if step.Phase != Filling {
		step.Task, step.More = Step(state, id, nil)
		return step
	}
	b := backfiller{state: state, step: &step, pass: step.Pass(), visit: visit}
	if !b.pass.hasBegun() {
		step.Began = true
		b.begin()
	}
	reachedEnd := b.advance()
	if reachedEnd && b.pass.Failed == 0 {
		state.Set(id.ReadyKey(), nil)
		state.Delete(id.key(taskPrefix))
		step.More = false
		return step
	}
	if reachedEnd {
		step.Retried = b.pass.Retrying
		b.pass = Pass{Retrying: true, Failed: b.pass.Failed}
	}
	step.storePass(state, b.pass)
	return step
}

// backfiller makes one step in the phase Filling.
type backfiller struct {
	state BackfillState
	step  *BackfillStep
	pass  Pass
	visit func(rowKey, row []byte) Visit
}

func (b *backfiller) begin() {
	rows := b.step.rows()
	for last := range b.state.ScanBackward([]byte(rows), end(rows)) {
		b.pass.end = append(slices.Clone(last[len(rows):]), 0)
		break
	}
}

// advance visits the next rows, and reports whether it has visited the last one.
func (b *backfiller) advance() (reachedEnd bool) {
	prefix, visit := b.step.rows(), b.fill
	until := append([]byte(prefix), b.pass.end...)
	if b.pass.Retrying {
		prefix, visit = b.step.Entries(), b.retry
		until = end(prefix)
	}
	began, visited, full := time.Now(), 0, false
	for key, value := range b.state.Scan(append([]byte(prefix), b.pass.next...), until) {
		if full {
			return false
		}
		outcome := visit(bytes.Clone(key), value)
		if outcome.Waits {
			b.step.Waits = true
			return false
		}
		visited++
		b.pass.next = append(slices.Clone(key[len(prefix):]), 0)
		full = outcome.Full || visited == stepKeysMax || time.Since(began) >= stepTimeMax
	}
	return true
}

// fill visits a row. If that succeeds, an entry from an earlier pass is left to retry, so that most rows cost no lookup.
func (b *backfiller) fill(rowKey, row []byte) Visit {
	outcome := b.visit(rowKey, row)
	if outcome.Error != "" {
		b.noteFailure(rowKey, outcome.Error)
	}
	if !outcome.Waits {
		b.step.Done++
	}
	return outcome
}

// retry visits the row of an entry, and deletes the entry unless the row fails again.
func (b *backfiller) retry(entry, value []byte) (outcome Visit) {
	key, _ := cutSized(value)
	rowKey := append([]byte(b.step.rows()), key...)
	if row, found := b.state.Get(rowKey); found {
		outcome = b.visit(rowKey, row)
	}
	switch {
	case outcome.Waits:
	case outcome.Error != "":
		b.noteFailure(rowKey, outcome.Error)
	default:
		b.state.Delete(entry)
		b.pass.Failed--
	}
	return outcome
}

func (b *backfiller) noteFailure(rowKey []byte, message string) {
	const orderedBytes, digestBytes = 64, 16
	key := rowKey[len(b.step.rows()):]
	digest := sha256.Sum256(key)
	entry := slices.Concat([]byte(b.step.Entries()), key[:min(len(key), orderedBytes)], digest[:digestBytes])
	value := append(appendSized(nil, key), message...)
	old, found := b.state.Get(entry)
	if !found {
		b.pass.Failed++
	}
	if !bytes.Equal(old, value) { // a retry with the same error adds nothing to the log
		b.state.Set(entry, value)
	}
}
