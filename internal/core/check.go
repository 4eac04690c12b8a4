package core

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// A check judges the rows that are written, and never those that are stored. So reads, deletions, migrations and the restore of
// a whole backup do not call it. It gets a row as decoded from its new bytes: it sees what later readers see, and cannot change the row.
//
// A follower checks the writes of its Update, so that a savepoint can handle the error. The leader checks them again, because the
// follower's release may lack the check.

// Check is the part of quorate.Check.
type Check struct {
	name  string
	table *Table
	judge func(row *Slot) error
	// err is what is wrong with the declaration. Define refuses it.
	err error
}

// NewCheck adds a check to a table. The table and the function may be nil.
func NewCheck(table *Table, name string, judge func(row *Slot) error) *Check {
	c := &Check{name: name, table: table, judge: judge, err: checkDeclaration("check", table, name, judge != nil)}
	if c.err == nil {
		table.checks = append(table.checks, c)
	}
	return c
}

// checkDeclaration returns what is wrong with the arguments of a check or a schedule, or nil.
func checkDeclaration(kind string, table *Table, name string, hasFunctions bool) error {
	err := checkName(name)
	switch {
	case table == nil:
		err = errors.New(zeroTable)
	case table.builtIn:
		err = fmt.Errorf("table %q belongs to Quorate", table.name)
	case !hasFunctions:
		err = errors.New("a function is nil")
	}
	if err != nil {
		return fmt.Errorf("%s %q: %w", kind, name, err)
	}
	return nil
}

func (c *Check) addTo(s *Service) error {
	if c.err != nil {
		return c.err
	}
	if other := s.checks[c.name]; other != nil && other != c {
		return fmt.Errorf("two checks are called %q: rename one%s", c.name, s.owners(other, c, func(in *Service) any { return in.checks[c.name] }))
	}
	s.checks[c.name] = c
	return c.table.addTo(s)
}

// checkRulesListed returns an error if a service lacks a check or a schedule of the table. No code refers to either, so nothing
// else would reveal that.
func (t *Table) checkRulesListed(s *Service) error {
	const unlisted = "%s %q of table %q is not part of service %q: list it in quorate.Define(%[4]q, …)"
	for _, c := range t.checks {
		if s.checks[c.name] != c {
			return fmt.Errorf(unlisted, "check", c.name, t.name, s.name)
		}
	}
	for _, schedule := range t.schedules {
		if s.triggers[schedule.name] != schedule.trigger {
			return fmt.Errorf(unlisted, "schedule", schedule.name, t.name, s.name)
		}
	}
	return nil
}

// checkRulesCarried returns an error if a table that a migration replaces has a check or a schedule whose name the service lacks. That
// rule would otherwise end silently.
func (s *Service) checkRulesCarried() error {
	var replaced []*Table
	for _, t := range s.tables {
		replaced = append(replaced, t.previous)
	}
	for _, r := range s.retired {
		if r.to != nil {
			replaced = append(replaced, r.from)
		}
	}
	for _, old := range replaced {
		for ; old != nil; old = old.previous {
			for _, c := range old.checks {
				if s.checks[c.name] == nil {
					return fmt.Errorf(ruleOfOldTable, "check", c.name, old.name)
				}
			}
			for _, schedule := range old.schedules {
				if s.triggers[schedule.name] == nil {
					return fmt.Errorf(ruleOfOldTable, ScheduleKind, schedule.name, old.name)
				}
			}
		}
	}
	return nil
}

const ruleOfOldTable = "%s %q belongs to the old form of table %q, which a migration replaces: declare it on the new table instead"

// takeChecked is takeRow for a row that is about to be stored under rowKey. It keeps the unknown fields of the row under keptKey,
// which may be nil.
func (t *Table) takeChecked(tx *Handle, rowKey, keptKey []byte, s *Slot) []byte {
	stored := t.takeRow(tx, keptKey, s)
	t.enforceChecks(tx, rowKey, stored)
	return stored
}

// enforceChecks ends the transaction if a check refuses a row.
func (t *Table) enforceChecks(tx *Handle, rowKey, stored []byte) {
	// Stored(v0.1.0): that release has accepted each write in its log.
	if t.checks == nil || tx.at.Replay {
		return
	}
	if err := t.refusal(tx, rowKey, stored); err != nil {
		tx.fail(err)
	}
}

// refusal returns the error of the first check that refuses a row, or nil. No check can judge a row that this release cannot
// decode, or that a migration drops. Only an operator or another release writes such a row.
func (t *Table) refusal(view *Handle, rowKey, stored []byte) error {
	for _, c := range t.checks {
		var row *Slot
		if view.migrates && view.dropped(rowKey, stored) || view.attempt(func() { row = t.decode(view, rowKey, stored) }) != nil {
			return nil
		}
		err := c.call(row)
		row.Release()
		if err != nil {
			return err
		}
	}
	return nil
}

// call returns the error of the function with a code. An error that has a code is unchanged, so that callers can compare it.
func (c *Check) call(row *Slot) (err error) {
	defer func() {
		if p := recover(); p != nil {
			message := fmt.Sprintf("the function of check %q panicked", c.name)
			err = ErrorFields{Code: CodePanicked, Message: message, Cause: fmt.Errorf("%s: %v\n%s", message, p, debug.Stack())}.Err()
		}
	}()
	err = c.judge(row)
	if _, coded := Hooks.ErrorOf(err); err == nil || coded != nil {
		return err
	}
	return Errorf(CodeInvalid, "check %q refuses the row: %w", c.name, err)
}

// writtenRow is a row that the transaction of a follower has stored or deleted.
type writtenRow struct {
	table  *Table
	rowKey []byte
}

// checkReplayed is enforceChecks for the rows of such a transaction, once the leader has repeated its writes.
func (h *Handle) checkReplayed(rows []writtenRow) {
	for _, row := range rows {
		if stored, found := h.get(row.rowKey); found {
			row.table.enforceChecks(h, row.rowKey, stored)
		}
	}
}
