package statemachine

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/internal/types/shape"
)

// ErrShape is wrapped by the error of a release that would misread a state.
var ErrShape = errors.New("this release would misread the data of the cluster")

// shapes is the record in a state, compared with this release. It is immutable.
type shapes struct {
	stamp    storage.ShapesStamp
	recorded *shape.Schema
	// calls is the operations of the record.
	calls *shape.Calls
	// conflicts is why this release must not use the state.
	conflicts []error
	// unfit is schema.NewUnfit. It counts among the conflicts if inCluster is true, which is Machine.recordsShapes. Before that, the
	// state may still be filled from exported rows.
	unfit     []error
	inCluster bool
	// uncovered is schema.Uncovered.
	uncovered map[string][]byte
	// pending is schema.Pending; empty if there are conflicts.
	pending []string
	// decisive is schema.Decisive. It is nil except during some rollouts.
	decisive map[string]bool
	// backfills is schema.LoadBackfills, or nil if no transaction can change those records.
	backfills schema.Backfills
	// predated is schema.Predated; empty if there are conflicts.
	predated []string
}

// stillFits reports whether the conflicts still hold for a state with the same stamp. Shapes with unfit types have decisive tables.
func (m *Machine) stillFits(s *shapes, view *storage.View) bool {
	if s.inCluster != m.recordsShapes.Load() {
		return false
	}
	for table, filled := range s.decisive {
		if schema.HasRows(view, table) != filled {
			return false
		}
	}
	return true
}

// shapesOf returns the shapes of a view. Nearly always they are those of the view before it.
func (m *Machine) shapesOf(view *storage.View) *shapes {
	stamp := view.ShapesStamp()
	if known := m.shapes.Load(); known != nil && known.stamp == stamp && (known.decisive == nil || m.stillFits(known, view)) {
		return known
	}
	recorded, err := schema.Load(view)
	s := &shapes{stamp: stamp, recorded: recorded, conflicts: schema.Conflicts(view, recorded, m.release)}
	s.inCluster = m.recordsShapes.Load()
	if len(s.conflicts) == 0 && !m.admitsUnfit {
		s.unfit = schema.NewUnfit(view, recorded, m.release)
	}
	if s.inCluster {
		s.conflicts = append(s.conflicts, s.unfit...)
	}
	s.decisive = schema.Decisive(view, recorded, m.release)
	if records := schema.LoadBackfills(view); slices.ContainsFunc(records, schema.Backfill.MayGetAhead) {
		s.backfills = records
	}
	s.calls = shape.NewCalls(&shape.Schema{Operations: recorded.Operations})
	if view.Err() != nil { // a closed state looks empty, and its readers fail
		return s
	}
	if err != nil {
		s.conflicts = []error{err}
	}
	if len(s.conflicts) == 0 {
		s.uncovered = schema.Uncovered(recorded, m.release)
		s.predated = schema.Predated(recorded, m.release)
		s.pending = schema.Pending(view, recorded, m.release)
	}
	m.shapes.Store(s)
	return s
}

func (m *Machine) currentShapes() *shapes {
	if known := m.shapes.Load(); known != nil && known.stamp == m.state().ShapesStamp() && known.decisive == nil {
		return known
	}
	view := m.View()
	defer view.Release()
	return m.shapesOf(view)
}

// refusal returns the error of each call on a state that this release would misread, or nil. Another node can answer it.
func (s *shapes) refusal() error {
	if len(s.conflicts) == 0 {
		return nil
	}
	return quorate.Errorf(quorate.CodeUnavailable, "%v", ShapeError(s.conflicts))
}

// ShapeError returns an ErrShape that lists conflicts, or nil if there are none.
func ShapeError(conflicts []error) error {
	if len(conflicts) == 0 {
		return nil
	}
	err := fmt.Errorf("%w: %w", ErrShape, conflicts[0])
	for _, conflict := range conflicts[1:] {
		err = fmt.Errorf("%w; %w", err, conflict)
	}
	return err
}

