package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/reread"
)

// VerifyMetadata compares Pebble's current MANIFEST and OPTIONS files with their copies in memory, and writes a
// file again if it differs. It returns the paths of the files that it has repaired.
//
// A manifest that is missing cannot be repaired, because Pebble appends to the removed file: the error wraps
// ErrDamaged. A failed write of the manifest fails the store.
func (s *Store) VerifyMetadata() (rewritten []string, err error) {
	release, err := s.holdFiles()
	if err != nil {
		return nil, err
	}
	defer release()

	options := s.tracked.optionsFile()
	same, err := reread.Matches(s.fs, options.path, options.content)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("verify %s: %w", options.path, err)
	}
	if !same {
		if err := s.replaceFile(options); err != nil {
			return nil, fmt.Errorf("repair %s: %w", options.path, err)
		}
		rewritten = append(rewritten, options.path)
	}

	manifest := s.tracked.manifestFile()
	switch same, err := reread.MatchesAt(s.fs, manifest.path, 0, manifest.content); {
	case errors.Is(err, fs.ErrNotExist):
		return rewritten, fmt.Errorf("%w: %s is missing", ErrDamaged, manifest.path)
	case err != nil:
		return rewritten, fmt.Errorf("verify %s: %w", manifest.path, err)
	case same:
		return rewritten, nil
	}
	if err := s.overwriteFile(manifest); err != nil {
		return rewritten, fmt.Errorf("repair %s: %w", manifest.path, err)
	}
	return append(rewritten, manifest.path), nil
}

// checkSequence returns an error if Pebble, which has just opened, would reuse the sequence numbers of its tables.
//
// Pebble takes an invalid record for the end of its manifest, which usually gives an older state. But the first record lists
// the tables, and only the second has the last sequence number (version_set.go: createManifest). Without the second, the
// rows of those tables are invisible at first, later replace newer rows, and make a compaction panic.
func (s *Store) checkSequence() error {
	snapshot := s.db.newSnapshot() // Pebble shows its next sequence number only in this way
	next := s.db.Metrics().Snapshots.EarliestSeqNum
	levels, err := s.db.SSTables()
	if err := errors.Join(err, snapshot.Close()); err != nil {
		return err
	}
	for _, table := range slices.Concat(levels...) {
		if table.LargestSeqNum >= next {
			return fmt.Errorf("%w: the manifest has lost records: it ends before the writes of table %s", ErrDamaged, table.FileNum)
		}
	}
	return nil
}

// replaceFile replaces a file atomically and durably.
func (s *Store) replaceFile(c fileCopy) error {
	draft := s.fs.PathJoin(s.dir, "temporary.000000"+draftSuffix)
	file, err := s.fs.Create(draft, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write(slices.Clone(c.content))
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := s.fs.Rename(draft, c.path); err != nil {
		return err
	}
	dir, err := s.fs.OpenDir(s.dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// overwriteFile writes the beginning of a file in place, while Pebble may append to it. A sector that is intact
// gets the bytes that it has, so a crash meanwhile adds no damage.
func (s *Store) overwriteFile(c fileCopy) error {
	file, err := s.fs.OpenReadWrite(c.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(slices.Clone(c.content), 0)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		// The kernel may have dropped pages that Pebble has written too.
		s.fail.set(fmt.Errorf("write state: %s: %w", c.path, err))
	}
	return err
}
