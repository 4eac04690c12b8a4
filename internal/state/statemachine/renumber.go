package statemachine

import (
	"cmp"
	"fmt"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/index"
)

// Renumber durably moves the state to a later index and revision, and leaves its content as it is. Merge must
// not run meanwhile.
func (m *Machine) Renumber(index, revision uint64) error {
	meta := m.Meta()
	meta.Index, meta.Revision = index, revision
	if err := m.store.SetMeta(meta); err != nil {
		return err
	}
	m.recent.reset(revision)
	m.applied.Advance(index)
	return m.Flush()
}

// RunRestoreFuncs runs the functions of quorate.OnRestore on a state that has no raft group yet. Their revisions and indexes
// follow the first ones of the new history. It returns the last of these.
func (m *Machine) RunRestoreFuncs(first uint64) (last uint64, err error) {
	funcs := bridge.Service(m.service).RestoreFuncs()
	if len(funcs) == 0 || m.frozen {
		return first, nil
	}
	if err := m.Renumber(first, first); err != nil {
		return 0, err
	}
	m.RecordShapes() // or a table would not know that it awaits a migration
	meta := m.Meta()
	stamp := logtime.Stamp{Time: meta.Clock.Time, Term: meta.Term, Offset: meta.Clock.Offset}
	for _, op := range funcs {
		call := bridge.LocalCall(op)
		if err := m.ApplyAlone(stamp, call); err != nil && index.Awaited(err) {
			return 0, fmt.Errorf("%s: %w; only a running cluster can finish that: use the release that wrote the data, and upgrade afterwards", call.Name, err)
		} else if err != nil {
			return 0, fmt.Errorf("%s: %w", call.Name, err)
		}
	}
	return m.Meta().Revision, nil
}

// ApplyAlone executes one call on a state without a raft group, and merges its entry. No trigger runs: the state may be incomplete.
func (m *Machine) ApplyAlone(stamp logtime.Stamp, call quorate.Call) error {
	view := m.View()
	defer view.Release()
	if err := m.shapesOf(view).refusal(); err != nil {
		return err
	}
	// No leader has raised the level of a restored or recovered state yet (NoOp), so this entry does.
	withdraw := m.ProposeLevel(stamp.Term, m.levelMin)
	defer withdraw()
	meta := view.Meta()
	r := m.newRunner(view, baseState{meta: meta}, stamp, []quorate.Call{call})
	r.run(r.executeAll)
	x := r.finish()
	r.admission.End(x.Bytes)
	if err := cmp.Or(view.Err(), r.replies[0].Err); err != nil {
		return err
	}
	_, err := m.Merge([]Entry{{Index: meta.Index + 1, Term: stamp.Term, Data: x.Entry}})
	return err
}
