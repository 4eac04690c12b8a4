package snapshots

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorate/quorate/internal/storage/reread"
)

// VerifyNote reads the file "snapshot" from the disk again. If it differs or is missing, VerifyNote writes it from
// memory and returns true. It leaves a directory that was removed to Missing. A failed write stops the node.
func (s *Store) VerifyNote() (rewritten bool, err error) {
	s.disk.Lock()
	defer s.disk.Unlock()
	s.mu.Lock()
	newest := s.newest
	s.mu.Unlock()
	path := s.dir.path(metaFile)
	switch same, err := reread.Matches(s.dir.FS, path, newest.append(nil, s.dir.Group)); {
	case same:
		return false, nil
	case errors.Is(err, fs.ErrNotExist):
		if _, err := s.dir.FS.Stat(s.dir.statePath(newest.generation)); err != nil || !newest.needsFile() {
			return false, nil
		}
	case err != nil:
		return false, fmt.Errorf("verify %s: %w", path, err)
	}
	err = s.save(newest)
	return err == nil, err
}
