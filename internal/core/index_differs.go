package core

import "github.com/quorate/quorate/internal/types/index"

// A node answers from an index only if it trusts the entries to be those of its own function: see index.Trust. Writes keep updating
// an index without that trust while the state marks it as ready. A leader that finds a difference fills the index again.

// usable reports whether an answer may come from the entries of the index.
func (x *Index) usable(view *Handle) bool {
	return x.ready(view) && view.trust().Allows(x.ID, view.stateRevision())
}

// trust returns nil outside a machine.
func (h *Handle) trust() *index.Trust {
	if h.at.Scans == nil {
		return nil
	}
	return h.at.Scans.Trust
}

// stateRevision returns the revision of the state on which the call runs.
func (h *Handle) stateRevision() uint64 {
	if h.writable != nil {
		return h.at.RevisionBefore()
	}
	return h.at.Revision
}

// failNotReady ends a call that needs the index. It is retried.
func (x *Index) failNotReady(view *Handle) {
	task, _ := x.Task(view.state)
	if x.ready(view) {
		task.Phase = view.trust().PhaseOf(x.ID)
	}
	view.await(index.NotReady{Task: task})
}

// failDiffers ends a call that has found an entry which its row would not get. On a node, the call is retried without the index.
func (h *Handle) failDiffers(x *Index, rowKey []byte) {
	if h.trust().Settle(x.ID, index.Differs, h.stateRevision()) {
		x.failNotReady(h)
	}
	h.fault("index %s does not match row %.64q: its function has changed, or depends on more than the row; give the index a new name",
		x.Name, rowKey[len(x.table.prefix):])
}