// RecordedSchema returns the shapes that the current state has recorded.
func (m *Machine) RecordedSchema() *shape.Schema { return m.currentShapes().recorded }

// Contents returns which recorded tables have rows in the current state.
func (m *Machine) Contents() shape.Contents {
	view := m.View()
	defer view.Release()
	return schema.ContentsOf(view, m.shapesOf(view).recorded)
}

// Release returns the shapes that the service declares.
func (m *Machine) Release() *shape.Schema { return m.release }

// ShapeConflicts returns why this release must not use the current state.
func (m *Machine) ShapeConflicts() []error {
	s := m.currentShapes()
	if len(s.conflicts) == 0 {
		return s.unfit
	}
	return s.conflicts
}

// ConflictsWith is ShapeConflicts for the record and the contents of another node.
func (m *Machine) ConflictsWith(recorded *shape.Schema, contents shape.Contents) []error {
	conflicts := append(recorded.Conflicts(m.release), recorded.Gaps(m.release, contents)...)
	if len(conflicts) > 0 || m.admitsUnfit {
		return conflicts
	}
	return recorded.NewUnfit(m.release, contents)
}

// ShapesChanged returns a channel that is closed when the record may have changed.
func (m *Machine) ShapesChanged() <-chan struct{} { return m.shapesChanged.receive() }

// RecordShapes makes the machine record the shapes of its service from now on. A state that no cluster
// keeps needs no record.
func (m *Machine) RecordShapes() { m.recordsShapes.Store(true) }

// ShapesOverdue reports whether the state has rows whose record the next entry of this node would change. It is
// a part of each check of health, and reads nothing once all tables are recorded.
func (m *Machine) ShapesOverdue() bool {
	if !m.recordsShapes.Load() || len(m.currentShapes().pending) == 0 {
		return false
	}
	view := m.View()
	defer view.Release()
	return view.Err() == nil && schema.Overdue(view, m.shapesOf(view).pending)
}

// ShapeWarnings returns what this release has left out of the current state, or has changed in it, without a conflict.
func (m *Machine) ShapeWarnings() []error {
	view := m.View()
	defer view.Release()
	warnings := m.shapesOf(view).recorded.ChangedOperations(m.release)
	for name := range schema.StoredTables(view) {
		if m.omits(view, name) {
			warnings = append(warnings, shape.LeftOut(name))
		}
		for _, hop := range append(m.release.Path(name), name) {
			if doubt := m.release.Tables[hop].Doubt; doubt != nil {
				warnings = append(warnings, doubt)
			}
		}
		// Stored(v0.6.0): no later release can begin such a table, and a refusal would lock out its rows.
		if own := m.release.Tables[name]; !own.Retired && own.Unfit() != nil {
			warnings = append(warnings, fmt.Errorf("table %q needs a migration: %w", name, own.Unfit()))
		}
	}
	return warnings
}

// OmittedTables returns the tables that have rows in the current state, and that this release leaves out.
func (m *Machine) OmittedTables() []string {
	view := m.View()
	defer view.Release()
	return slices.DeleteFunc(slices.Collect(schema.StoredTables(view)), func(name string) bool { return !m.omits(view, name) })
}

// omits reports whether this release leaves out a table. A service that lists no tables may make any inside an operation,
// so it omits only those that an earlier release has recorded.
func (m *Machine) omits(view *storage.View, table string) bool {
	if _, declared := m.release.Tables[table]; declared || !m.release.Partial {
		return !declared
	}
	_, recorded := m.shapesOf(view).recorded.Tables[table]
	return recorded && !bridge.Service(m.service).HasTable(table)
}

