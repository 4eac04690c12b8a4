package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/schema"
)

// Migrations returns the migrations that are unfinished in the current state.
func (m *Machine) Migrations() []schema.Task {
	view := m.View()
	defer view.Release()
	return schema.Tasks(view, m.shapesOf(view).recorded, m.release)
}

// OlderReleaseWanted reports whether a call has waited for the beginning of a migration since the last time.
func (m *Machine) OlderReleaseWanted() bool { return m.olderReleaseWanted.Swap(false) }

// BeginMigrations returns the call that begins the waiting migrations, which were rehearsed in a term. A leader of
// another term may have stored other rows.
func (m *Machine) BeginMigrations(term uint64) quorate.Call {
	return m.inTerm(term, func(state core.State) error { return schema.Begin(state, m.release) })
}

// StoreFailure returns the call that stores the failure of a rehearsal, or deletes it if failure is nil.
func (m *Machine) StoreFailure(term uint64, failure *schema.Failure) quorate.Call {
	return m.inTerm(term, func(state core.State) error {
		recorded, err := schema.Load(state)
		if err == nil && len(schema.Begun(recorded, m.release).Tables) > 0 { // or a repair has begun the migrations meanwhile
			schema.StoreFailure(state, failure)
		}
		return err
	})
}

func (m *Machine) inTerm(term uint64, fn func(core.State) error) quorate.Call {
	call := bridge.Function(m.service, func(tx *quorate.Tx) error {
		state, _ := bridge.StateOf(tx)
		return fn(state)
	})
	bridge.Raw(&call).Fence = term
	return call
}

// FailedRehearsal returns the failure that the current leader has stored, or nil.
func (m *Machine) FailedRehearsal() *schema.Failure {
	view := m.View()
	defer view.Release()
	return schema.LoadFailure(view, view.Meta().Term)
}
