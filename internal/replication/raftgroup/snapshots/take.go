package snapshots

import (
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/storage/wal"
)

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

// TakeLast takes a snapshot at an applied index after raft has stopped, and does not truncate the log. So nothing depends on
// its success: after an error, either this snapshot or the previous one is the newest.
func (s *Store) TakeLast(log *wal.Log, index uint64) error {
	s.disk.Lock()
	defer s.disk.Unlock()
	m := *s.newest // only holders of disk replace it
	for m.index < index {
		m.index++
		e, ok := log.Summary(m.index)
		if !ok {
			return wal.ErrNotFound
		}
		m.term = e.Term
		if raft.LogType(e.Kind) == raft.LogConfiguration {
			configuration, err := log.Entry(m.index)
			if err != nil {
				return err
			}
			m.configuration, m.configurationIndex = configuration.Data, m.index
		}
	}
	if m.index > s.newest.index {
		m.flushed = s.machine.Meta().Index
		if err := s.machine.Flush(); err != nil {
			return err
		}
		if err := s.dir.writeMeta(&m); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.newest = &m
	}
	log.SetAgreed(m.index)
	return nil
}