// reconcile writes down the shapes of this release and the indexes that it maintains, in the first entry of a term,
// and after each change of the record. An entry may be lost while the term goes on, so only a state that needs no
// change ends that.
func (r *runner) reconcile(view *storage.View) {
	m := r.machine
	s := m.shapesOf(view)
	r.guard.backfills, r.guard.predated = s.backfills, s.predated
	if m.reconciled == s.stamp {
		return
	}
	m.TrustAbsent(view)
	state := storage.DataState{Batch: r.batch}
	changed := m.recordsShapes.Load() && schema.Reconcile(state, s.recorded, m.release)
	if m.recordsShapes.Load() {
		for _, b := range schema.BackfillsOf(state, bridge.Service(m.service).Info().Backfills) {
			changed = b.Store(state) || changed
		}
	}
	if schema.LoadFailure(state, r.stamp.Term) == nil {
		changed = schema.StoreFailure(state, nil) || changed
	}
	if !index.Reconcile(state, m.knownIndexes(state, s.recorded)) && !changed {
		m.reconciled = s.stamp
	}
	r.batch.Accept()
}

// knownIndexes returns the indexes and backfills that stay valid while this node leads.
func (m *Machine) knownIndexes(state index.Reader, recorded *shape.Schema) []index.ID {
	known := slices.Clone(bridge.Service(m.service).Info().Indexes)
	for _, id := range index.Ready(state) {
		if schema.Holds(recorded, m.release, id.Table) {
			known = append(known, id)
		}
	}
	for _, id := range bridge.Service(m.service).Info().Backfills {
		// A moved row does not pass the function. The end of the move changes the record, and the backfill begins then.
		if !m.awaitsRows(state, id.VisitedTable()) {
			known = append(known, id)
		}
	}
	return known
}

// awaitsRows reports whether a Move or Rename has yet to bring rows to a table.
func (m *Machine) awaitsRows(state index.Reader, table string) bool {
	return slices.ContainsFunc(m.release.Chain(table), func(old string) bool { return old != table && schema.HasRows(state, old) })
}

// recordWritten adds the shapes of the tables that a transaction of a follower has written to its writes, where the
// record lacks a part of them. The leader may run an older release, which would never record them.
func (m *Machine) recordWritten(s *shapes, r *recorder) {
	if !m.recordsShapes.Load() {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(r.tables)) {
		value := s.uncovered[name]
		if value == nil {
			continue
		}
		// A transaction that has begun the migrations has recorded the table itself.
		if _, version := schema.StageOf(r, schema.TableKey(name)); version == s.recorded.Tables[name].Version {
			r.Set(schema.TableKey(name), value)
		}
	}
}

// watchRefusal returns why a table cannot be watched in the current state, or nil.
func (m *Machine) watchRefusal(table string) error {
	s := m.currentShapes()
	if err := s.refusal(); err != nil || !m.recordsShapes.Load() {
		return err
	}
	for name, own := range m.release.Tables {
		stored, known := s.recorded.Tables[name]
		_, arrived := s.recorded.Tables[table]
		if own.Retired && m.release.Destination(name) == table && !stored.Gone && (known || !arrived) {
			return quorate.Errorf(quorate.CodeUnavailable, "%v", schema.NotReady{
				What: "a watch of table " + table + " waits", Table: name, Begun: stored.Retired, Failed: m.FailedRehearsal() != nil,
			})
		}
	}
	return nil
}

// ChangesFor returns the changes of a page as the sender of a step gets them. Only a watch in this process gets hidden fields.
func (m *Machine) ChangesFor(call *quorate.Call, changes []byte) ([]byte, error) {
	op, _ := bridge.Lookup(m.service, call)
	switch raw := bridge.Raw(call); {
	case raw.Whole:
		return bridge.Operation(op).Watched().ShownChanges(changes)
	case raw.OwnRows:
		return changes, nil
	}
	name := bridge.Operation(op).Info().WatchedTable
	watcher := m.release.Tables[name]
	if sent := bridge.Raw(call).Shapes; sent != nil {
		watcher = sent.Watched(name)
	}
	return bridge.Operation(op).Watched().ChangesWithoutHidden(changes, watcher, m.RecordedSchema().Tables[name])
}

// HasOlderRows is core.Table.HasOlderRows for the table of a step.
func (m *Machine) HasOlderRows(call *quorate.Call, changes []byte) bool {
	op, _ := bridge.Lookup(m.service, call)
	return bridge.Operation(op).Watched().HasOlderRows(changes)
}
