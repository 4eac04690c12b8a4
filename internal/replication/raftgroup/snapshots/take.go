package snapshots

import "github.com/hashicorp/raft"

// Begin begins a snapshot of this node. It only notes the applied index.
func (s *Store) Begin() raft.FSMSnapshot { return snapshot{s, s.machine.Meta().Index} }

// snapshot implements raft.FSMSnapshot for a snapshot of this node.
type snapshot struct {
	store   *Store
	applied uint64 // applied index of the state when the snapshot began
}

// Persist implements raft.FSMSnapshot. raft truncates the log only after Persist and the sink's
// Close have succeeded.
func (s snapshot) Persist(to raft.SnapshotSink) error {
	if err := s.store.flush(); err != nil {
		return err
	}
	to.(*Sink).meta.flushed = s.applied
	return nil
}

// Release implements raft.FSMSnapshot.
func (s snapshot) Release() {}
