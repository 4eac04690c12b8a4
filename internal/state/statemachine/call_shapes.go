package statemachine

import (
	"bytes"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/types/shape"
)

// A sender that tells no shape of an operation is taken to have the recorded one. So its calls are checked here,
// on the state on which they run: when a call arrives, the node may not have the record yet.

// RecordedCalls returns the shapes that the current state has recorded for operations.
func (m *Machine) RecordedCalls() *shape.Calls { return m.currentShapes().calls }

// CheckCall returns why this release would misread a call from another process, or nil.
func (m *Machine) CheckCall(call *quorate.Call) error {
	sent := bridge.Raw(call).Shapes
	if sent == nil {
		return nil
	}
	own := bridge.Service(m.service).CallShapes()
	if sent == own {
		return nil
	}
	return core.ShapeConflict(call.Name, bridge.Raw(call).Args, sent, m.RecordedCalls(), own)
}

// checkWatcher returns why the sender of a step would misread the changes of a table, or nil.
func (m *Machine) checkWatcher(call *quorate.Call, table string, step *watchstep.Step) error {
	sent := bridge.Raw(call).Shapes
	if sent == nil {
		return nil
	}
	// The range of a step begins with the name of the watcher's table.
	if wanted, _, found := bytes.Cut(step.Start, []byte{0}); found && string(wanted) != table {
		return quorate.Errorf(quorate.CodeInvalid, "operation %s publishes the table %q, and the watcher's release has the table %.64q: "+
			"upgrade the watcher, or give the changed operation a new name", call.Name, table, wanted)
	}
	if err := sent.WatchConflict(table, m.release.Tables[table], m.RecordedSchema().Tables[table]); err != nil {
		return quorate.Errorf(quorate.CodeInvalid, "operation %s: the watcher's release would misread the table %q: %.1000v", call.Name, table, err)
	}
	return nil
}
