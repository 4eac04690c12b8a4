package core

import (
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// backfillErrorMax bounds the characters that are stored of the error of a row.
const backfillErrorMax = 300

// PruningState is the State of a leader, which can leave out the writes that change nothing.
type PruningState interface {
	// Pruner is storage.Batch.Pruner.
	Pruner() (prune func())
}

// stepBackfill makes the step of a backfill, and records which tables its function has used.
func (s *FillStep) stepBackfill(tx *Handle, w index.Walker) error {
	id, state := s.Fill.ID, tx.writable
	name, _ := id.Backfill()
	b := tx.service.backfills[name]
	if b == nil || b.id != id { // its task only deletes entries
		s.Step = w.Step(state, id)
		return nil
	}
	traced := &tracedState{State: state}
	tx.state, tx.writable = traced, traced
	defer func() { tx.state, tx.writable = state, state }()
	called := false
	w.Visit = func(rowKey, stored []byte) index.Visit {
		if tx.hidden(rowKey, stored) {
			return index.Visit{}
		}
		called = true
		// A pass that begins again mostly stores what is there already, and must not send the whole table to each watcher.
		prune := state.(PruningState).Pruner()
		outcome := s.visitBackfill(tx, b, rowKey, stored)
		prune()
		return outcome
	}
	record := schema.LoadBackfill(state, id)
	if _, complete := state.Get(b.readyKey); complete && !record.Called {
		s.sampleBackfill(state, w)
	} else {
		s.Step = w.Step(state, id)
	}
	if s.Retried {
		s.Errors = id.Errors(state, 1)
	}
	if !called {
		return nil
	}
	record.Called = true
	traced.addTo(&record, tx.service)
	record.Store(state)
	// A node with such a release does not start. But it may have been running, or the function has only now written the table.
	if err := schema.BackfillsOf(state, tx.service.info.Backfills).Overwrite(); err != nil {
		return Errorf(CodeFailed, "%w", err)
	}
	return nil
}

// sampleBackfill calls the function of a backfill that was complete without any call, since its table was empty, and undoes the
// writes. Without that, nothing would tell which tables the backfill overwrites if it begins again.
func (s *FillStep) sampleBackfill(state State, w index.Walker) {
	undo := state.Savepoint()
	w.Advance(state, s.Fill.VisitedTable()+"\x00", new(index.Position))
	undo()
	s.Failure = nil
}

func (s *FillStep) visitBackfill(tx *Handle, b *Backfill, rowKey, stored []byte) (outcome index.Visit) {
	var err error
	before := tx.writtenBytes
	refusal := s.Guard.Visit(rowKey, stored, func() {
		err = tx.Isolate(func() error { return b.call(tx, rowKey, stored) })
	})
	if errors.Is(refusal, ErrEndsProcess) { // each further such row would end two more processes
		tx.failRow(rowKey, refusal)
	}
	if refusal != nil {
		err = refusal
	}
	switch {
	case err == nil:
	case index.Awaited(err):
		outcome.Waits = true
	default:
		outcome.Error = fmt.Sprintf("%s: %.*s", b.table.rowName(rowKey), backfillErrorMax, describeFailure(err))
		tx.writtenBytes += len(outcome.Error)
		if s.Failure == nil {
			s.Failure = err
		}
	}
	outcome.Bytes = tx.writtenBytes - before
	return outcome
}

// call calls the function for a row.
func (b *Backfill) call(tx *Handle, rowKey, stored []byte) error {
	var row *Slot
	tx.use(func() { row = b.table.decodeInput(tx, rowKey, stored) })
	if row == nil {
		return nil
	}
	defer row.Release()
	return b.run(tx, row)
}

// describeFailure returns the text of an error for an operator. For a panic, that is its value without the stack.
func describeFailure(err error) string {
	text := fmt.Sprint(err) // the method Error of a nil pointer may panic
	if e, _ := Hooks.ErrorOf(err); e.Code == CodePanicked && e.Cause != nil {
		value, _, _ := strings.Cut(e.Cause.Error(), "\n")
		text = "panic: " + value
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}

// tracedState is the state of a leader as the function of a backfill sees it. It notes the tables that are read and written.
type tracedState struct {
	State
	read, written TableSet
}

func (s *tracedState) addTo(record *schema.Backfill, service *Service) {
	record.Used = schema.Add(schema.Add(record.Used, s.read...), s.written...)
	for _, name := range s.written {
		if t := service.tables[name]; t != nil && !t.builtIn {
			record.Written = schema.Add(record.Written, name)
		}
	}
}

// Get implements State.
func (s *tracedState) Get(key []byte) ([]byte, bool) {
	s.read.Note(key)
	return s.State.Get(key)
}

// Expiry implements State.
func (s *tracedState) Expiry(key []byte) logtime.Time {
	s.read.Note(key)
	return s.State.Expiry(key)
}

// Scan implements State.
func (s *tracedState) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	s.read.Note(start)
	return s.State.Scan(start, end)
}

// ScanBackward implements State.
func (s *tracedState) ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte] {
	s.read.Note(start)
	return s.State.ScanBackward(start, end)
}

// ScanKeys implements KeyScanner.
func (s *tracedState) ScanKeys(start, end []byte) iter.Seq2[[]byte, []byte] {
	s.read.Note(start)
	return ScanKeys(s.State, start, end)
}

// Set implements State.
func (s *tracedState) Set(key, value []byte) {
	s.written.Note(key)
	s.State.Set(key, value)
}

// Replace implements State.
func (s *tracedState) Replace(key, value []byte) {
	s.written.Note(key)
	s.State.Replace(key, value)
}

// SetExpiry implements State.
func (s *tracedState) SetExpiry(key []byte, end logtime.Time) {
	s.written.Note(key)
	s.State.SetExpiry(key, end)
}

// Delete implements State.
func (s *tracedState) Delete(key []byte) {
	s.written.Note(key)
	s.State.Delete(key)
}

// LogWhole implements PatchingState.
func (s *tracedState) LogWhole(key []byte) { LogWhole(s.State, key) }

// Squasher is that of the state, or frees nothing.
func (s *tracedState) Squasher() func() int {
	if state, ok := s.State.(interface{ Squasher() func() int }); ok {
		return state.Squasher()
	}
	return func() int { return 0 }
}

// TableSet has the names of the few tables that a transaction uses.
type TableSet []string

// Note adds the table to which a key of the state belongs, if there is one.
func (s *TableSet) Note(key []byte) {
	table := index.TableOf(key)
	for _, name := range *s {
		if name == string(table) {
			return
		}
	}
	if len(table) > 0 {
		*s = append(*s, string(table))
	}
}
