package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/resync"
)

// manifestPrefix is the prefix of the files in which Pebble lists its tables.
const manifestPrefix = "MANIFEST-"

// resyncManifests makes the manifests in a directory durable as they are read now, and the names in it.
//
// The last edit of a manifest may be in the page cache alone. Pebble believes it when it opens the state, and
// removes the tables that it replaces. Tables need no such care: an edit names them only after their sync.
func resyncManifests(disk vfs.FS, dir string) error {
	names, err := disk.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, manifestPrefix) {
			continue
		}
		file, err := disk.OpenReadWrite(disk.PathJoin(dir, name), vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		if err := errors.Join(resync.Range(file, 0, math.MaxInt64), file.Close()); err != nil {
			return fmt.Errorf("sync %s: %w", name, err)
		}
	}
	directory, err := disk.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(directory.Sync(), directory.Close())
}
