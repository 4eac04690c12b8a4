package snapshots

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorate/quorate/internal/storage/reread"
)

// VerifyNote reads the file "snapshot" from the disk again. If it differs, VerifyNote writes it from memory and
// returns true. A missing file is no error: there is none before the first snapshot, and Missing notices a directory
// that was removed. A failed write stops the node.
func (s *Store) VerifyNote() (rewritten bool, err error) {
	s.disk.Lock()
	defer s.disk.Unlock()
	s.mu.Lock()
	newest := s.newest
	s.mu.Unlock()
	path := s.dir.path(metaFile)
	switch same, err := reread.Matches(s.dir.FS, path, newest.append(nil, s.dir.Group)); {
	case same, errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("verify %s: %w", path, err)
	}
	err = s.save(newest)
	return err == nil, err
}
