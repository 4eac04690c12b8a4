package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/schema"
)

// Migrations returns the migrations that are unfinished in the current state.
func (m *Machine) Migrations() []schema.Task {
	view := m.View()
	defer view.Release()
	return schema.Tasks(view, m.shapesOf(view).recorded, m.release)
}

// OlderReleaseWanted reports whether a call has waited for the beginning of a migration since the last time.
func (m *Machine) OlderReleaseWanted() bool { return m.olderReleaseWanted.Swap(false) }

// BeginMigration returns the call that begins the migration of a table.
func (m *Machine) BeginMigration(table string) quorate.Call {
	return internal.Function(m.service, func(tx *quorate.Tx) error {
		state, _ := internal.StateOf(tx)
		return schema.Begin(state, m.release, table)
	})
}

// MigrationStep is one step of the migration of a table. Its results are valid if its call has succeeded.
type MigrationStep struct {
	Done     uint64
	Finished bool
	// Duplicates names pairs of rows with the same key in a unique index.
	Duplicates []string
}

// Call returns the call that makes the step. It is executed like a command, with the same limits on time and space.
func (s *MigrationStep) Call(service *quorate.Service, table string) quorate.Call {
	return internal.Function(service, func(tx *quorate.Tx) (err error) {
		state, _ := internal.StateOf(tx)
		s.Done, s.Finished, err = schema.Step(state, table, func(rowKey, row []byte) int {
			written, rows := internal.MigrateRow(tx, table, rowKey, row)
			if rows != "" {
				s.Duplicates = append(s.Duplicates, rows)
			}
			return written
		})
		return err
	})
}
