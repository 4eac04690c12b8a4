package snapshots

import (
	"cmp"
	"errors"

	"github.com/quorate/quorate/internal/storage"
)

// InstallStaged makes the staged snapshot the newest one, and its state the state of this node. It
// returns index and term of the snapshot. raft calls it on the goroutine that applies entries, so
// that none are applied meanwhile. catchUp merges the applied entries after an index into a received state.
func (s *Store) InstallStaged(catchUp func(*storage.Store, uint64) error) (index, term uint64, err error) {
	s.disk.Lock()
	defer s.disk.Unlock()
	staged := s.unstage()
	if staged == nil {
		return 0, 0, errors.New("there is no snapshot to install")
	}
	if s.stale(staged) {
		return 0, 0, errors.Join(ErrStale, staged.discard())
	}
	own := s.machine.Meta().Index
	if s.machine.Store().Damage() != nil { // it is replaced in any case, by a state that lacks none of its entries
		err = cmp.Or(catchUp(staged.received, staged.meta.index), staged.received.Flush())
		if err != nil || own > staged.received.Meta().Index {
			return 0, 0, errors.Join(ErrStale, err, staged.discard())
		}
		err = s.replaceState(staged)
	} else if own >= staged.received.Meta().Index {
		err = s.keepState(staged, own)
	} else {
		err = s.replaceState(staged)
	}
	return staged.meta.index, staged.meta.term, err
}

// keepState is used if the state of this node reflects at least as much of the log as the received
// one. It only has to be flushed.
func (s *Store) keepState(staged *Sink, own uint64) error {
	if err := s.machine.Flush(); err != nil {
		return errors.Join(err, staged.discard())
	}
	m := staged.meta
	m.generation, m.flushed = staged.generation, own
	return errors.Join(s.save(&m), staged.discard())
}

// replaceState replaces the state of this node by the received one.
func (s *Store) replaceState(staged *Sink) error {
	m := staged.meta
	m.generation, m.flushed = staged.generation+1, staged.received.Meta().Index
	if err := s.machine.RecordLevel(staged.received.Meta()); err != nil {
		return errors.Join(err, staged.discard())
	}
	if err := s.setAside(); err != nil {
		return errors.Join(err, staged.discard())
	}
	if err := s.save(&m); err != nil {
		// The directory is kept, because the metadata on disk may name it already.
		return errors.Join(err, staged.received.Close())
	}
	return errors.Join(s.closeReaders(), s.machine.ReplaceStore(staged.received), s.dir.removeOldStates(m.generation))
}

// unstage returns the staged snapshot and forgets it. It returns nil if there is none.
func (s *Store) unstage() *Sink {
	s.mu.Lock()
	defer s.mu.Unlock()
	staged := s.staged
	s.staged = nil
	return staged
}

// DiscardStaged removes a snapshot that raft did not install before it stopped. The leader sends it
// again.
func (s *Store) DiscardStaged() error {
	if staged := s.unstage(); staged != nil {
		return staged.discard()
	}
	return nil
}
