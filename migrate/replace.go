package migrate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A migration works inside the data directory, which may be a mount point. node.json says how far it has come:
//
//	of v0.1.0    The old files are in place, and the old release can run. What is in migrating/ does not count.
//	the marker   migrating/ is complete, and no node starts. The old files move to migrating/92da7ba/, which
//	             then becomes 92da7ba/. After that the new files move up, node.json last.
//	of today     The migration is complete.
//
// Each step is a rename that is durable before the next step begins.

const (
	stagingDir = "migrating"
	keptDir    = "92da7ba" // the commit of v0.1.0
	// These are in stagingDir.
	markerFile = "marker"
	logCopyDir = "old-wal"
)

// checkUntouched returns an error if a new migration would overwrite the old data of an earlier one.
func checkUntouched(dir directory) error {
	if dir.has(keptDir) {
		return fmt.Errorf("%s is left from an earlier migration: move it out of the data directory", dir.join(keptDir))
	}
	kept := dir.sub(stagingDir).sub(keptDir)
	if names, _ := dir.fs.List(kept.path); slices.ContainsFunc(names, isData) {
		return fmt.Errorf("%s has a part of the old data: move its files back to the data directory", kept.path)
	}
	return nil
}

// isData reports whether a file is a part of a node's data other than node.json.
func isData(name string) bool {
	return strings.HasPrefix(name, statePrefix) || slices.Contains([]string{logDir, snapshotFile, "logtime", "members.json", "INCOMPLETE"}, name)
}

// prepareCommit adds the marker and the old node.json to stagingDir, and makes it durable.
func prepareCommit(dir directory, id identity) error {
	staging := dir.sub(stagingDir)
	kept := staging.sub(keptDir)
	old, err := dir.read(identityFile)
	if err != nil {
		return err
	}
	marker, err := id.marker()
	if err != nil {
		return err
	}
	if err := kept.create(); err != nil {
		return err
	}
	if err := errors.Join(kept.write(identityFile, old), staging.write(markerFile, marker)); err != nil {
		return err
	}
	return errors.Join(kept.sync(), staging.sync(), dir.sync())
}

// commit replaces node.json by the marker.
func commit(dir directory) error {
	return dir.fs.Rename(dir.sub(stagingDir).join(markerFile), dir.join(identityFile))
}

// replace replaces the old files by the new ones, or completes that after a crash.
func replace(dir directory) error {
	staging := dir.sub(stagingDir)
	// The last rename before a crash may not be durable yet.
	if err := errors.Join(dir.sync(), staging.sync()); err != nil {
		return err
	}
	if !staging.has(identityFile) {
		return fmt.Errorf("the migration cannot be finished: %s is missing", staging.join(identityFile))
	}
	only := func(wanted string) func(string) bool { return func(name string) bool { return name == wanted } }
	if staging.has(keptDir) {
		if err := move(dir, staging.sub(keptDir), isData); err != nil {
			return err
		}
	}
	for _, which := range []func(string) bool{only(keptDir), isData, only(identityFile)} {
		if err := move(staging, dir, which); err != nil {
			return err
		}
	}
	return dir.removeAll(stagingDir)
}

// move durably moves some files to another directory.
func move(from, to directory, which func(name string) bool) error {
	names, err := from.fs.List(from.path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !which(name) {
			continue
		}
		if err := from.fs.Rename(from.join(name), to.join(name)); err != nil {
			return err
		}
	}
	if err := to.sync(); err != nil {
		return err
	}
	return from.sync()
}
