package core

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/values"
)

// Backfill is a quorate.Backfill without type parameters. Package index keeps its progress, as for an index.
type Backfill struct {
	name     string
	id       index.ID
	table    *Table
	run      func(tx *Handle, row *Slot) error
	readyKey []byte
}

// NewBackfill returns a backfill over a table. It panics if an argument is missing or the name is not valid.
func NewBackfill(table *Table, name string, run func(tx *Handle, row *Slot) error) *Backfill {
	err := checkName(name)
	if table == nil {
		err = errors.New(zeroTable)
	} else if run == nil {
		err = errors.New("the function is nil")
	}
	if err != nil {
		panic(fmt.Sprintf("quorate: backfill %q: %v", name, err))
	}
	id := index.BackfillID(table.name, name)
	return &Backfill{name: name, id: id, table: table, run: run, readyKey: id.ReadyKey()}
}

// zeroBackfill is the error for the zero Backfill.
const zeroBackfill = "a backfill is the zero Backfill: create it with quorate.NewBackfill"

func (b *Backfill) addTo(s *Service) error {
	if b == nil {
		return errors.New(zeroBackfill)
	}
	if other := s.backfills[b.name]; other != nil && other != b {
		return fmt.Errorf("two backfills are called %q: rename one, or use one variable for both%s", b.name,
			s.owners(other, b, func(in *Service) any { return in.backfills[b.name] }))
	}
	s.backfills[b.name] = b
	return b.table.addTo(s)
}

// IsComplete is quorate.Backfill.Complete. The backfill may be nil.
func (b *Backfill) IsComplete(view *Handle) bool {
	defer view.leave()
	if !view.enter() {
		return false
	}
	if b == nil {
		view.fault(zeroBackfill)
	}
	if s := view.service; s != nil && s.backfills[b.name] != b {
		view.fail(Errorf(CodeInternal, "backfill %q of table %q is not part of service %q: list it in quorate.Define(%[3]q, …)", b.name, b.table.name, s.name))
	}
	_, complete := view.state.Get(b.readyKey)
	return complete
}

// restartBackfills is called on the leader for a write that may lack the form which the backfills of the service produce.
// It spares the backfills that the writer has declared, by their index.ID.DeclaredKey.
//
// The written table does not matter. A function may read any table, and a deletion in one table leaves rows to delete in another.
func (h *Handle) restartBackfills(declared map[string]bool) {
	for _, id := range h.service.info.Backfills {
		if !declared[string(id.DeclaredKey())] && id.Restart(h.writable) {
			schema.Touch(h.writable, id.VisitedTable())
		}
	}
}

// bypassService is called before a write that no code of the service makes.
func (h *Handle) bypassService() {
	if h.at.Optimistic {
		h.bypassed = true // the leader restarts the backfills when it commits the transaction
	} else {
		h.restartBackfills(nil)
	}
}

// DeclareBackfills calls declare with the index.ID.DeclaredKey of each backfill that the finished transaction of a follower
// leaves valid.
func DeclareBackfills(tx *Handle, declare func(key []byte)) {
	if tx.bypassed {
		return
	}
	for _, id := range tx.service.info.Backfills {
		declare(id.DeclaredKey())
	}
}

const (
	// backfillStepBytes is the size of the writes at which a step ends. Callers wait while these are replicated and merged.
	backfillStepBytes = 256 << 10
	// backfillErrorMax bounds the characters that are stored of the error of a row.
	backfillErrorMax = 300
)

// BackfillStep is one step of a backfill. It is used once, because an abandoned call may still write to it.
type BackfillStep struct {
	// Fatal has the errors of the rows that have failed a whole step, by the key of the row. The step records these errors, and does
	// not call the function for their rows.
	Fatal map[string]error
	// Hanging has earlier steps whose function has not returned. The step fails their rows too, unless those have changed since.
	Hanging []*BackfillStep

	// The results are valid if the call has succeeded. Errors has the first error in the state once all failed rows were retried,
	// and Failure is the first error of this step.
	index.BackfillStep
	Errors  []string
	Failure error

	// current is the last row for which the function was called, and running is true until that call returns.
	current atomic.Pointer[visitedRow]
	running atomic.Bool
}

// visitedRow is the key of a row, and the checksum of its value.
type visitedRow struct {
	key string
	sum uint32
}

// errHangs is the error of a row in BackfillStep.Hanging.
var errHangs = errors.New("the function took too long, and has not returned; the leader's log has its stack")

// Hangs reports whether the function of the backfill still runs in a step that was abandoned.
func (s *BackfillStep) Hangs() bool { return s.running.Load() }

// Command returns the operation that makes the step. It has the limits of any command.
func (s *BackfillStep) Command(service *Service, id index.ID) *Operation {
	name, _ := id.Backfill()
	return Function(service, "backfill "+name, func(tx *Handle) (values.Value, error) {
		// Only a backfill of the service can be in the phase Filling, in which rows are visited.
		s.BackfillStep = index.StepBackfill(tx.writable, id, func(rowKey, stored []byte) index.Visit {
			return s.visit(tx, service.backfills[name], rowKey, stored)
		})
		if s.Retried {
			s.Errors = id.Errors(tx.state, 1)
		}
		return values.Value{}, nil
	})
}

func (s *BackfillStep) visit(tx *Handle, b *Backfill, rowKey, stored []byte) index.Visit {
	row := visitedRow{string(rowKey), crc32.ChecksumIEEE(stored)}
	err := s.Fatal[row.key]
	if slices.ContainsFunc(s.Hanging, func(earlier *BackfillStep) bool { return *earlier.current.Load() == row }) {
		err = errHangs // each further call would leave one more goroutine behind
	}
	if err == nil {
		s.current.Store(&row)
		err = tx.Isolate(func() error {
			s.running.Store(true)
			defer s.running.Store(false)
			return b.call(tx, rowKey, stored)
		})
	}
	outcome := index.Visit{Full: tx.writtenBytes >= backfillStepBytes}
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
	return outcome
}

// call calls the function for a row, unless the row is hidden.
func (b *Backfill) call(tx *Handle, rowKey, stored []byte) error {
	var row *Slot
	tx.use(func() {
		if !tx.hidden(rowKey, stored) {
			row = b.table.decodeInput(tx, rowKey, stored)
		}
	})
	if row == nil {
		return nil
	}
	defer row.Release()
	return b.run(tx, row)
}

// describeFailure returns the text of an error for an operator. For a panic, that is its value without the stack.
func describeFailure(err error) string {
	text := err.Error()
	if e, _ := Hooks.ErrorOf(err); e.Code == CodePanicked && e.Cause != nil {
		value, _, _ := strings.Cut(e.Cause.Error(), "\n")
		text = "panic: " + value
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}

// Culprit returns the key of the row that has failed the whole step with an error, or nil if the error is not one of a row.
func (s *BackfillStep) Culprit(err error) []byte {
	row := s.current.Load()
	if code := CodeOf(err); row == nil || code != CodeTooSlow && code != CodeTooLarge && code != CodePanicked {
		return nil
	}
	return []byte(row.key)
}
