package snapshots

import (
	"errors"
	"fmt"

	"github.com/quorate/quorate/internal/storage"
)

// Generation numbers the states of a data directory. It rises when a received state replaces the state of this node.
func (s *Store) Generation() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest.generation
}

// ErrSuperseded closes a distrusted state that is about to be replaced.
var ErrSuperseded = fmt.Errorf("%w: it is being replaced", storage.ErrDamaged)

// release closes a damaged state, so that its files can be moved or deleted. The caller holds disk.
func (s *Store) release() {
	_ = s.closeReaders() // they have failed already
	store := s.machine.Store()
	store.Condemn(ErrSuperseded)
	store.Release()
}

// setAside moves the state to the folder that Options.AsideFolder names. The caller holds disk, and has a complete
// replacement. After a crash, the state counts as damaged because it is missing.
func (s *Store) setAside() error {
	folder, store := "", s.machine.Store()
	if s.dir.AsideFolder != nil {
		folder = s.dir.AsideFolder()
	}
	if folder != "" && !errors.Is(store.Damage(), storage.ErrDamaged) {
		_ = store.Flush() // otherwise the folder has an earlier state
	}
	if folder != "" || store.Damage() != nil {
		s.release()
	}
	if folder == "" {
		return nil
	}
	if err := s.dir.FS.Rename(s.dir.statePath(s.Generation()), s.dir.path(folder)); err != nil {
		return fmt.Errorf("move the damaged state to %s: %w", folder, err)
	}
	return nil
}

// DeleteDamaged deletes the files of a damaged state, to make room for its replacement. The directory stays.
func (s *Store) DeleteDamaged(generation uint64) error {
	s.disk.Lock()
	defer s.disk.Unlock()
	if generation != s.Generation() || s.machine.Store().Damage() == nil {
		return nil
	}
	s.release()
	fs, dir := s.dir.FS, s.dir.statePath(generation)
	names, err := fs.List(dir)
	for _, name := range names {
		err = errors.Join(err, fs.RemoveAll(fs.PathJoin(dir, name)))
	}
	return err
}

// NewRefill returns a sink for the state of another member, which is to replace a damaged state without raft.
func (s *Store) NewRefill() *Sink {
	return &Sink{store: s, generation: s.Generation()}
}

// InstallRefill makes the flushed state in a sink from NewRefill the state of this node. The newest snapshot keeps its index.
func (s *Store) InstallRefill(sink *Sink) error {
	s.disk.Lock()
	defer s.disk.Unlock()
	sink.meta = *s.newest // only holders of disk replace it
	return s.replaceState(sink)
}
