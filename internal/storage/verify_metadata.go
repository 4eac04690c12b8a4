package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/reread"
)

// errRowsIntact is wrapped by the damage of a manifest, which Pebble reads only when it opens.
var errRowsIntact = errors.New("the rows are intact until this node stops")

// VerifyMetadata compares Pebble's current MANIFEST and OPTIONS files with their copies in memory. It writes the options
// again if they differ, and returns their path then. The error for a manifest that differs wraps ErrDamaged.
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
	same, err = reread.MatchesAt(s.fs, manifest.path, 0, manifest.content)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return rewritten, fmt.Errorf("verify %s: %w", manifest.path, err)
	}
	if !same {
		return rewritten, fmt.Errorf("%w: %s is missing or not what was written; %w", ErrDamaged, manifest.path, errRowsIntact)
	}
	return rewritten, nil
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
	return s.syncDir()
}

// syncDir makes the names in the directory of the state durable.
func (s *Store) syncDir() error {
	dir, err := s.fs.OpenDir(s.dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
