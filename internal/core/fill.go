package core

import (
	"errors"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/values"
)

// Fill identifies work that passes over all rows of a table: the task of an index or a backfill, or, if ID has no Name, the
// migration of its Table. Package index has the loop. This file gives it the work for one row.
type Fill struct{ index.ID }

// IsMigration reports whether the fill is a migration.
func (f Fill) IsMigration() bool { return f.Name == "" }

// HasFills reports whether background work may call functions of the service, which may be nil.
func (s *Service) HasFills() bool {
	return s != nil && (s.migrates || len(s.indexes)+len(s.backfills) > 0)
}

// RowGuard surrounds the calls of a service's functions in one step of background work, which has no caller who could give up.
type RowGuard interface {
	// Visit calls visit, which gives a row to such functions, or returns why the row must not be tried again.
	Visit(rowKey, stored []byte, visit func()) (refusal error)
	// End is called when the step has ended, also by a panic.
	End()
}

// ErrEndsProcess is wrapped by the refusal of a row for which a function has ended processes.
var ErrEndsProcess = errors.New("the process has ended twice while a function had this row, as by a stack overflow or os.Exit")

// unguarded is the RowGuard of a step that has none.
type unguarded struct{}

func (unguarded) Visit(_, _ []byte, visit func()) error { visit(); return nil }
func (unguarded) End()                                  {}

func orUnguarded(guard RowGuard) RowGuard {
	if guard == nil {
		return unguarded{}
	}
	return guard
}

// FillStep is one step of a Fill. It is used once, because an abandoned call may still write to it.
type FillStep struct {
	Fill Fill
	// Count is index.Walker.Total. Idle and IsAwaited are the fields of index.Walker with those names. Guard may be nil.
	Count     uint64
	Idle      int
	IsAwaited func() bool
	Guard     RowGuard

	// The results are valid if the call has succeeded. The other two are for a backfill: Errors has the first error in the state once
	// all failed rows were retried, and Failure is the first error of this step.
	index.Step
	Errors  []string
	Failure error
}

// Command returns the operation that makes the step. It has the limits of any command.
func (s *FillStep) Command(service *Service) *Operation {
	name := FunctionName
	if backfill, ok := s.Fill.Backfill(); ok {
		name = "backfill " + backfill
	}
	s.Guard = orUnguarded(s.Guard)
	step := Function(service, name, func(tx *Handle) (_ values.Value, err error) {
		defer s.Guard.End()
		tx.ownWriter().bypasses = true
		w := index.Walker{Total: s.Count, TimeMax: tx.at.TimeMax, Idle: s.Idle, IsAwaited: s.IsAwaited}
		switch id := s.Fill.ID; {
		case s.Fill.IsMigration():
			w.Visit = s.mustVisit(tx, func(rowKey, stored []byte) { migrateRow(tx, id.Table, rowKey, stored) })
			s.Step, err = schema.Step(tx.writable, id.Table, w)
		case id.IsBackfill():
			err = s.stepBackfill(tx, w)
		default:
			// The index is nil if the service lacks it. Its task then only deletes entries.
			fill := &indexFill{Index: service.indexes[id.Name], tx: tx, groups: make(map[string]*index.Group)}
			w.Visit = s.mustVisit(tx, fill.add)
			// The other kinds look up the row that they visit, which only a plain scan answers without a read.
			if state, ok := tx.writable.(AheadScanner); ok {
				w.IdleScan = state.ScanAhead
			}
			s.Step = w.Step(tx.writable, id)
			fill.finish()
		}
		return values.Value{}, err
	})
	if s.Idle >= index.IdleDoublingsMax {
		step.info.PlannedTime = index.UnawaitedTimeMax
	}
	return step
}

// mustVisit returns the visit of an index or a migration. Neither can leave out a row, so a row that fails ends the transaction.
func (s *FillStep) mustVisit(tx *Handle, work func(rowKey, stored []byte)) func(rowKey, stored []byte) index.Visit {
	var row KeyValue
	visit := func() { work(row.Key, row.Value) } // one closure for all rows
	return func(rowKey, stored []byte) index.Visit {
		before := tx.writtenBytes
		row = KeyValue{rowKey, stored}
		if refusal := s.Guard.Visit(rowKey, stored, visit); refusal != nil {
			tx.failRow(rowKey, refusal)
		}
		return index.Visit{Bytes: tx.writtenBytes - before}
	}
}

// failRow ends the transaction with the refusal of a RowGuard.
func (h *Handle) failRow(rowKey []byte, refusal error) {
	h.fail(Errorf(CodeFailed, "%s: %w", DescribeKey(h.service, rowKey), refusal))
}

func migrateRow(tx *Handle, table string, rowKey, stored []byte) {
	if r := tx.service.retired[table]; r == nil {
		tx.service.tables[table].convertRow(tx, rowKey, stored)
	} else {
		r.moveRow(tx, rowKey, stored)
	}
}
